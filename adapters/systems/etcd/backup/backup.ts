import { mkdir } from 'node:fs/promises';
import { dirname } from 'node:path';
import {
  type Backup,
  type BackupFacet,
  type ClusterSpec,
  type Comparison,
  messageOf,
  type NodeId,
  RollgateError,
} from '../../../../core/index.js';
import { sleep } from '../../../util/poll.js';
import { findExistingBackup, publishBackup } from '../../backup-file.js';
import { orUnknown } from '../../failures.js';
import { type EtcdContext, type EtcdDeps, type EtcdOperation, runsInContainers } from '../context.js';
import { readLeaderView } from '../membership/change.js';
import { type MemberStatus, readStatus } from '../status.js';
import { catchUp, formatHash, type KvHash, readHash, readRevision, sameHash } from './kv-hash.js';
import { fetchSnapshot } from './snapshot-file.js';
import { checkRestoreBinaries } from './missing-binaries.js';
import { type SnapshotSource, unverified, verifyRestore } from './verify-restore.js';

/**
 * A compaction during verification makes it inconclusive. Three in a row indicate that compaction is too
 * frequent.
 */
const maxSnapshots = 3;

export function createBackup(deps: EtcdDeps): BackupFacet {
  return {
    save: (cluster, path, ctx) => save({ ...deps, cluster, ctx }, path),
    skipsRestore: (cluster) => runsInContainers(deps, cluster),
    rehearse: (cluster, versions, ctx) => checkRestoreBinaries({ ...deps, cluster, ctx }, versions),
    compare: (cluster, ctx, excluded = []) => compareVoters({ ...deps, cluster, ctx }, excluded),
  };
}

async function save(etcd: EtcdOperation, path: string): Promise<Backup> {
  const { cluster, ctx } = etcd;
  // A retried activity reuses the verified backup of an earlier attempt.
  const existing = await findExistingBackup(cluster, path, ctx);
  if (existing !== undefined) return existing;
  try {
    return await saveAndVerify(etcd, path);
  } catch (error) {
    ctx.signal.throwIfAborted();
    // The caller retries transient errors. Any other error means that there is no verified backup.
    if (error instanceof RollgateError && (error.retryable || error.code === 'BACKUP_UNVERIFIED'))
      throw error;
    throw unverified(path, messageOf(error), error);
  }
}

/**
 * Downloads a snapshot, restores it into a temporary etcd, and compares its hash with the live member's. Only
 * a matching snapshot is renamed to `path`. An inconclusive comparison is repeated with a new snapshot.
 */
async function saveAndVerify(etcd: EtcdOperation, path: string): Promise<Backup> {
  const partial = `${path}.partial`;
  await mkdir(dirname(path), { recursive: true });
  let reason = '';
  for (let attempt = 0; attempt < maxSnapshots; attempt++) {
    const source = await chooseSource(etcd);
    // The snapshot must contain every write that has been acknowledged so far.
    await catchUp(etcd, source.node);
    const file = await fetchSnapshot(etcd, source.node, partial);
    if (runsInContainers(etcd, etcd.cluster)) {
      const content = `snapshot of ${source.node} with a valid checksum`;
      return publishBackup(etcd.cluster, partial, { path, ...file, content }, etcd.ctx);
    }
    const restore = await verifyRestore(source, { ...file, path: partial });
    if (restore.kind === 'different') throw unverified(path, restore.reason);
    if (restore.kind === 'same') {
      const backup = { path, ...file, content: restore.content };
      return publishBackup(etcd.cluster, partial, backup, etcd.ctx);
    }
    reason = restore.reason;
  }
  throw unverified(
    path,
    `comparing a test restore with the live data was inconclusive for ${maxSnapshots} snapshots in a row (${reason})`,
  );
}

/** Followers are preferred, because a snapshot reads the entire database. */
async function chooseSource(etcd: EtcdOperation): Promise<SnapshotSource> {
  const { members } = await readLeaderView(etcd);
  const healthy: { node: string; status: MemberStatus }[] = [];
  const problems: string[] = [];
  for (const { node, role } of members) {
    if (role !== 'voter' || node === undefined) continue;
    const status = await orUnknown(readStatus(etcd, node), etcd.ctx);
    if (status.kind === 'unknown') problems.push(status.reason);
    else if (status.value.errors.length === 0) healthy.push({ node, status: status.value });
    else problems.push(`${node}: ${status.value.errors.join(', ')}`);
  }
  const best = healthy.find(({ status }) => !status.leads) ?? healthy[0];
  if (best === undefined) {
    throw new RollgateError(
      'BACKUP_UNVERIFIED',
      `cluster ${etcd.cluster.name} has no healthy voting member to take a snapshot from: ${problems.join('; ') || 'no voting member is declared in the cluster file'}`,
      'Make sure that the members are running and resolve any alarms (etcdctl alarm list), then retry.',
    );
  }
  const { node, status } = best;
  return { ...etcd, node, version: status.version };
}

const maxComparisons = 6;
const pauseMs = 300;
const required = 'the same data hash on every voting member, at the same revision and compaction revision';

/**
 * Compares the data hashes of all voters except those in `excluded`. A mismatch (verdict `hold`) is checked
 * again before it is reported. Errors and differing compaction revisions, usually from a compaction between
 * two responses, are retried and yield `unknown` if they persist.
 */
async function compareVoters(
  etcd: EtcdContext,
  excluded: Readonly<ClusterSpec['nodes']>,
): Promise<Comparison> {
  let last = inconclusive('no member was queried');
  let mismatch: Comparison | undefined;
  for (let attempt = 0; attempt < maxComparisons; attempt++) {
    if (attempt > 0) await sleep(pauseMs, etcd.ctx.signal);
    last = await compareOnce(etcd, excluded, attempt % 2 === 0 ? 'lowest' : 'current');
    etcd.ctx.heartbeat({ comparing: last.observed });
    if (last.verdict === 'pass' || (last.verdict === 'hold' && mismatch !== undefined)) return last;
    if (last.verdict === 'hold') mismatch = last;
  }
  return mismatch ?? last;
}

/**
 * Hashes the data on every voter once.
 * @param mode `lowest` hashes at the latest revision that all members have. `current` hashes at each member's
 * own revision, which works for an idle cluster whose cached hashes are not comparable. See {@link readHash}.
 */
async function compareOnce(
  etcd: EtcdContext,
  excluded: Readonly<ClusterSpec['nodes']>,
  mode: 'lowest' | 'current',
): Promise<Comparison> {
  const { cluster, ctx } = etcd;
  try {
    // Add the excluded nodes, so that they are not mistaken for undeclared members.
    const wholeCluster = { ...cluster, nodes: [...cluster.nodes, ...excluded] };
    const { members } = await readLeaderView({ ...etcd, cluster: wholeCluster });
    const voters = members.filter((m) => m.role === 'voter' && !excluded.some((n) => n.id === m.node));
    const nodes = voters.flatMap((m): NodeId[] => (m.node === undefined ? [] : [m.node]));
    if (nodes.length < voters.length) {
      const names = voters.filter((m) => m.node === undefined).map((m) => m.name || m.id);
      return inconclusive(`cannot query members that are not in the cluster file (${names.join(', ')})`);
    }
    const revisions = await queryAll(nodes, (node) => readRevision(etcd, node));
    const revision = mode === 'lowest' ? Math.min(...revisions.map((r) => r.value)) : 0;
    const hashes = await queryAll(nodes, (node) => readHash(etcd, node, revision));
    return compareHashes(hashes);
  } catch (error) {
    ctx.signal.throwIfAborted();
    return inconclusive(messageOf(error));
  }
}

function compareHashes(hashes: readonly { node: NodeId; value: KvHash }[]): Comparison {
  const [first, ...others] = hashes;
  if (first === undefined) return inconclusive('the member list contains no voting members');
  const observed = hashes.map(({ node, value }) => `${node}: ${formatHash(value)}`).join('; ');
  const equal = others.map(({ value }) => sameHash(first.value, value));
  if (equal.includes(undefined)) return inconclusive(observed);
  if (equal.includes(false)) return { verdict: 'hold', observed, required };
  return {
    verdict: 'pass',
    observed: `${formatHash(first.value)} on ${hashes.map(({ node }) => node).join(', ')}`,
    required,
  };
}

const inconclusive = (reason: string): Comparison => ({
  verdict: 'unknown',
  observed: `inconclusive: ${reason}`,
  required,
});

/** Queries the nodes concurrently, so that a write or compaction between two responses is unlikely. */
function queryAll<T>(
  nodes: readonly NodeId[],
  query: (node: NodeId) => Promise<T>,
): Promise<{ node: NodeId; value: T }[]> {
  return Promise.all(nodes.map(async (node) => ({ node, value: await query(node) })));
}
