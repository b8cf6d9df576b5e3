import type { ClusterSpec } from './spec.js';

/** The cluster with these of its nodes. It stands apart from the schemas, which replayed code must not load. */
export const withOnly = (cluster: ClusterSpec, ids: readonly string[]): ClusterSpec => ({
  ...cluster,
  nodes: cluster.nodes.filter((n) => ids.includes(n.id)),
});

/** The replication groups of a cluster, in the order of its file. */
export const groupsIn = ({ nodes }: Pick<ClusterSpec, 'nodes'>): string[] => [
  ...new Set(nodes.map((n) => n.group)),
];
