import type { FormationFacet } from '../../../../core/index.js';
import { RollgateError } from '../../../../core/index.js';
import { stopPrivateMember } from '../backup/private-member.js';
import { checkDatabase, toolTimeoutMs } from '../backup/snapshot-file.js';
import { settingsOf } from '../client.js';
import type { EtcdDeps } from '../context.js';
import { launch, peerUrl } from '../launch.js';
import { inspectStandalone } from './inspect.js';
import {
  filesDirectory,
  finalizing,
  deleteMilestone,
  hasData,
  missingError,
  type Workspace,
  openWorkspace,
  readMilestone,
  seedRestored,
  snapshotTaken,
  writeMilestone,
} from './workspace.js';
import { restoreSeed, verifySeed } from './seed.js';
import { fingerprint, requireStopped, takeSnapshot } from './snapshot.js';
import { databasePath, readStoredState } from './stored-membership.js';

/**
 * Creates the operations of cluster formation, which turns a standalone etcd into the first member (the seed)
 * of a new cluster. See https://etcd.io/docs/v3.6/op-guide/recovery/.
 *
 * The run snapshots the stopped standalone node, restores the snapshot into a temporary directory, and
 * verifies it. `finalize` then swaps the restored data in and keeps the original, and `discard` abandons the
 * attempt. The worker must run on the seed's host.
 *
 * The swap consists of two renames between the node's data directory (`workspace.host`), the temporary
 * directory (`workspace.seed`) and `kept`, which is `DATA_DIR.standalone-RUN_ID`:
 *
 *   renames   host         seed       kept         `discard`
 *   0         standalone   restored   -            deletes the temporary data
 *   1         -            restored   standalone   first moves `kept` back
 *   2         restored     -          standalone   does nothing
 *
 * `workspace.files` holds the snapshot and one JSON file for each milestone: `snapshotTaken`, `seedRestored`
 * and, before the first rename, `finalizing`.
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
 * Moves the standalone data aside and the restored data into its place. A milestone file records the
 * directory names first, so that any later run can finish after a crash. Until the second rename, the node's
 * data directory contains either the standalone data or nothing.
 */
const finalizeSeed =
  (deps: EtcdDeps): FormationFacet['finalize'] =>
  async (cluster, seed, version, ctx) => {
    const workspace = openWorkspace({ ...deps, cluster, ctx }, seed);
    const { host, node } = workspace;
    const files = await filesDirectory(workspace);
    if (files === undefined) throw missingError(workspace, 'the snapshot');
    const { suffix, kept } =
      (await readMilestone(files, finalizing)) ?? (await beginFinalize(workspace, files, version));

    // The directories show how many renames an earlier attempt completed (see the table above).
    const isInScratch = await hasData(workspace.seed, ctx);
    const isInPlace = await hasData(host, ctx);
    if (isInScratch && isInPlace) await host.data.moveAside(suffix, launch(cluster, seed), ctx);
    // If neither directory has data, `moveTo` finishes an interrupted move between file systems, or fails.
    if (isInScratch || !isInPlace) await workspace.seed.copies.moveTo(node, ctx);
    await requireSeed(workspace);
    return { kept };
  };

/**
 * Rechecks all preconditions before the standalone data is moved, then records where that data will be kept.
 */
async function beginFinalize(
  workspace: Workspace,
  files: string,
  version: string,
): Promise<{ suffix: string; kept: string }> {
  const { cluster, host, ctx } = workspace;
  const snapshot = await readMilestone(files, snapshotTaken);
  const restored = await readMilestone(files, seedRestored);
  const seedFacts = await workspace.seed.data.inspect(ctx);
  if (snapshot === undefined || restored?.sha256 !== snapshot.sha256 || seedFacts === undefined) {
    throw missingError(workspace, 'the restored data for the first member');
  }
  await requireStopped(workspace);
  const standalone = await host.data.inspect(ctx);
  if (standalone === undefined) throw missingError(workspace, "the standalone node's data");
  // The fingerprint changes if etcd ran in the meantime.
  if ((await fingerprint(standalone.path)) !== snapshot.fingerprint) {
    throw new RollgateError(
      'SYSTEM_REFUSED',
      `${standalone.path} changed after the snapshot was taken, so the new cluster might be missing recent writes`,
      'Keep the standalone node stopped, and run the cluster formation again to take a new snapshot.',
    );
  }
  const tool = { host: workspace.files, cluster, version };
  await checkDatabase(tool, databasePath(seedFacts.path), toolTimeoutMs(seedFacts.bytes), ctx);
  const suffix = `standalone-${ctx.runId}`;
  const record = { suffix, kept: `${standalone.path}.${suffix}` };
  await writeMilestone(files, finalizing, record);
  return record;
}

/** Verifies that the node's data directory now lists the seed as its only member. */
async function requireSeed({ cluster, host, node, ctx }: Workspace): Promise<void> {
  const path = (await host.data.inspect(ctx))?.path ?? '';
  const stored = await readStoredState(path);
  const [member] = stored.members;
  const url = peerUrl(settingsOf(cluster), node.id);
  if (stored.alone && member?.name === node.id && member.peerUrls.includes(url)) return;
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `${path} should contain the data of the new cluster's first member, ${node.id} (${url}), but belongs to ${member?.name ?? 'an unknown member'} (${member?.peerUrls.join(', ') ?? 'no peer URL'})`,
    `Do not start etcd until you have identified which directory next to ${path} contains the standalone node's data.`,
  );
}

/**
 * Reverts an interrupted finalization and deletes the temporary data. Does nothing if finalization is
 * complete.
 */
const discardSeed =
  (deps: EtcdDeps): FormationFacet['discard'] =>
  async (cluster, seed, ctx) => {
    const workspace = openWorkspace({ ...deps, cluster, ctx }, seed);
    const { host, node } = workspace;
    const files = await filesDirectory(workspace);
    const record = await readMilestone(files, finalizing);
    if (files !== undefined && record !== undefined) {
      const isInPlace = await hasData(host, ctx);
      // Both renames are done, so the node's data already belongs to the new cluster.
      if (isInPlace && !(await hasData(workspace.seed, ctx))) return;
      // If only the first rename is done, move the standalone data back. `moveTo` operates on nodes, so
      // describe the retained directory as a node.
      const original = { ...node, host: { ...node.host, dataDir: record.kept } };
      if (!isInPlace) await deps.host(original).copies.moveTo(node, ctx);
      await deleteMilestone(files, finalizing);
    }
    const copies = [workspace.snapshotCopy, workspace.seedCopy, workspace.inspectionCopy];
    // An interrupted step may have left a temporary etcd running on one of the copies.
    for (const scratch of copies) await stopPrivateMember(scratch, ctx);
    // Delete the milestones (`files`) last, so that a retry after a crash can still read them.
    for (const scratch of [...copies, workspace.seed, workspace.files]) {
      await scratch.copies.removeScratch(ctx);
    }
  };
