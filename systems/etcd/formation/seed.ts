import { join } from 'node:path';
import { type FormationFacet, messageOf, RollgateError } from '../../../core/index.js';
import { digestFile } from '../../backup-file.js';
import { countKeys, hashAt, hashText, type KvHash, parseHash, sameHash } from '../backup/kv-hash.js';
import type { PrivateMember } from '../backup/private-member.js';
import { scratchDirectory, stopPrivateMember, withPrivateMember } from '../backup/private-member.js';
import { restoreSnapshot, toolTimeoutMs } from '../backup/snapshot-file.js';
import { settingsOf } from '../client.js';
import type { EtcdDeps } from '../context.js';
import { launch, peerUrl } from '../launch.js';
import { readMembers } from '../member-list.js';
import {
  filesDirectory,
  finalizing,
  forgetMilestone,
  hasData,
  missing,
  placesOf,
  readMilestone,
  seedRestored,
  writeMilestone,
} from './places.js';

export const restoreSeed =
  (deps: EtcdDeps): FormationFacet['restore'] =>
  async (cluster, seed, { version, snapshot, token }, ctx) => {
    const places = placesOf({ ...deps, cluster, ctx }, seed);
    const files = await filesDirectory(places);
    if (files === undefined) throw missing(places, 'the snapshot');
    const url = peerUrl(settingsOf(cluster), seed);
    const wanted = { sha256: snapshot.sha256, version, token, peerUrl: url };
    const made = await readMilestone(files, seedRestored);
    if (made !== undefined && JSON.stringify(made) === JSON.stringify(wanted)) {
      if (await hasData(places.seed, ctx)) return;
      // It has been put in its place.
      if ((await readMilestone(files, finalizing)) !== undefined) return;
    }
    if ((await digestFile(snapshot.path, ctx)) !== snapshot.sha256) {
      throw missing(places, `snapshot ${snapshot.path} with digest ${snapshot.sha256}`);
    }
    await forgetMilestone(files, seedRestored);
    await places.seed.copies.removeScratch(ctx);
    const dataDir = await scratchDirectory(places.seed, ctx);
    const timeoutMs = toolTimeoutMs(snapshot.bytes);
    await restoreSnapshot(
      { host: places.files, cluster, version },
      { path: join(files, 'snapshot.db'), dataDir, name: seed, peerUrl: url, token, timeoutMs },
      ctx,
    );
    await writeMilestone(files, seedRestored, wanted);
  };

/**
 * A copy of the seed is started, not the seed: what is put in place is what was restored, to the byte, and a look
 * that was cut off has changed nothing of it.
 */
export const verifySeed =
  (deps: EtcdDeps): FormationFacet['verify'] =>
  async (cluster, seed, { version, snapshot }, ctx) => {
    const url = peerUrl(settingsOf(cluster), seed);
    const required = `${snapshot.hash}; ${seed} (${url}) as the only member; a successful linearizable read`;
    const places = placesOf({ ...deps, cluster, ctx }, seed);
    const expected = parseHash(snapshot.hash);
    if (expected === undefined || !(await hasData(places.seed, ctx))) {
      const observed =
        expected === undefined
          ? `could not parse the snapshot hash "${snapshot.hash}"`
          : 'the restored data for the first member is missing';
      return { verdict: 'unknown', observed, required };
    }
    try {
      await stopPrivateMember(places.look, ctx);
      await places.seed.copies.copyTo(places.look.node, launch(cluster, seed), ctx);
      const found = await withPrivateMember(places, places.look, { version, name: seed }, (member) =>
        look(member, expected),
      );
      await places.look.copies.removeScratch(ctx);
      const same = sameHash(found.hash, expected);
      const alone = found.members === `${seed} (${url})`;
      const verdict = same === undefined ? 'unknown' : same && alone ? 'pass' : 'hold';
      const observed = `${hashText(found.hash)}; members: ${found.members}; key count from a linearizable read: ${found.keys}`;
      return { verdict, observed, required };
    } catch (error) {
      ctx.signal.throwIfAborted();
      if (error instanceof RollgateError && error.retryable) throw error;
      return { verdict: 'unknown', observed: messageOf(error), required };
    }
  };

async function look(
  member: PrivateMember,
  at: KvHash,
): Promise<{ hash: KvHash; members: string; keys: number }> {
  const hash = await hashAt(member, member.node, at);
  const keys = await countKeys(member, member.node, at.revision);
  const members = await readMembers(member, member.node);
  const text = members.map((m) => `${m.name} (${m.peerUrls.join(', ')})`).join('; ');
  return { hash, members: text, keys };
}
