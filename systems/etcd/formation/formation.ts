import type { FormationFacet, NodeSpec } from '../../../core/index.js';
import { RollgateError } from '../../../core/index.js';
import { stopPrivateMember } from '../backup/private-member.js';
import { dbStatus, toolTimeoutMs } from '../backup/snapshot-file.js';
import { settingsOf } from '../client.js';
import type { EtcdDeps } from '../context.js';
import { launch, peerUrl } from '../launch.js';
import { inspectStandalone } from './inspect.js';
import {
  filesDirectory,
  finalizing,
  forgetMilestone,
  hasData,
  missing,
  type Places,
  placesOf,
  readMilestone,
  seedRestored,
  snapshotTaken,
  writeMilestone,
} from './places.js';
import { restoreSeed, verifySeed } from './seed.js';
import { fingerprint, requireStopped, takeSnapshot } from './snapshot.js';
import { databaseOf, readStored } from './stored.js';

/**
 * From a standalone etcd to the first member of a cluster, by snapshot and restore:
 * https://etcd.io/docs/v3.6/op-guide/recovery/. The worker must be on the host of the seed.
 */
export function createFormation(deps: EtcdDeps): FormationFacet {
  return {
    inspect: inspectStandalone(deps),
    snapshot: takeSnapshot(deps),
    restore: restoreSeed(deps),
    verify: verifySeed(deps),
    finalize: finalizeSeed(deps),
    discard: discardSeed(deps),
  };
}

/**
 * Two renames, with a record before them: whoever comes after a crash, in whichever run, goes on with the same names.
 * While the seed is at its scratch place, the node's place holds the standalone or nothing.
 */
const finalizeSeed =
  (deps: EtcdDeps): FormationFacet['finalize'] =>
  async (cluster, seed, version, ctx) => {
    const places = placesOf({ ...deps, cluster, ctx }, seed);
    const { host, node } = places;
    const files = await filesDirectory(places);
    if (files === undefined) throw missing(places, 'the snapshot');
    const { suffix, kept } =
      (await readMilestone(files, finalizing)) ?? (await begin(places, files, version));

    const isInScratch = await hasData(places.seed, ctx);
    const isInPlace = await hasData(host, ctx);
    if (isInScratch && isInPlace) await host.data.moveAside(suffix, launch(cluster, seed), ctx);
    if (isInScratch || !isInPlace) await places.seed.copies.moveTo(node, ctx);
    await requireSeed(places);
    return { kept };
  };

/** Everything is looked at once more before anything of the standalone's is touched. */
async function begin(
  places: Places,
  files: string,
  version: string,
): Promise<{ suffix: string; kept: string }> {
  const { cluster, host, ctx } = places;
  const snapshot = await readMilestone(files, snapshotTaken);
  const restored = await readMilestone(files, seedRestored);
  const seedFacts = await places.seed.data.inspect(ctx);
  if (snapshot === undefined || restored?.sha256 !== snapshot.sha256 || seedFacts === undefined) {
    throw missing(places, 'the restored data for the first member');
  }
  await requireStopped(places);
  const standalone = await host.data.inspect(ctx);
  if (standalone === undefined) throw missing(places, "the standalone node's data");
  if ((await fingerprint(standalone.path)) !== snapshot.fingerprint) {
    throw new RollgateError(
      'SYSTEM_REFUSED',
      `${standalone.path} changed after the snapshot was taken, so the new cluster might be missing recent writes`,
      'Keep the standalone node stopped, and run the cluster formation again to take a new snapshot.',
    );
  }
  const tool = { host: places.files, cluster, version };
  await dbStatus(tool, databaseOf(seedFacts.path), toolTimeoutMs(seedFacts.bytes), ctx);
  const suffix = `standalone-${ctx.runId}`;
  const record = { suffix, kept: `${standalone.path}.${suffix}` };
  await writeMilestone(files, finalizing, record);
  return record;
}

async function requireSeed({ cluster, host, node, ctx }: Places): Promise<void> {
  const path = (await host.data.inspect(ctx))?.path ?? '';
  const stored = await readStored(path);
  const [member] = stored.members;
  const url = peerUrl(settingsOf(cluster), node.id);
  if (stored.alone && member?.name === node.id && member.peerUrls.includes(url)) return;
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `${path} should contain the data of the new cluster's first member, ${node.id} (${url}), but belongs to ${member?.name ?? 'an unknown member'} (${member?.peerUrls.join(', ') ?? 'no peer URL'})`,
    `Do not start etcd until you have identified which directory next to ${path} contains the standalone node's data.`,
  );
}

/** A formation that was finalized is left as it is; one that was on its way to it is taken back. */
const discardSeed =
  (deps: EtcdDeps): FormationFacet['discard'] =>
  async (cluster, seed, ctx) => {
    const places = placesOf({ ...deps, cluster, ctx }, seed);
    const { host, node } = places;
    const files = await filesDirectory(places);
    const record = await readMilestone(files, finalizing);
    if (files !== undefined && record !== undefined) {
      const isInPlace = await hasData(host, ctx);
      if (isInPlace && !(await hasData(places.seed, ctx))) return;
      if (!isInPlace) await deps.host(at(node, record.kept)).copies.moveTo(node, ctx);
      await forgetMilestone(files, finalizing);
    }
    for (const scratch of [places.copy, places.look, places.inspected]) await stopPrivateMember(scratch, ctx);
    // Our records last, so that a call after a crash knows what this one knew.
    for (const scratch of [places.copy, places.look, places.inspected, places.seed, places.files]) {
      await scratch.copies.removeScratch(ctx);
    }
  };

const at = (node: NodeSpec, dataDir: string): NodeSpec => ({ ...node, host: { ...node.host, dataDir } });
