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
} from '../../../core/index.js';
import { sleep } from '../../../util/poll.js';
import { keptBackup, publishBackup } from '../../backup-file.js';
import { orUnknown } from '../../failures.js';
import type { EtcdContext, EtcdDeps, EtcdOperation } from '../context.js';
import { readAsPrimary } from '../membership/change.js';
import { type MemberStatus, readStatus } from '../status.js';
import { catchUp, hashText, type KvHash, readHash, readRevision, sameHash } from './kv-hash.js';
import { fetchSnapshot } from './snapshot-file.js';
import { missingPrograms } from './missing-programs.js';
import { type Source, unverified, verifyRestore } from './verify-restore.js';

/** A compaction in the middle of a comparison is rare; three in a row are a setting to change. */
const attempts = 3;

/** Snapshots by `etcdutl`'s format, and hashes of the members' data. */
export function createBackup(deps: EtcdDeps): BackupFacet {
  return {
    save: (cluster, path, ctx) => save({ ...deps, cluster, ctx }, path),
    rehearse: (cluster, versions, ctx) => missingPrograms({ ...deps, cluster, ctx }, versions),
    compare: (cluster, ctx, without = []) => compareVoters({ ...deps, cluster, ctx }, without),
  };
}

async function save(etcd: EtcdOperation, path: string): Promise<Backup> {
  const { cluster, ctx } = etcd;
  const kept = await keptBackup(cluster, path, ctx);
  if (kept !== undefined) return kept;
  try {
    return await saveAnew(etcd, path);
  } catch (error) {
    ctx.signal.throwIfAborted();
    // What may pass by itself is tried again by the caller; everything else means that there is no backup.
    if (error instanceof RollgateError && (error.retryable || error.code === 'BACKUP_UNVERIFIED'))
      throw error;
    throw unverified(path, messageOf(error), error);
  }
}

async function saveAnew(etcd: EtcdOperation, path: string): Promise<Backup> {
  const partial = `${path}.partial`;
  await mkdir(dirname(path), { recursive: true });
  let seen = '';
  for (let attempt = 0; attempt < attempts; attempt++) {
    const source = await chooseSource(etcd);
    // So that it holds everything that was acknowledged before.
    await catchUp(etcd, source.node);
    const file = await fetchSnapshot(etcd, source.node, partial);
    const restore = await verifyRestore(source, { ...file, path: partial });
    if (restore.kind === 'different') throw unverified(path, restore.seen);
    if (restore.kind === 'same') {
      const backup = { path, ...file, content: restore.content };
      return publishBackup(etcd.cluster, partial, backup, etcd.ctx);
    }
    seen = restore.seen;
  }
  throw unverified(
    path,
    `comparing a test restore with the live data was inconclusive for ${attempts} snapshots in a row (${seen})`,
  );
}

/** A healthy voter, and a follower where there is one: a snapshot reads everything, which the leader should not. */
async function chooseSource(etcd: EtcdOperation): Promise<Source> {
  const { members } = await readAsPrimary(etcd);
  const healthy: { node: string; status: MemberStatus }[] = [];
  const seen: string[] = [];
  for (const { node, role } of members) {
    if (role !== 'voter' || node === undefined) continue;
    const status = await orUnknown(readStatus(etcd, node), etcd.ctx);
    if (status.kind === 'unknown') seen.push(status.reason);
    else if (status.value.errors.length === 0) healthy.push({ node, status: status.value });
    else seen.push(`${node}: ${status.value.errors.join(', ')}`);
  }
  const best = healthy.find(({ status }) => !status.leads) ?? healthy[0];
  if (best === undefined) {
    throw new RollgateError(
      'BACKUP_UNVERIFIED',
      `cluster ${etcd.cluster.name} has no healthy voting member to take a snapshot from: ${seen.join('; ') || 'no voting member is declared in the cluster file'}`,
      'Make sure that the members are running and resolve any alarms (etcdctl alarm list), then retry.',
    );
  }
  const { node, status } = best;
  return { ...etcd, node, version: status.version };
}

const comparisons = 6;
const pauseMs = 300;
const required = 'the same data hash on every voting member, at the same revision and compaction revision';

/**
 * Compare what all voters hold. Where the members are compared at different compact revisions, mostly because a
 * compaction came between two answers, they are asked again; what remains so is inconclusive, as every error is.
 */
async function compareVoters(
  etcd: EtcdContext,
  without: Readonly<ClusterSpec['nodes']>,
): Promise<Comparison> {
  let last = inconclusive('no member was queried');
  let held: Comparison | undefined;
  for (let attempt = 0; attempt < comparisons; attempt++) {
    if (attempt > 0) await sleep(pauseMs, etcd.ctx.signal);
    last = await compareOnce(etcd, without, attempt % 2 === 0 ? 'lowest' : 'current');
    etcd.ctx.heartbeat({ comparing: last.observed });
    if (last.verdict === 'pass' || (last.verdict === 'hold' && held !== undefined)) return last;
    if (last.verdict === 'hold') held = last;
  }
  return held ?? last;
}

/**
 * @param at `lowest`: at the lowest revision of all, which all have; `current`: each at its own, which must be one:
 *   so an idle cluster can be compared whose members answer differently at a revision, see {@link readHash}
 */
async function compareOnce(
  etcd: EtcdContext,
  without: Readonly<ClusterSpec['nodes']>,
  at: 'lowest' | 'current',
): Promise<Comparison> {
  const { cluster, ctx } = etcd;
  try {
    const wholeCluster = { ...cluster, nodes: [...cluster.nodes, ...without] };
    const { members } = await readAsPrimary({ ...etcd, cluster: wholeCluster });
    const voters = members.filter((m) => m.role === 'voter' && !without.some((n) => n.id === m.node));
    const nodes = voters.flatMap((m): NodeId[] => (m.node === undefined ? [] : [m.node]));
    if (nodes.length < voters.length) {
      const names = voters.filter((m) => m.node === undefined).map((m) => m.name || m.id);
      return inconclusive(`cannot query members that are not in the cluster file (${names.join(', ')})`);
    }
    const revisions = await all(nodes, (node) => readRevision(etcd, node));
    const revision = at === 'lowest' ? Math.min(...revisions.map((r) => r.value)) : 0;
    const hashes = await all(nodes, (node) => readHash(etcd, node, revision));
    return judge(hashes);
  } catch (error) {
    ctx.signal.throwIfAborted();
    return inconclusive(messageOf(error));
  }
}

function judge(hashes: readonly { node: NodeId; value: KvHash }[]): Comparison {
  const [first, ...others] = hashes;
  if (first === undefined) return inconclusive('the member list contains no voting members');
  const seen = hashes.map(({ node, value }) => `${node}: ${hashText(value)}`).join('; ');
  const equal = others.map(({ value }) => sameHash(first.value, value));
  if (equal.includes(undefined)) return inconclusive(seen);
  if (equal.includes(false)) return { verdict: 'hold', observed: seen, required };
  return {
    verdict: 'pass',
    observed: `${hashText(first.value)} on ${hashes.map(({ node }) => node).join(', ')}`,
    required,
  };
}

const inconclusive = (why: string): Comparison => ({
  verdict: 'unknown',
  observed: `inconclusive: ${why}`,
  required,
});

/** At once, so that little comes between two answers. */
function all<T>(
  nodes: readonly NodeId[],
  ask: (node: NodeId) => Promise<T>,
): Promise<{ node: NodeId; value: T }[]> {
  return Promise.all(nodes.map(async (node) => ({ node, value: await ask(node) })));
}
