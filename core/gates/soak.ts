import type { ClusterView, GroupView, NodeId, NodeView } from '../view.js';
import {
  type Finding,
  type GateContext,
  whyUnhealthy,
  hold,
  whyNotInSync,
  notKnown,
  pass,
} from './checks.js';
import { solePrimary } from './primary.js';
import { isSpecialReplica } from './node-traits.js';

/** Each `awaitGates` activity returns this state, and the workflow passes it to the next one. */
export interface Soak {
  /** The time of the last observation, in ISO 8601 format. */
  readonly lookedAt: string;
  /** The time since which each node has been continuously healthy and in sync, in ISO 8601 format. */
  readonly since: Readonly<Record<NodeId, string>>;
}

/**
 * Returns `undefined`, which restarts all soak periods, if the observation failed.
 * @param maxGapMs A longer gap between observations also restarts all soak periods.
 */
export function updateSoak(
  previous: Soak | undefined,
  view: ClusterView | undefined,
  maxGapMs: number,
): Soak | undefined {
  if (!view) return undefined;
  const { observedAt } = view;
  // The gap can be negative because of clock skew between workers. An invalid time (NaN) fails the
  // comparison.
  const isContinuous =
    previous !== undefined && Math.abs(Date.parse(observedAt) - Date.parse(previous.lookedAt)) <= maxGapMs;
  const since = view.groups.flatMap((group) =>
    group.nodes
      .filter((node) => whySoakInterrupted(node, group) === undefined)
      .map(({ id }) => [id, (isContinuous ? previous.since[id] : undefined) ?? observedAt] as const),
  );
  return { lookedAt: observedAt, since: Object.fromEntries(since) };
}

/** The primary and special-purpose replicas must be healthy, but need not be in sync. */
const whySoakInterrupted = (node: NodeView, group: GroupView): Finding | undefined =>
  whyUnhealthy(node) ??
  (solePrimary(group) === node.id || isSpecialReplica(node) ? undefined : whyNotInSync(node));

export function checkSoakHeld(node: NodeView, group: GroupView, forMs: number, ctx: GateContext): Finding {
  const interruption = whySoakInterrupted(node, group);
  if (interruption) return interruption;
  const since = ctx.heldSince?.[node.id];
  if (since === undefined) return hold(`the soak period for ${node.id} has not started yet`);
  const elapsedMs = Date.parse(ctx.now) - Date.parse(since);
  if (!Number.isFinite(elapsedMs))
    return notKnown(`the soak period for ${node.id} has an invalid start time (${since})`);
  const summary = `${node.id} has been healthy and in sync for ${Math.max(0, elapsedMs)} ms`;
  return elapsedMs >= forMs ? pass(summary) : hold(summary);
}
