import type { ClusterView, GroupId, NodeView, StopSafety } from '../view.js';

export const isSpecialReplica = (node: NodeView): boolean => node.aside !== undefined;

export const isDelayedReplica = (node: NodeView | undefined): boolean => node?.aside?.late === true;

export const isCascadingReplica = (node: NodeView): boolean => node.aside?.follows !== undefined;

export const stopRiskOf = (node: NodeView | undefined): StopSafety['window'] =>
  node?.stop.verdict === 'hold' ? node.stop.window : undefined;

export const sealedGroups = (view: ClusterView | undefined): GroupId[] =>
  (view?.groups ?? []).filter(({ nodes }) => nodes.some((n) => n.needsUnseal)).map(({ id }) => id);
