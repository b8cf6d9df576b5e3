import { createHash } from 'node:crypto';
import { readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { type FormationFacet, type NodeId, RollgateError, type SeedSnapshot } from '../../../core/index.js';
import { digestFile, publish } from '../../backup-file.js';
import { isUnreachable } from '../../failures.js';
import { countKeys, hashText, readHash } from '../backup/kv-hash.js';
import {
  giveAway,
  scratchDirectory,
  stopPrivateMember,
  withPrivateMember,
} from '../backup/private-member.js';
import { dbStatus, fetchSnapshot, toolTimeoutMs } from '../backup/snapshot-file.js';
import type { EtcdContext, EtcdDeps } from '../context.js';
import { launch } from '../launch.js';
import { processUnknown } from '../process.js';
import { readStatus } from '../status.js';
import {
  filesDirectory,
  finalizing,
  forgetMilestone,
  type Places,
  placesOf,
  readMilestone,
  seedRestored,
  snapshotTaken,
  writeMilestone,
} from './places.js';
import { databaseOf, requireAlone } from './stored.js';

/**
 * The database file of a stopped etcd may lack its last writes, which are in its log (100 ms of them after a kill).
 * So an etcd is started on a copy, reads the log, and is asked for the snapshot.
 */
export const takeSnapshot =
  (deps: EtcdDeps): FormationFacet['snapshot'] =>
  async (cluster, seed, version, ctx) => {
    const places = placesOf({ ...deps, cluster, ctx }, seed);
    const kept = await keptSnapshot(places);
    if (kept !== undefined) return kept;

    await requireStopped(places);
    const { host } = places;
    const dataDir = await requireRoom(places);
    await requireAlone(seed, dataDir);
    // Waits for the lock of a running etcd, and fails on a damaged file before anything is copied.
    const bytes = (await host.data.inspect(ctx))?.bytes ?? 0;
    await dbStatus({ host, cluster, version }, databaseOf(dataDir), toolTimeoutMs(bytes), ctx);

    const taken = await fingerprint(dataDir);
    await stopPrivateMember(places.copy, ctx);
    await host.copies.copyTo(places.copy.node, launch(cluster, seed), ctx);
    const files = await scratchDirectory(places.files, ctx);
    const snapshot = await withPrivateMember(places, places.copy, { version, name: seed }, (member) =>
      fetch(member, member.node, files),
    );
    await places.copy.copies.removeScratch(ctx);
    await forgetMilestone(files, seedRestored);
    await writeMilestone(files, snapshotTaken, { ...snapshot, fingerprint: taken, version });
    return snapshot;
  };

async function fetch(etcd: EtcdContext, node: NodeId, files: string): Promise<SeedSnapshot> {
  const path = join(files, 'snapshot.db');
  const partial = `${path}.partial`;
  const hash = await readHash(etcd, node, 0);
  const keys = await countKeys(etcd, node, hash.revision);
  const file = await fetchSnapshot(etcd, node, partial);
  // etcdutl reads it as the node's user.
  await giveAway(partial, files);
  await publish(partial, path);
  return { path, ...file, content: `revision ${hash.revision}, ${keys} keys`, hash: hashText(hash) };
}

/** One that was taken of the data as they are now, or before they were moved aside. */
async function keptSnapshot(places: Places): Promise<SeedSnapshot | undefined> {
  const { ctx } = places;
  const files = await filesDirectory(places);
  const record = await readMilestone(files, snapshotTaken);
  if (record === undefined || (await digestFile(record.path, ctx)) !== record.sha256) return undefined;
  const { path, sha256, bytes, content, hash } = record;
  const snapshot = { path, sha256, bytes, content, hash };
  if ((await readMilestone(files, finalizing)) !== undefined) return snapshot;
  const facts = await places.host.data.inspect(ctx);
  return facts !== undefined && (await fingerprint(facts.path)) === record.fingerprint ? snapshot : undefined;
}

/**
 * By names, sizes and times of change of all files below a directory: enough to see that an etcd has run on it,
 * which writes to its log as soon as it starts.
 */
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

/** etcd lays out two files of its log, of 64 MB each, when it starts on a copy. */
const logBytes = 128 * 1024 * 1024;

/** What is needed beside a copy of the standalone's data. */
export const bytesForCopy = (dataBytes: number): number => dataBytes + logBytes;

/** @returns where the standalone's data is. @throws SYSTEM_REFUSED when there is none, or no room for a copy */
async function requireRoom(places: Places): Promise<string> {
  const { host, node, ctx } = places;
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

/** Whether an etcd answers at the address of a node, whoever started it. */
export async function answers(etcd: EtcdContext, node: NodeId): Promise<boolean> {
  try {
    await readStatus(etcd, node);
    return true;
  } catch (error) {
    etcd.ctx.signal.throwIfAborted();
    // A refusal is an answer as well.
    return !isUnreachable(error);
  }
}

/**
 * The host knows the processes that it started; a standalone that somebody else has started is seen by its answer
 * here, and by the lock on its database when that is read.
 * @throws SYSTEM_REFUSED, HOST_UNKNOWN
 */
export async function requireStopped(places: Places): Promise<void> {
  const { cluster, node, host, ctx } = places;
  const status = await host.lifecycle.status(launch(cluster, node.id), ctx);
  if (status.kind === 'unknown') throw processUnknown(node.id, status.reason);
  const seen =
    status.kind === 'running'
      ? `${node.id} is still running as process ${status.pid}`
      : (await answers(places, node.id))
        ? `etcd is still responding at ${node.address}, the address of ${node.id}`
        : undefined;
  if (seen === undefined) return;
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `${seen}. The standalone node must be stopped so that the snapshot contains every acknowledged write`,
    `Stop etcd on ${node.id} and make sure that nothing restarts it, then retry.`,
  );
}
