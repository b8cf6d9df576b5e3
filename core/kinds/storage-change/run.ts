import type { ChangingNode, StorageView } from '../../ports/storage.js';
import type { StorageRunSpec } from '../../run/specs.js';
import type { NodeId, Observed } from '../../view.js';

/** What the ledger says of the second storage of a node. */
export type OtherStorage = 'kept' | 'half removed';

/** Of the nodes that are to change. */
export type StorageViews = Readonly<Record<NodeId, Observed<StorageView>>>;

export const changingNode = ({ storageChange: { to } }: StorageRunSpec, node: NodeId): ChangingNode => ({
  node,
  to: { ...to, ...(to.directory !== undefined && { directory: to.directory.replaceAll('{node}', node) }) },
});

export const changingNodes = (spec: StorageRunSpec): ChangingNode[] =>
  spec.cluster.nodes
    .filter(({ id }) => spec.storageChange.nodes?.includes(id) ?? true)
    .map(({ id }) => changingNode(spec, id));
