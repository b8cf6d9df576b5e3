import type { ClusterView, GroupView, NodeId, NodeView } from '../view.js';
import { type Finding, type GateContext, whyUnhealthy, hold, whyNotInSync, notKnown, pass } from './facts.js';
import { solePrimary } from './primary.js';

/** Since when each node has been healthy and in sync, as of the last look. Each wait gives it to the next. */
export interface Soak {
  /** When the last observation was made, ISO 8601. */
  readonly lookedAt: string;
  /** Since when each node has been seen healthy and in sync without interruption, ISO 8601. */
  readonly since: Readonly<Record<NodeId, string>>;
}

/**
 * The soak after one more observation. `undefined`: the observation failed, so nothing is known of any node.
 *
 * @param maxGapMs after a longer time in which nobody looked every node begins anew
 */
export function soakAfter(
  before: Soak | undefined,
  view: ClusterView | undefined,
  maxGapMs: number,
): Soak | undefined {
  if (!view) return undefined;
  const { observedAt } = view;
  // Clocks of two workers may differ; written so that NaN, from a time that is none, is never close enough.
  const close =
    before !== undefined && Math.abs(Date.parse(observedAt) - Date.parse(before.lookedAt)) <= maxGapMs;
  const since = view.groups.flatMap((group) =>
    group.nodes
      .filter((node) => whySoakInterrupted(node, group) === undefined)
      .map(({ id }) => [id, (close ? before.since[id] : undefined) ?? observedAt] as const),
  );
  return { lookedAt: observedAt, since: Object.fromEntries(since) };
}

/** A primary has nobody to be in sync with, and who stands aside need not be. */
const whySoakInterrupted = (node: NodeView, group: GroupView): Finding | undefined =>
  whyUnhealthy(node) ?? (solePrimary(group) === node.id || node.aside ? undefined : whyNotInSync(node));

/**
 * Reads the present too, not only the waiter's memory: a node that has just fallen out of sync has not held,
 * whatever was noted before.
 */
export function checkSoakHeld(node: NodeView, group: GroupView, forMs: number, ctx: GateContext): Finding {
  const interruption = whySoakInterrupted(node, group);
  if (interruption) return interruption;
  const since = ctx.heldSince?.[node.id];
  if (since === undefined) return hold(`the soak period for ${node.id} has not started yet`);
  const held = Date.parse(ctx.now) - Date.parse(since);
  if (!Number.isFinite(held))
    return notKnown(`the soak period for ${node.id} has an invalid start time (${since})`);
  const said = `${node.id} has been healthy and in sync for ${Math.max(0, held)} ms`;
  return held >= forMs ? pass(said) : hold(said);
}
