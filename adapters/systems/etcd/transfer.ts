import { z } from 'zod';
import type { NodeId, Promotion, TransferSwitchover } from '../../../core/index.js';
import { messageOf, RollgateError } from '../../../core/index.js';
import { poll } from '../../util/poll.js';
import { claimHosts } from '../claim-hosts.js';
import { orUnknown } from '../failures.js';
import { readLinearizable } from './member-reports.js';
import { settingsOf } from './client.js';
import { type EtcdContext, type EtcdDeps, type EtcdOperation, post } from './context.js';
import { readStatuses, latestLeader, type MemberStatus, type Statuses } from './status.js';

type TransferOptions = Parameters<TransferSwitchover['transfer']>[2];

interface Transfer extends TransferOptions {
  readonly from: NodeId;
  readonly deadline: number;
  /** The outcome of a request during which the leader may have dropped proposals. */
  interruption?: string;
}

/** The reason why the transfer is not confirmed yet. */
interface Pending {
  readonly reason: string;
  /** No candidate has applied every committed entry, so no transfer was requested. */
  readonly candidatesBehind?: true;
}

/**
 * Implements the switchover with Raft's leadership transfer (MoveLeader in
 * https://etcd.io/docs/v3.6/dev-guide/api_reference_v3/), which must be sent to the leader. No fence is
 * needed, because the previous leader cannot commit in the new term.
 *
 * The transfer is confirmed when all responding members recognize the new leader and it completes a
 * linearizable read.
 */
export function createTransfer(deps: EtcdDeps): TransferSwitchover {
  return {
    kind: 'transfer',
    async transfer(cluster, from, options, ctx) {
      const etcd = { ...deps, cluster, ctx };
      const transfer: Transfer = { ...options, from, deadline: Date.now() + options.timeoutMs };
      const result = await poll(() => advance(etcd, transfer), isConfirmed, options, ctx);
      if (isConfirmed(result)) return result;
      throw await timeoutError(etcd, transfer, result);
    },
  };
}

const isConfirmed = (result: Promotion | Pending): result is Promotion => !('reason' in result);

/** Requests the transfer while the previous leader still leads. Otherwise, verifies the new leader. */
async function advance(etcd: EtcdOperation, transfer: Transfer): Promise<Promotion | Pending> {
  const statuses = await readStatuses(etcd);
  const leader = latestLeader(statuses);
  if (!leader)
    return { reason: `no leader was found (responding nodes: ${respondingNodes(statuses) || 'none'})` };
  const { node, status } = leader;
  const remainingMs = transfer.deadline - Date.now();
  const timeoutMs = Math.max(100, Math.min(remainingMs, settingsOf(etcd.cluster).requestTimeout));
  if (node === transfer.from) return requestTransfer(etcd, transfer, status, timeoutMs);
  if (status.term <= transfer.epoch)
    return {
      reason: `${node} reports that it is the leader, but in term ${status.term} (expected a term after ${transfer.epoch})`,
    };
  if (!transfer.candidates.includes(node)) throw unexpectedLeaderError(node, status.term, transfer);
  const dissenters = statuses.filter(
    (s) => s.status && (s.status.leaderId !== status.memberId || s.status.term !== status.term),
  );
  if (dissenters.length > 0) {
    return {
      reason: `${node} is not recognized as the leader for term ${status.term} by ${respondingNodes(dissenters)}`,
    };
  }
  const read = await orUnknown(readLinearizable(etcd, node, { timeoutMs }), etcd.ctx);
  if (read.kind === 'unknown') {
    return {
      reason: `${node} is the leader in term ${status.term} but could not complete a linearizable read: ${read.reason}`,
    };
  }
  return { group: transfer.group, node, epoch: status.term, at: new Date().toISOString() };
}

/** Sends one request if a candidate has applied every committed entry. The next poll observes the outcome. */
async function requestTransfer(
  etcd: EtcdOperation,
  transfer: Transfer,
  { term, committed }: MemberStatus,
  timeoutMs: number,
): Promise<Pending> {
  const { from, candidates, epoch, interruption } = transfer;
  if (term < epoch)
    return {
      reason: `${from} reports that it is the leader, but in outdated term ${term} (expected ${epoch} or later)`,
    };
  // Read the candidates after the leader's commit index, so that concurrent writes do not make them appear
  // behind. Raft itself waits for any later entries.
  const statuses = await readStatuses(etcd);
  const leader = latestLeader(statuses);
  if (leader?.node !== from || leader.status.term !== term) {
    return { reason: `the leadership status of ${from} changed during the check` };
  }
  const candidate = candidates
    .map((id) => statuses.find((s) => s.node === id))
    .find((s) => s?.status?.learner === false && s.status.applied >= committed);
  if (candidate?.status === undefined)
    return { reason: describeLag(candidates, statuses, committed), candidatesBehind: true };
  if (interruption !== undefined) transfer.beforeRepeat?.(interruption);
  const body = { targetID: candidate.status.memberId };
  await claimHosts(etcd.host, etcd.cluster, etcd.ctx);
  const sentAt = performance.now();
  try {
    await post(etcd, from, '/v3/maintenance/transfer-leadership', body, z.looseObject({}), { timeoutMs });
    transfer.interruption = `${from} is the leader again after a transfer to ${candidate.node}`;
    return { reason: `${from} reported that it transferred leadership to ${candidate.node}` };
  } catch (error) {
    etcd.ctx.signal.throwIfAborted();
    const reason = `the request to transfer leadership from ${from} to ${candidate.node} failed: ${messageOf(error)}`;
    // A transfer that starts and fails gets no response, whereas a rejected request fails immediately.
    if (performance.now() - sentAt >= timeoutMs / 2) transfer.interruption = reason;
    return { reason };
  }
}

const describeLag = (candidates: readonly NodeId[], statuses: Statuses, committed: number): string => {
  const details = candidates.map((id) => {
    const status = statuses.find((s) => s.node === id)?.status;
    if (!status) return `${id} is not responding`;
    return status.learner ? `${id} is a learner` : `${id} is at index ${status.applied}`;
  });
  return `no candidate reached Raft index ${committed} (${details.join(', ')})`;
};

function unexpectedLeaderError(
  leader: NodeId,
  term: number,
  { from, epoch, candidates }: Transfer,
): RollgateError {
  return new RollgateError(
    'PRIMARY_MOVED',
    `${leader} unexpectedly became the leader in term ${term} (the planned transfer was from ${from}, the leader in term ${epoch}, to ${candidates.join(' or ')})`,
    'Check the cluster status, then retry. rollgate leaves the new leader in place.',
  );
}

async function timeoutError(
  etcd: EtcdContext,
  { from, candidates, timeoutMs }: Transfer,
  { reason, candidatesBehind }: Pending,
): Promise<RollgateError> {
  const statuses = await readStatuses(etcd);
  const within = `within ${timeoutMs} ms`;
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
    `could not confirm the leadership transfer from ${from} to ${candidates.join(' or ')} ${within}: ${reason}`,
    'Check the members with "etcdctl endpoint status --cluster", then retry. If the transfer already succeeded, it is not repeated.',
  );
}

const respondingNodes = (statuses: Statuses): string =>
  statuses
    .filter((s) => s.status)
    .map((s) => s.node)
    .join(', ');
