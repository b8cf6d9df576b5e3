import type { ChangingNode, StorageView } from '../../ports/storage.js';
import type { StorageRunSpec } from './types.js';
import type { NodeId, Observed } from '../../view.js';

/**
 * The state of a node's inactive storage, as recorded in the run's temporary changes (`RunState.borrowed`).
 * It is either `kept` up to date, or `half removed` by an interrupted deletion.
 */
export type OtherStorage = 'kept' | 'half removed';

export type StorageViews = Readonly<Record<NodeId, Observed<StorageView>>>;

export const changingNode = ({ storageChange: { to } }: StorageRunSpec, node: NodeId): ChangingNode => ({
  node,
  to: { ...to, ...(to.directory !== undefined && { directory: to.directory.replaceAll('{node}', node) }) },
});

export const changingNodes = (spec: StorageRunSpec): ChangingNode[] =>
  spec.cluster.nodes
    .filter(({ id }) => spec.storageChange.nodes?.includes(id) ?? true)
    .map(({ id }) => changingNode(spec, id));
