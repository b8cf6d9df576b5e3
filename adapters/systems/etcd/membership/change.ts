import { z } from 'zod';
import type { NodeId } from '../../../../core/index.js';
import { messageOf, RollgateError } from '../../../../core/index.js';
import { sleep } from '../../../util/poll.js';
import { isUnreachable } from '../../failures.js';
import { settingsOf } from '../client.js';
import { type EtcdContext, type EtcdOperation, post } from '../context.js';
import { hex, type ListedMember, readMembers } from '../member-list.js';
import { asRollgateError, authRemedy, EtcdError, isAuthError, isTransient } from '../errors.js';
import { readStatuses } from '../status.js';
import { claimHosts } from '../../claim-hosts.js';

/** How long transient errors are retried. etcd requires 5 s of cluster health before a membership change. */
const retryForMs = 15_000;
const pauseMs = 500;
/** etcd responds when the change is committed, and gives up after 5 s plus two election timeouts. */
const changeTimeoutMs = 8000;

interface Change {
  /** Describes the change in messages, for example `add etcd-4 as a learner`. */
  readonly action: string;
  readonly remedy: string;
  /** Returns whether the member list already reflects the change. */
  isApplied(view: LeaderView): boolean;
  /** Builds the request from the current member list. It may throw to reject the change. */
  request(view: LeaderView): { readonly path: string; readonly body: unknown };
  /** Matches additional etcd errors that must not be retried. */
  readonly permanentErrors?: RegExp;
}

/**
 * Matches errors that are temporary, or that mean that an earlier request succeeded, which the next read of
 * the member list confirms. See https://github.com/etcd-io/etcd/blob/main/api/v3rpc/rpctypes/error.go.
 */
const retryableErrors =
  /unhealthy cluster|not enough started members|too many learner|Peer URLs already exists|member ID already exist|member not found|can only promote a learner member$/;

/**
 * Requests a change until the member list reflects it. The list is read before and after every request, so a
 * lost response is never mistaken for a failure. Repeating a request is safe, because etcd rejects a
 * duplicate peer address, removal or promotion when it applies the entry.
 * @throws SYSTEM_REFUSED with etcd's message, SYSTEM_UNREACHABLE, EFFECT_OVERTAKEN, or any error from
 * `change`.
 */
export async function changeMembers(etcd: EtcdOperation, change: Change): Promise<LeaderView> {
  const { ctx } = etcd;
  const deadline = Date.now() + retryForMs;
  let lastError: unknown;
  for (;;) {
    try {
      const view = await readLeaderView(etcd);
      if (change.isApplied(view)) return view;
      if (lastError !== undefined && Date.now() >= deadline) throw changeFailed(change, lastError);
      await sendChange(etcd, view, change);
      lastError = undefined;
    } catch (error) {
      ctx.signal.throwIfAborted();
      if (!(error instanceof EtcdError) && !isUnreachable(error)) throw error;
      if (Date.now() >= deadline || isPermanent(change, error)) throw changeFailed(change, error);
      lastError = error;
    }
    ctx.heartbeat({ doing: change.action, last: lastError instanceof Error ? lastError.message : undefined });
    // Pause only after an error. An acknowledged change is verified immediately. After the deadline, setting
    // `lastError` allows one more read of the list but no further request.
    if (lastError !== undefined) await sleep(pauseMs, ctx.signal);
    else if (Date.now() >= deadline)
      lastError = new Error('etcd acknowledged the change, but the member list does not reflect it');
  }
}

async function sendChange(etcd: EtcdOperation, view: LeaderView, change: Change): Promise<void> {
  const { cluster, ctx, host } = etcd;
  const { path, body } = change.request(view);
  const timeoutMs = Math.max(changeTimeoutMs, settingsOf(cluster).requestTimeout);
  await claimHosts(host, cluster, ctx);
  // Any member would forward the request, but a follower would assess cluster health by its own connections.
  await post(etcd, view.leader, path, body, z.unknown(), { timeoutMs });
}

function isPermanent(change: Change, error: unknown): boolean {
  if (!(error instanceof EtcdError)) return false;
  if (change.permanentErrors?.test(error.message) === true || isAuthError(error)) return true;
  return !isTransient(error) && !retryableErrors.test(error.message);
}

function changeFailed(change: Change, error: unknown): unknown {
  if (isUnreachable(error)) return error;
  return new RollgateError(
    'SYSTEM_REFUSED',
    `could not ${change.action}: ${messageOf(error)}`,
    isAuthError(error) ? authRemedy : change.remedy,
    { cause: error },
  );
}

/** The current leader and its member list, as confirmed by a quorum. */
export interface LeaderView {
  readonly leader: NodeId;
  readonly clusterId: string;
  readonly members: readonly ListedMember[];
}

/**
 * Finds the leader among all nodes and reads its member list. Leaders of two different clusters are an error,
 * because a joining node may have bootstrapped a cluster of its own.
 * @throws SYSTEM_UNREACHABLE or SYSTEM_REFUSED.
 */
export async function readLeaderView(etcd: EtcdContext): Promise<LeaderView> {
  const { cluster, ctx } = etcd;
  const statuses = await readStatuses(etcd);
  const responses = statuses.flatMap(({ node, status }) => (status ? [{ id: node, status }] : []));
  ctx.signal.throwIfAborted();
  const leaders = responses.filter((a) => a.status.leads).sort((a, b) => b.status.term - a.status.term);
  const leader = leaders[0];
  if (leader === undefined) {
    const errors = statuses.flatMap(({ failure }) => (failure === undefined ? [] : [`; ${failure}`]));
    throw new RollgateError(
      'SYSTEM_UNREACHABLE',
      `no leader found in cluster ${cluster.name} (${responses.length} of ${cluster.nodes.length} nodes responded)${errors.join('')}`,
      'Make sure that a majority of the members are running and reachable from the worker, then retry. If the members respond slowly, increase settings.requestTimeout.',
    );
  }
  const { clusterId } = leader.status;
  const foreign = leaders.find((a) => a.status.clusterId !== clusterId);
  if (foreign !== undefined) {
    throw new RollgateError(
      'SYSTEM_REFUSED',
      `${leader.id} and ${foreign.id} are leaders of two different clusters (${hex(clusterId)} and ${hex(foreign.status.clusterId)})`,
      'Stop the node that belongs to the other cluster, or remove it from the cluster file.',
    );
  }
  try {
    return { leader: leader.id, clusterId, members: await readMembers(etcd, leader.id) };
  } catch (error) {
    ctx.signal.throwIfAborted();
    const remedy = `Check the server log of ${leader.id}, then retry.`;
    throw asRollgateError(error, leader.id, 'list the cluster members', remedy);
  }
}

export const memberOf = (view: LeaderView, node: NodeId): ListedMember | undefined =>
  view.members.find((m) => m.node === node);
