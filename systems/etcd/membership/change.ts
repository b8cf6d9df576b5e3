import { z } from 'zod';
import type { NodeId } from '../../../core/index.js';
import { messageOf, RollgateError } from '../../../core/index.js';
import { sleep } from '../../../util/poll.js';
import { isUnreachable } from '../../failures.js';
import { settingsOf } from '../client.js';
import { type EtcdContext, type EtcdOperation, post } from '../context.js';
import { hex, type ListedMember, readMembers } from '../member-list.js';
import { asRollgateError, authRemedy, EtcdError, isAuthRefusal, isTransient } from '../refusal.js';
import { askStatuses } from '../status.js';
import { claimHosts } from '../../claim-hosts.js';

/** How long refusals that pass by themselves are waited for: etcd wants 5 s of health before a change. */
const patienceMs = 15_000;
const pauseMs = 500;
/** A change is answered when it is committed; etcd itself gives it up after 5 s and two election timeouts. */
const changeMs = 8000;

interface Change {
  /** For messages, e.g. `add etcd-4 as a learner`. */
  readonly what: string;
  readonly remedy: string;
  /** Whether the list shows it. */
  done(view: PrimaryView): boolean;
  /** What to ask for, from what the list shows now. May throw what forbids it. */
  request(view: PrimaryView): { readonly path: string; readonly body: unknown };
  /** Further refusals, by their words, that will not pass. */
  readonly final?: RegExp;
}

/**
 * Refusals that time heals, or that say that an earlier request of ours has been carried out: then the list shows it.
 * https://github.com/etcd-io/etcd/blob/main/api/v3rpc/rpctypes/error.go
 */
const passing =
  /unhealthy cluster|not enough started members|too many learner|Peer URLs already exists|member ID already exist|member not found|can only promote a learner member$/;

/**
 * Change the member list until it shows the change. The list is read before every request and after it, so a lost
 * answer is never taken for a failure; that a request is made twice does no harm, because etcd refuses the second
 * of the same peer address, the same removal and the same promotion when it applies them.
 * @throws SYSTEM_REFUSED with etcd's words, SYSTEM_UNREACHABLE, EFFECT_OVERTAKEN, and what `request` throws
 */
export async function changeMembers(etcd: EtcdOperation, change: Change): Promise<PrimaryView> {
  const { ctx } = etcd;
  const end = Date.now() + patienceMs;
  let last: unknown;
  for (;;) {
    try {
      const view = await readAsPrimary(etcd);
      if (change.done(view)) return view;
      if (last !== undefined && Date.now() >= end) throw refused(change, last);
      await ask(etcd, view, change);
      last = undefined;
    } catch (error) {
      ctx.signal.throwIfAborted();
      if (!(error instanceof EtcdError) && !isUnreachable(error)) throw error;
      if (Date.now() >= end || isFinal(change, error)) throw refused(change, error);
      last = error;
    }
    ctx.heartbeat({ doing: change.what, last: last instanceof Error ? last.message : undefined });
    // A change that was acknowledged is looked for at once.
    if (last !== undefined) await sleep(pauseMs, ctx.signal);
    else if (Date.now() >= end)
      last = new Error('etcd acknowledged the change, but the member list does not reflect it');
  }
}

async function ask(etcd: EtcdOperation, view: PrimaryView, change: Change): Promise<void> {
  const { cluster, ctx, host } = etcd;
  const { path, body } = change.request(view);
  const timeoutMs = Math.max(changeMs, settingsOf(cluster).requestTimeout);
  await claimHosts(host, cluster, ctx);
  // Any member forwards it; the leader is asked because the others judge the health of the cluster by their own links.
  await post(etcd, view.leader, path, body, z.unknown(), { timeoutMs });
}

function isFinal(change: Change, error: unknown): boolean {
  if (!(error instanceof EtcdError)) return false;
  if (change.final?.test(error.message) === true || isAuthRefusal(error)) return true;
  return !isTransient(error) && !passing.test(error.message);
}

function refused(change: Change, error: unknown): unknown {
  if (isUnreachable(error)) return error;
  return new RollgateError(
    'SYSTEM_REFUSED',
    `could not ${change.what}: ${messageOf(error)}`,
    isAuthRefusal(error) ? authRemedy : change.remedy,
    { cause: error },
  );
}

/** The list as a quorum has it, and the node that leads. */
export interface PrimaryView {
  readonly leader: NodeId;
  readonly clusterId: string;
  readonly members: readonly ListedMember[];
}

/**
 * Ask every node who leads, and the leader for the list. Two clusters among the nodes are an error, never a choice:
 * a node that is to join may hold a cluster of its own.
 * @throws SYSTEM_UNREACHABLE, SYSTEM_REFUSED
 */
export async function readAsPrimary(etcd: EtcdContext): Promise<PrimaryView> {
  const { cluster, ctx } = etcd;
  const statuses = await askStatuses(etcd);
  const answers = statuses.flatMap(({ node, status }) => (status ? [{ id: node, status }] : []));
  ctx.signal.throwIfAborted();
  const leaders = answers.filter((a) => a.status.leads).sort((a, b) => b.status.term - a.status.term);
  const leader = leaders[0];
  if (leader === undefined) {
    const errors = statuses.flatMap(({ failure }) => (failure === undefined ? [] : [`; ${failure}`]));
    throw new RollgateError(
      'SYSTEM_UNREACHABLE',
      `no leader found in cluster ${cluster.name} (${answers.length} of ${cluster.nodes.length} nodes responded)${errors.join('')}`,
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
    throw asRollgateError(
      error,
      leader.id,
      'list the cluster members',
      `Check the server log of ${leader.id}, then retry.`,
    );
  }
}

export const memberOf = (view: PrimaryView, node: NodeId): ListedMember | undefined =>
  view.members.find((m) => m.node === node);
