import type { ClusterSpec } from './spec.js';

/* These helpers are separate from `spec.ts`, because workflow code must not load Zod. */

export const withOnly = (cluster: ClusterSpec, ids: readonly string[]): ClusterSpec => ({
  ...cluster,
  nodes: cluster.nodes.filter((n) => ids.includes(n.id)),
});

export const groupsIn = ({ nodes }: Pick<ClusterSpec, 'nodes'>): string[] => [
  ...new Set(nodes.map((n) => n.group)),
];
