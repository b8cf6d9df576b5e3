import { z } from 'zod';
import type { ClusterSpec, EffectContext, NodeId, Promotion, TransferSwitchover } from '../../core/index.js';
import { messageOf, RollgateError } from '../../core/index.js';
import { waitUntil } from '../../util/poll.js';
import { readByQuorum } from './answer.js';
import { type EtcdClient, settingsOf } from './client.js';
import { askStatuses, latestLeader, type Statuses } from './status.js';

type TransferOptions = Parameters<TransferSwitchover['transfer']>[2];

/** Why the transfer is not confirmed yet. */
interface Pending {
  readonly reason: string;
  /** No candidate has applied every committed entry, so no transfer was requested. */
  readonly candidatesBehind?: true;
}

/**
 * Leadership is moved by raft's own transfer: the leader takes no new proposals, brings the candidate up to its last
 * entry and makes it stand for election in a new term, in which the old leader can commit nothing.
 * https://etcd.io/docs/v3.6/dev-guide/api_reference_v3/ (MoveLeader), to the leader only.
 */
export function createTransfer(client: EtcdClient): TransferSwitchover {
  return {
    kind: 'transfer',
    async transfer(cluster, from, options, ctx) {
      const end = Date.now() + options.timeoutMs;
      const left = (): number => Math.max(0, end - Date.now());
      let pending: Pending = { reason: 'no leader was found' };
      let promotion: Promotion | undefined;
      await waitUntil(
        async () => {
          const statuses = await askStatuses(client, cluster, ctx.signal);
          const leader = latestLeader(statuses);
          if (leader === undefined) {
            pending = { reason: `no leader was found (responding nodes: ${answering(statuses) || 'none'})` };
            return false;
          }
          if (leader.node === from) {
            pending = await ask(client, cluster, from, leader.status.term, statuses, options, left(), ctx);
            return false;
          }
          refuseOther(leader.node, leader.status.term, from, options);
          const doubt = await doubtOf(
            client,
            cluster,
            leader.node,
            leader.status.term,
            statuses,
            left(),
            ctx,
          );
          if (doubt !== undefined) {
            pending = { reason: doubt };
            return false;
          }
          promotion = {
            group: options.group,
            node: leader.node,
            epoch: leader.status.term,
            at: new Date().toISOString(),
          };
          return true;
        },
        { timeoutMs: options.timeoutMs, pollMs: options.pollMs },
        ctx,
      );
      if (promotion) return promotion;
      throw await failure(client, cluster, from, options, pending, ctx);
    },
  };
}

/** One request, if a candidate has every entry; whatever is answered, what came of it is observed. @returns what was seen */
async function ask(
  client: EtcdClient,
  cluster: ClusterSpec,
  from: NodeId,
  term: number,
  before: Statuses,
  { candidates, epoch }: TransferOptions,
  leftMs: number,
  ctx: EffectContext,
): Promise<Pending> {
  if (term < epoch)
    return {
      reason: `${from} reports that it is the leader, but in outdated term ${term} (expected ${epoch} or later)`,
    };
  // The leader's index was read first: a candidate that has applied it now had every entry committed then. What
  // comes in meanwhile raft itself waits for.
  const committed = before.find((s) => s.node === from)?.status?.committed;
  const now = await askStatuses(client, cluster, ctx.signal);
  const leader = latestLeader(now);
  if (committed === undefined || leader?.node !== from || leader.status.term !== term) {
    return { reason: `the leadership status of ${from} changed during the check` };
  }
  const candidate = candidates
    .map((id) => now.find((s) => s.node === id))
    .find((s) => s?.status?.learner === false && s.status.applied >= committed);
  if (candidate?.status === undefined)
    return { reason: behind(candidates, now, committed), candidatesBehind: true };
  const body = { targetID: candidate.status.memberId };
  const timeoutMs = Math.max(100, Math.min(leftMs, settingsOf(cluster).requestTimeout));
  try {
    await client.post(cluster, from, '/v3/maintenance/transfer-leadership', body, z.looseObject({}), {
      timeoutMs,
      signal: ctx.signal,
    });
    return { reason: `${from} reported that it transferred leadership to ${candidate.node}` };
  } catch (error) {
    ctx.signal.throwIfAborted();
    return {
      reason: `the request to transfer leadership from ${from} to ${candidate.node} failed: ${messageOf(error)}`,
    };
  }
}

const behind = (candidates: readonly NodeId[], statuses: Statuses, committed: number): string => {
  const seen = candidates.map((id) => {
    const status = statuses.find((s) => s.node === id)?.status;
    if (!status) return `${id} is not responding`;
    return status.learner ? `${id} is a learner` : `${id} is at index ${status.applied}`;
  });
  return `no candidate reached Raft index ${committed} (${seen.join(', ')})`;
};

/** Leadership that went elsewhere by itself is not moved again. */
function refuseOther(leader: NodeId, term: number, from: NodeId, options: TransferOptions): void {
  if (term > options.epoch && options.candidates.includes(leader)) return;
  if (term <= options.epoch) return;
  throw new RollgateError(
    'PRIMARY_MOVED',
    `${leader} unexpectedly became the leader in term ${term} (the planned transfer was from ${from}, the leader in term ${options.epoch}, to ${options.candidates.join(' or ')})`,
    'Check the cluster status, then retry. rollgate leaves the new leader in place.',
  );
}

/** What speaks against the new leader being the leader of all; `undefined`: nothing. */
async function doubtOf(
  client: EtcdClient,
  cluster: ClusterSpec,
  node: NodeId,
  term: number,
  statuses: Statuses,
  leftMs: number,
  ctx: EffectContext,
): Promise<string | undefined> {
  const leader = statuses.find((s) => s.node === node)?.status;
  const others = statuses.filter(
    (s) => s.status && (s.status.leaderId !== leader?.memberId || s.status.term !== term),
  );
  if (others.length > 0) {
    return `${node} is not recognized as the leader for term ${term} by ${others.map((s) => s.node).join(', ')}`;
  }
  try {
    const timeoutMs = Math.max(100, Math.min(leftMs, settingsOf(cluster).requestTimeout));
    await readByQuorum(client, cluster, node, { timeoutMs, signal: ctx.signal });
  } catch (error) {
    ctx.signal.throwIfAborted();
    return `${node} is the leader in term ${term} but could not complete a linearizable read: ${messageOf(error)}`;
  }
  return undefined;
}

async function failure(
  client: EtcdClient,
  cluster: ClusterSpec,
  from: NodeId,
  options: TransferOptions,
  { reason, candidatesBehind }: Pending,
  ctx: EffectContext,
): Promise<RollgateError> {
  const statuses = await askStatuses(client, cluster, ctx.signal);
  const within = `within ${options.timeoutMs} ms`;
  if (statuses.every((s) => s.status === undefined)) {
    return new RollgateError(
      'SYSTEM_UNREACHABLE',
      `no node is responding: ${statuses.map((s) => s.failure ?? '').join('; ')}`,
      'Make sure that the cluster is reachable from the worker, then retry.',
    );
  }
  if (latestLeader(statuses)?.node === from && candidatesBehind) {
    return new RollgateError(
      'CANDIDATE_BEHIND',
      `could not transfer leadership ${within}: ${reason}`,
      `${from} is still the leader. Wait for another voting member to catch up, then retry.`,
    );
  }
  return new RollgateError(
    'PROMOTION_UNVERIFIED',
    `could not confirm the leadership transfer from ${from} to ${options.candidates.join(' or ')} ${within}: ${reason}`,
    'Check the members with "etcdctl endpoint status --cluster", then retry. If the transfer already succeeded, it is not repeated.',
  );
}

const answering = (statuses: Statuses): string =>
  statuses
    .filter((s) => s.status)
    .map((s) => s.node)
    .join(', ');
