import type { ClusterSpec } from '../../spec.js';
import type { NodeDrainSpec } from './spec.js';
import type { RunRecord, CommonInput } from '../../run/state.js';

export interface DrainRunSpec {
  readonly cluster: ClusterSpec;
  readonly drain: NodeDrainSpec;
}

export interface DrainRunState extends RunRecord {
  readonly kind: 'NodeDrain';
  readonly spec: DrainRunSpec;
}

export type DrainInput = DrainRunSpec & CommonInput<DrainRunState>;

declare module '../states.js' {
  interface RunStates {
    NodeDrain: DrainRunState;
  }
}
