import type { ChangingNode, StorageView } from '../../ports/storage.js';
import type { InputOfEvery } from '../../run/input.js';
import type { RunRecord } from '../../run/state.js';
import type { ClusterSpec, StorageChangeSpec } from '../../spec.js';
import type { NodeId, Observed } from '../../view.js';

export interface StorageRunSpec {
  readonly cluster: ClusterSpec;
  readonly storageChange: StorageChangeSpec;
}

/** A change of storage: one node after the other gets another one, while the cluster runs. */
export interface StorageRunState extends RunRecord {
  readonly kind: 'StorageChange';
  readonly spec: StorageRunSpec;
  /** What nodes have said to their peers before their change. */
  readonly wires: Record<NodeId, string>;
  /** Nodes that this run has seen serve from the new storage and feed the old one. */
  readonly changed: NodeId[];
  /** From then on old storage is removed, ISO 8601. */
  acceptedAt?: string;
}

/** What the ledger says of the second storage of a node. */
export type OtherStorage = 'kept' | 'half removed';

export type StorageInput = StorageRunSpec & InputOfEvery<StorageRunState>;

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
