import type { ClusterSpec } from './spec.js';
import type { SpecialReplica, ClusterView, NodeId } from './view.js';

export type SpecialReplicas = Readonly<Record<NodeId, SpecialReplica>>;

export const specialReplicasOf = (
  nodes: readonly { readonly id: NodeId; readonly aside?: SpecialReplica }[] = [],
): SpecialReplicas => Object.fromEntries(nodes.flatMap(({ id, aside }) => (aside ? [[id, aside]] : [])));

export const declaredSpecialReplicas = ({ nodes }: Pick<ClusterSpec, 'nodes'>): SpecialReplicas =>
  Object.fromEntries(
    nodes
      .filter((n) => n.promote === 'never')
      .map((n) => [n.id, { reason: 'has `promote: never` in the cluster file' }]),
  );

/**
 * A new observation alone is not enough to recognize these replicas: a cascading replica looks like an
 * ordinary one after its upstream node is promoted.
 */
export const markSpecialReplicas = (view: ClusterView, replicas: SpecialReplicas): ClusterView => ({
  ...view,
  groups: view.groups.map((group) => ({
    ...group,
    nodes: group.nodes.map((node) => {
      const aside = node.aside ?? replicas[node.id];
      return aside ? { ...node, aside } : node;
    }),
  })),
});

export const cascadingReplicas = (replicas: SpecialReplicas = {}): NodeId[] =>
  Object.keys(replicas).filter((id) => replicas[id]?.follows !== undefined);

export const withoutDelayed = (ids: readonly NodeId[], replicas: SpecialReplicas): NodeId[] =>
  ids.filter((id) => replicas[id]?.late !== true);
