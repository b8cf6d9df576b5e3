import type { ClusterSpec } from '../../spec.js';
import type { RollingUpgradeSpec } from './spec.js';
import type { RunRecord, CommonInput } from '../../run/state.js';

export interface UpgradeRunSpec {
  readonly cluster: ClusterSpec;
  readonly upgrade: RollingUpgradeSpec;
}

export interface UpgradeRunState extends RunRecord {
  readonly kind: 'RollingUpgrade';
  readonly spec: UpgradeRunSpec;
}

export type RunInput = UpgradeRunSpec & CommonInput<UpgradeRunState>;

declare module '../states.js' {
  interface RunStates {
    RollingUpgrade: UpgradeRunState;
  }
}
