import type { InputOfEvery } from '../../run/input.js';
import type { RunRecord } from '../../run/state.js';
import type { ClusterGrowthSpec, ClusterSpec } from '../../spec.js';
import type { NodeId } from '../../view.js';

export interface GrowthRunSpec {
  readonly cluster: ClusterSpec;
  readonly growth: ClusterGrowthSpec;
}

/** A growth: nodes join a running cluster, or are made anew there. */
export interface GrowthRunState extends RunRecord {
  readonly kind: 'ClusterGrowth';
  readonly spec: GrowthRunSpec;
  /** The nodes that count in the cluster. Gates ask about these. */
  members: NodeId[];
  /** The nodes that have still to join, in order; on the way back, those that have still to leave. */
  open: NodeId[];
  /** The nodes that an earlier run has left half joined, but for those that this one has taken out. */
  inherited?: readonly NodeId[];
}

export type GrowthInput = GrowthRunSpec & InputOfEvery<GrowthRunState>;
