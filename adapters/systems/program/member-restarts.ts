import { whyNotInSync, whyUnhealthy } from '../../../core/gates/checks.js';
import {
  type ClusterView,
  type DataSystem,
  findNode,
  type NodeId,
  nodeSpec,
  RollgateError,
} from '../../../core/index.js';
import type { MemberLimits } from '../../../core/ports/growth.js';
import { poll } from '../../util/poll.js';
import { type AdapterContext, callAdapter } from './adapter.js';
import { launch } from './launch.js';

/*
 * Restarts the members of a custom service that reads its member list only at startup (`live-membership` in
 * `lacks`). The quorum gates of an ordinary restart cannot apply, because the new member may be unreachable for the
 * others until they have restarted.
 */

/** `cluster` contains one replication group. */
export type GroupContext = AdapterContext & Pick<DataSystem, 'observe'> & MemberLimits;

const pollMs = 200;

const lifecycleOf = ({ host, cluster }: AdapterContext, node: NodeId) =>
  host(nodeSpec(cluster, node)).lifecycle;

export const ensureRunning = (group: AdapterContext, node: NodeId): Promise<void> =>
  lifecycleOf(group, node).start(launch(group.cluster, node), group.ctx);

export async function restartNode(group: GroupContext, node: NodeId): Promise<void> {
  group.ctx.signal.throwIfAborted();
  // A cancellation must not leave the member stopped.
  const ctx = { ...group.ctx, signal: new AbortController().signal };
  await lifecycleOf(group, node).stop(launch(group.cluster, node), { timeoutMs: group.stopMs, pollMs }, ctx);
  await ensureRunning({ ...group, ctx }, node);
}

export function whyNotRecovered(view: ClusterView, node: NodeId): string | undefined {
  const observed = findNode(view, node);
  if (!observed || view.groups[0]?.primaries.length !== 1) return 'the cluster has no leader';
  return (whyUnhealthy(observed) ?? whyNotInSync(observed))?.observed;
}

async function awaitNode(
  { startMs, ctx }: GroupContext,
  node: NodeId,
  goal: string,
  whyNot: () => Promise<string | undefined>,
): Promise<void> {
  const reason = await poll(whyNot, (found) => found === undefined, { timeoutMs: startMs, pollMs }, ctx);
  if (reason === undefined) return;
  throw new RollgateError(
    'GATE_HELD',
    `${node} did not ${goal} within ${startMs} ms: ${reason}`,
    `Check the server log on ${node}, fix the problem, and retry the step.`,
  );
}

export const awaitRecovery = (group: GroupContext, node: NodeId): Promise<void> =>
  awaitNode(group, node, 'become a healthy member', async () =>
    whyNotRecovered(await group.observe(group.cluster, group.ctx), node),
  );

/** An empty node has no state to report, so a `refused` response also shows that it is up. */
export const awaitResponse = (group: GroupContext, node: NodeId): Promise<void> =>
  awaitNode(group, node, 'respond to "observe"', () =>
    callAdapter(group, node, 'observe', {}).then(
      () => undefined,
      (error: unknown) => {
        if (!(error instanceof RollgateError)) throw error;
        return error.code === 'SYSTEM_REFUSED' ? undefined : error.message;
      },
    ),
  );

/**
 * Restarts the joining node, the followers and then the leader. Each existing member must recover before the next
 * one stops. A retry restarts all of them again.
 */
export async function restartMembers(group: GroupContext, joiner: NodeId): Promise<void> {
  const ids = group.cluster.nodes.map((n) => n.id);
  // A worker may have crashed between a stop and a start.
  for (const id of ids) await ensureRunning(group, id);
  const view = await group.observe(group.cluster, group.ctx);
  const isHealthy = (id: NodeId): boolean => whyNotRecovered(view, id) === undefined;
  // An unhealthy member comes first, so that no healthy one stops while it is down.
  const rank = (id: NodeId): number => Number(isHealthy(id)) + Number(view.groups[0]?.primaries.includes(id));
  if (ids.includes(joiner)) await restartNode(group, joiner);
  for (const id of ids.filter((n) => n !== joiner).sort((a, b) => rank(a) - rank(b))) {
    await restartNode(group, id);
    await awaitRecovery(group, id);
  }
}
