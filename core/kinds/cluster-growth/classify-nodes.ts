import type { GrowthRequest } from '../../ports/growth.js';
import type { ModeRecord } from '../../ports/node/data.js';
import type { GrowthRunSpec } from './types.js';
import { type ClusterView, findNode, type NodeId, type Observed, valueOf } from '../../view.js';
import { isPartiallyJoined } from './checkpoints.js';

/**
 * The mode file (rollgate's progress record) of each node to add or rebuild, and whether its data directory
 * is empty.
 */
export interface JoinersView {
  readonly modes: Readonly<Record<NodeId, Observed<ModeRecord | undefined>>>;
  readonly empty: Readonly<Record<NodeId, Observed<boolean>>>;
}

/**
 * Divides the nodes into existing members and nodes that still have to be added or rebuilt. The result
 * depends only on the observed state, so the same ClusterGrowth document can be run again after any
 * interruption.
 *
 *   checkpoint in the mode file           node in `add`                      node in `rebuild`
 *   no file                               member if it has joined otherwise  to rebuild
 *   before `admitted` (partially joined)  to add, and `begun`                to rebuild, and `begun`
 *   `admitted` (awaits its restart test)  member if it has data              see `isRebuilt`
 *   `proven` or `untested` (finished)     member if it has data              to rebuild again
 *
 * The last three checkpoints have the mode `cluster`.
 */
export function classifyGrowthNodes(
  { cluster, growth }: GrowthRunSpec,
  view: ClusterView,
  { modes, empty }: JoinersView,
): Pick<GrowthRequest, 'members' | 'add' | 'rebuild' | 'begun'> {
  const ids = cluster.nodes.map((n) => n.id);
  const named = [...growth.rebuild, ...growth.add];
  const recordOf = (id: NodeId) => modes[id] && valueOf(modes[id]);
  const fact = (id: NodeId, name: 'identity' | 'role' | 'inSync'): unknown => {
    const node = findNode(view, id);
    return node && valueOf<unknown>(node[name]);
  };
  const groupOf = (id: NodeId): string | undefined => cluster.nodes.find((n) => n.id === id)?.group;
  // The group's nodes that are not being changed provide the reference identity.
  const peerIdentities = (node: NodeId): unknown[] =>
    ids
      .filter((id) => !named.includes(id) && groupOf(id) === groupOf(node))
      .flatMap((id) => fact(id, 'identity') ?? []);
  const hasData = (id: NodeId): boolean => empty[id] !== undefined && valueOf(empty[id]) === false;
  const belongsToCluster = (id: NodeId): boolean =>
    peerIdentities(id).includes(fact(id, 'identity') ?? '') && fact(id, 'role') !== 'learner';
  // A node that joined without rollgate has no mode file, so it is recognized by its identity.
  const isAdded = (id: NodeId): boolean =>
    hasData(id) &&
    !isPartiallyJoined(recordOf(id)) &&
    (recordOf(id)?.mode === 'cluster' || belongsToCluster(id));
  // An admitted node lacks only its final restart. If the group has no primary, this node may have been the
  // last one, so its data must be kept. A fully completed rebuild does not count, so that the node can be
  // rebuilt again.
  const isRebuilt = (id: NodeId): boolean =>
    recordOf(id)?.checkpoint === 'admitted' &&
    (fact(id, 'inSync') === true ||
      view.groups.some((g) => g.id === groupOf(id) && g.primaries.length === 0));
  const rebuild = growth.rebuild.filter((id) => ids.includes(id) && !isRebuilt(id));
  const add = growth.add.filter((id) => ids.includes(id) && !isAdded(id));
  const joining = [...rebuild, ...add];
  return {
    rebuild,
    add,
    members: ids.filter((id) => !joining.includes(id)),
    begun: joining.filter((id) => isPartiallyJoined(recordOf(id))),
  };
}
