import { createHash } from 'node:crypto';
import { readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import {
  type FormationFacet,
  type NodeId,
  RollgateError,
  type SeedSnapshot,
} from '../../../../core/index.js';
import { digestFile, renameDurably } from '../../backup-file.js';
import { isUnreachable } from '../../failures.js';
import { countKeys, formatHash, readHash } from '../backup/kv-hash.js';
import {
  chownToDirectoryOwner,
  ensureScratchDirectory,
  withPrivateMember,
} from '../backup/private-member.js';
import { checkDatabase, fetchSnapshot, toolTimeoutMs } from '../backup/snapshot-file.js';
import type { EtcdContext, EtcdDeps } from '../context.js';
import { launch } from '../launch.js';
import { processUnknown } from '../process.js';
import { readStatus } from '../status.js';
import {
  copyData,
  deleteMilestone,
  filesDirectory,
  finalizing,
  openWorkspace,
  readMilestone,
  seedRestored,
  snapshotTaken,
  type Workspace,
  writeMilestone,
} from './workspace.js';
import { databasePath, requireStandalone } from './stored-membership.js';

/**
 * The database file of the stopped node is not enough, because after a kill the last 100 ms of writes may
 * exist only in the WAL. A temporary etcd therefore replays the WAL on a copy of the data and serves the
 * snapshot.
 */
export const takeSnapshot =
  (deps: EtcdDeps): FormationFacet['snapshot'] =>
  async (cluster, seed, version, ctx) => {
    const workspace = openWorkspace({ ...deps, cluster, ctx }, seed);
    const existing = await findReusableSnapshot(workspace);
    if (existing !== undefined) return existing;

    await requireStopped(workspace);
    const { host, snapshotCopy } = workspace;
    const dataDir = await requireSpaceForCopy(workspace);
    // A copy of a cluster member must never start, because it would contact its peers under the original's
    // identity.
    await requireStandalone(seed, dataDir);
    // This check blocks if a running etcd has locked the file, and detects corruption before anything is
    // copied.
    const bytes = (await host.data.inspect(ctx))?.bytes ?? 0;
    await checkDatabase({ host, cluster, version }, databasePath(dataDir), toolTimeoutMs(bytes), ctx);

    const dataFingerprint = await fingerprint(dataDir);
    await copyData(workspace, host, snapshotCopy);
    const files = await ensureScratchDirectory(workspace.files, ctx);
    const snapshot = await withPrivateMember(workspace, snapshotCopy, { version, name: seed }, (member) =>
      saveSnapshot(member, member.node, files),
    );
    await snapshotCopy.copies.removeScratch(ctx);
    // Any data that was restored from an earlier snapshot is now outdated.
    await deleteMilestone(files, seedRestored);
    await writeMilestone(files, snapshotTaken, { ...snapshot, fingerprint: dataFingerprint, version });
    return snapshot;
  };

async function saveSnapshot(etcd: EtcdContext, node: NodeId, files: string): Promise<SeedSnapshot> {
  const path = join(files, 'snapshot.db');
  const partial = `${path}.partial`;
  const hash = await readHash(etcd, node, 0);
  const keys = await countKeys(etcd, node, hash.revision);
  const file = await fetchSnapshot(etcd, node, partial);
  // etcdutl reads the snapshot as the node's user.
  await chownToDirectoryOwner(partial, files);
  await renameDurably(partial, path);
  return { path, ...file, content: `revision ${hash.revision}, ${keys} keys`, hash: formatHash(hash) };
}

/**
 * Returns an earlier attempt's snapshot if it is intact, and either the data is unchanged or finalization has
 * started.
 */
async function findReusableSnapshot(workspace: Workspace): Promise<SeedSnapshot | undefined> {
  const { ctx } = workspace;
  const files = await filesDirectory(workspace);
  const record = await readMilestone(files, snapshotTaken);
  if (record === undefined || (await digestFile(record.path, ctx)) !== record.sha256) return undefined;
  const { path, sha256, bytes, content, hash } = record;
  const snapshot = { path, sha256, bytes, content, hash };
  // Finalization may already have moved the original data, so its fingerprint can no longer be checked.
  if ((await readMilestone(files, finalizing)) !== undefined) return snapshot;
  const facts = await workspace.host.data.inspect(ctx);
  return facts !== undefined && (await fingerprint(facts.path)) === record.fingerprint ? snapshot : undefined;
}

/** Detects whether etcd has run on a directory, because etcd writes to its WAL at startup. */
export async function fingerprint(directory: string): Promise<string> {
  const hash = createHash('sha256');
  const entries = await readdir(directory, { recursive: true, withFileTypes: true });
  const paths = entries.filter((e) => e.isFile()).map((e) => join(e.parentPath, e.name));
  for (const path of paths.sort()) {
    const { size, mtimeNs } = await stat(path, { bigint: true });
    hash.update(`${path.slice(directory.length)}\0${size}\0${mtimeNs}\0`);
  }
  return hash.digest('hex');
}

/** etcd preallocates two WAL files of 64 MB each when it starts on a copy. */
const walBytes = 128 * 1024 * 1024;

export const bytesForCopy = (dataBytes: number): number => dataBytes + walBytes;

/**
 * Returns the path of the standalone data.
 * @throws SYSTEM_REFUSED if there is no data or not enough free disk space for a copy.
 */
async function requireSpaceForCopy(workspace: Workspace): Promise<string> {
  const { host, node, ctx } = workspace;
  const facts = await host.data.inspect(ctx);
  if (facts === undefined || facts.empty) {
    throw new RollgateError(
      'SYSTEM_REFUSED',
      `${node.id} has no data${facts === undefined ? '' : ` in ${facts.path}`}`,
      'Set host.dataDir to the data directory of the standalone node.',
    );
  }
  if (facts.freeBytes >= bytesForCopy(facts.bytes)) return facts.path;
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `copying ${facts.path} requires ${bytesForCopy(facts.bytes)} bytes of disk space, but only ${facts.freeBytes} bytes are free`,
    'Free up space on the data volume, then retry.',
  );
}

/** Returns whether any etcd responds at the node's address, even one that rollgate did not start. */
export async function isResponding(etcd: EtcdContext, node: NodeId): Promise<boolean> {
  try {
    await readStatus(etcd, node);
    return true;
  } catch (error) {
    etcd.ctx.signal.throwIfAborted();
    // An error response also proves that etcd is running.
    return !isUnreachable(error);
  }
}

/**
 * The host tracks only processes that rollgate started, so the address is checked too. The database lock
 * provides a further check when etcdutl reads the file.
 * @throws SYSTEM_REFUSED or HOST_UNKNOWN.
 */
export async function requireStopped(workspace: Workspace): Promise<void> {
  const { cluster, node, host, ctx } = workspace;
  const status = await host.lifecycle.status(launch(cluster, node.id), ctx);
  if (status.kind === 'unknown') throw processUnknown(node.id, status.reason);
  const evidence =
    status.kind === 'running'
      ? `${node.id} is still running as process ${status.pid}`
      : (await isResponding(workspace, node.id))
        ? `etcd is still responding at ${node.address}, the address of ${node.id}`
        : undefined;
  if (evidence === undefined) return;
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `${evidence}. The standalone node must be stopped so that the snapshot contains every acknowledged write`,
    `Stop etcd on ${node.id} and make sure that nothing restarts it, then retry.`,
  );
}
