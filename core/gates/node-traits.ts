import type { ClusterView, GroupId, NodeView, StopSafety } from '../view.js';

/* Reads the stored properties of an observed node under their standard names. */

/** Whether the node is a special-purpose replica, which is never promoted and need not be in sync. */
export const isSpecialReplica = (node: NodeView): boolean => node.aside !== undefined;

/** Whether the node is configured to receive or apply changes with a delay. */
export const isDelayedReplica = (node: NodeView | undefined): boolean => node?.aside?.late === true;

/** Whether the node replicates from another replica instead of the primary. */
export const isCascadingReplica = (node: NodeView): boolean => node.aside?.follows !== undefined;

/** Returns the risk that an operator must acknowledge before the node is stopped, if there is one. */
export const stopRiskOf = (node: NodeView | undefined): StopSafety['window'] =>
  node?.stop.verdict === 'hold' ? node.stop.window : undefined;

/** Returns the groups with a node that the run must unseal. */
export const sealedGroups = (view: ClusterView | undefined): GroupId[] =>
  (view?.groups ?? []).filter(({ nodes }) => nodes.some((n) => n.needsUnseal)).map(({ id }) => id);
