import type { ClusterSpec } from '../../spec.js';
import type { StorageChangeSpec } from './spec.js';
import type { NodeId } from '../../view.js';
import type { RunRecord, CommonInput } from '../../run/state.js';

export interface StorageRunSpec {
  readonly cluster: ClusterSpec;
  readonly storageChange: StorageChangeSpec;
}

export interface StorageRunState extends RunRecord {
  readonly kind: 'StorageChange';
  readonly spec: StorageRunSpec;
  /**
   * The identity and protocol settings that each node presented to its peers before its change. If they
   * differ afterward, the step fails with `WIRE_CHANGED`.
   */
  readonly wires: Record<NodeId, string>;
  /** The nodes that are known to use the new storage and keep the old storage up to date. */
  readonly changed: NodeId[];
  /** The time at which finalization started to delete the old storage. */
  acceptedAt?: string;
}

export type StorageInput = StorageRunSpec & CommonInput<StorageRunState>;

declare module '../states.js' {
  interface RunStates {
    StorageChange: StorageRunState;
  }
}
