import type { ClusterSpec } from './spec.js';
import type { Aside, ClusterView, NodeId } from './view.js';

/*
 * Helpers for special-purpose replicas, such as delayed and cascading replicas, which are never promoted.
 * Observations, plans and activity arguments mark such a replica with the `aside` property.
 */

/** The special-purpose replicas of a cluster, by node ID. */
export type Asides = Readonly<Record<NodeId, Aside>>;

export const asidesOf = (nodes: readonly { readonly id: NodeId; readonly aside?: Aside }[] = []): Asides =>
  Object.fromEntries(nodes.flatMap(({ id, aside }) => (aside ? [[id, aside]] : [])));

/** Returns the nodes that the cluster file excludes from promotion. */
export const declaredAside = ({ nodes }: Pick<ClusterSpec, 'nodes'>): Asides =>
  Object.fromEntries(
    nodes
      .filter((n) => n.promote === 'never')
      .map((n) => [n.id, { reason: 'has `promote: never` in the cluster file' }]),
  );

/**
 * Marks the given nodes as special-purpose replicas in a new observation. The observation alone is not
 * enough: a cascading replica looks like an ordinary one after its upstream node is promoted.
 */
export const stillAside = (view: ClusterView, replicas: Asides): ClusterView => ({
  ...view,
  groups: view.groups.map((group) => ({
    ...group,
    nodes: group.nodes.map((node) => {
      const aside = node.aside ?? replicas[node.id];
      return aside ? { ...node, aside } : node;
    }),
  })),
});

/** Returns the cascading replicas, which keep their upstream node in a switchover. */
export const staying = (replicas: Asides = {}): NodeId[] =>
  Object.keys(replicas).filter((id) => replicas[id]?.follows !== undefined);

/** Filters out the replicas that receive or apply changes with a delay. */
export const prompt = (ids: readonly NodeId[], replicas: Asides): NodeId[] =>
  ids.filter((id) => replicas[id]?.late !== true);
