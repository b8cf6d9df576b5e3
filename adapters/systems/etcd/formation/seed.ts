import { join } from 'node:path';
import { type FormationFacet, messageOf, RollgateError } from '../../../../core/index.js';
import { digestFile } from '../../backup-file.js';
import { countKeys, readHashAt, formatHash, type KvHash, parseHash, sameHash } from '../backup/kv-hash.js';
import type { PrivateMember } from '../backup/private-member.js';
import { ensureScratchDirectory, withPrivateMember } from '../backup/private-member.js';
import { restoreSnapshot, toolTimeoutMs } from '../backup/snapshot-file.js';
import { settingsOf } from '../client.js';
import type { EtcdDeps } from '../context.js';
import { peerUrl } from '../launch.js';
import { readMembers } from '../member-list.js';
import {
  copyData,
  deleteMilestone,
  filesDirectory,
  finalizing,
  hasData,
  missingError,
  openWorkspace,
  readMilestone,
  seedRestored,
  writeMilestone,
} from './workspace.js';

/**
 * Restores the snapshot into a temporary directory, unless an earlier attempt did so with the same
 * parameters.
 */
export const restoreSeed =
  (deps: EtcdDeps): FormationFacet['restore'] =>
  async (cluster, seed, { version, snapshot, token }, ctx) => {
    const workspace = openWorkspace({ ...deps, cluster, ctx }, seed);
    const files = await filesDirectory(workspace);
    if (files === undefined) throw missingError(workspace, 'the snapshot');
    const url = peerUrl(settingsOf(cluster), seed);
    const wanted = { sha256: snapshot.sha256, version, token, peerUrl: url };
    const restored = await readMilestone(files, seedRestored);
    if (restored !== undefined && JSON.stringify(restored) === JSON.stringify(wanted)) {
      if (await hasData(workspace.seed, ctx)) return;
      // Finalization has already moved the restored data to the node's data directory.
      if ((await readMilestone(files, finalizing)) !== undefined) return;
    }
    if ((await digestFile(snapshot.path, ctx)) !== snapshot.sha256) {
      throw missingError(workspace, `snapshot ${snapshot.path} with digest ${snapshot.sha256}`);
    }
    // Delete the milestone first, so that an interrupted restore is never mistaken for a complete one.
    await deleteMilestone(files, seedRestored);
    await workspace.seed.copies.removeScratch(ctx);
    const dataDir = await ensureScratchDirectory(workspace.seed, ctx);
    const timeoutMs = toolTimeoutMs(snapshot.bytes);
    await restoreSnapshot(
      { host: workspace.files, cluster, version },
      { path: join(files, 'snapshot.db'), dataDir, name: seed, peerUrl: url, token, timeoutMs },
      ctx,
    );
    await writeMilestone(files, seedRestored, wanted);
  };

/**
 * Checks that the restored data matches the snapshot's hash and lists only the seed. etcd runs on a copy, so
 * the restored data stays byte-identical even if verification is interrupted.
 *
 * The verdict is `hold` for a mismatch, and `unknown` if no comparison was possible, for example because the
 * hashes have different revisions.
 */
export const verifySeed =
  (deps: EtcdDeps): FormationFacet['verify'] =>
  async (cluster, seed, { version, snapshot }, ctx) => {
    const url = peerUrl(settingsOf(cluster), seed);
    const required = `${snapshot.hash}; ${seed} (${url}) as the only member; a successful linearizable read`;
    const workspace = openWorkspace({ ...deps, cluster, ctx }, seed);
    const expected = parseHash(snapshot.hash);
    if (expected === undefined || !(await hasData(workspace.seed, ctx))) {
      const observed =
        expected === undefined
          ? `could not parse the snapshot hash "${snapshot.hash}"`
          : 'the restored data for the first member is missing';
      return { verdict: 'unknown', observed, required };
    }
    try {
      await copyData(workspace, workspace.seed, workspace.seedCopy);
      const actual = await withPrivateMember(
        workspace,
        workspace.seedCopy,
        { version, name: seed },
        (member) => readSeedState(member, expected),
      );
      await workspace.seedCopy.copies.removeScratch(ctx);
      const hasSameHash = sameHash(actual.hash, expected);
      const isOnlyMember = actual.members === `${seed} (${url})`;
      const observed = `${formatHash(actual.hash)}; members: ${actual.members}; key count from a linearizable read: ${actual.keys}`;
      if (hasSameHash === undefined) return { verdict: 'unknown', observed, required };
      return { verdict: hasSameHash && isOnlyMember ? 'pass' : 'hold', observed, required };
    } catch (error) {
      ctx.signal.throwIfAborted();
      if (error instanceof RollgateError && error.retryable) throw error;
      return { verdict: 'unknown', observed: messageOf(error), required };
    }
  };

async function readSeedState(
  member: PrivateMember,
  expected: KvHash,
): Promise<{ hash: KvHash; members: string; keys: number }> {
  const hash = await readHashAt(member, member.node, expected);
  const keys = await countKeys(member, member.node, expected.revision);
  const members = await readMembers(member, member.node);
  const text = members.map((m) => `${m.name} (${m.peerUrls.join(', ')})`).join('; ');
  return { hash, members: text, keys };
}
