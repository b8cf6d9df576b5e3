import type { ChangingNode, StorageView } from '../../ports/storage.js';
import type { StorageRunSpec } from '../../run/specs.js';
import type { NodeId, Observed } from '../../view.js';

/*
 * Types and helpers that the planner, workflow and activities of a storage change share. A storage change
 * moves each node's data to new storage, such as another directory, and retains the old storage for a
 * rollback.
 */

/**
 * The state of a node's inactive storage, as recorded in the run's temporary changes (`RunState.borrowed`).
 * It is either `kept` up to date, or `half removed` by an interrupted deletion.
 */
export type OtherStorage = 'kept' | 'half removed';

/** The observed storage of each node that the run changes. */
export type StorageViews = Readonly<Record<NodeId, Observed<StorageView>>>;

/** Returns a node with its target storage, expanding `{node}` in the directory. */
export const changingNode = ({ storageChange: { to } }: StorageRunSpec, node: NodeId): ChangingNode => ({
  node,
  to: { ...to, ...(to.directory !== undefined && { directory: to.directory.replaceAll('{node}', node) }) },
});

/** Returns the nodes that the spec selects, which by default are all nodes. */
export const changingNodes = (spec: StorageRunSpec): ChangingNode[] =>
  spec.cluster.nodes
    .filter(({ id }) => spec.storageChange.nodes?.includes(id) ?? true)
    .map(({ id }) => changingNode(spec, id));
