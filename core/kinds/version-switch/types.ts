import type { ClusterSpec } from '../../spec.js';
import type { VersionSwitchSpec } from './spec.js';
import type { RunRecord, CommonInput } from '../../run/state.js';

export interface SwitchRunSpec {
  readonly cluster: ClusterSpec;
  readonly versionSwitch: VersionSwitchSpec;
}

export interface SwitchRunState extends RunRecord {
  readonly kind: 'VersionSwitch';
  readonly spec: SwitchRunSpec;
}

export type SwitchInput = SwitchRunSpec & CommonInput<SwitchRunState>;

declare module '../states.js' {
  interface RunStates {
    VersionSwitch: SwitchRunState;
  }
}
