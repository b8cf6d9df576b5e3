import type { ClusterSpec } from '../../spec.js';
import type { SwitchoverSpec } from './spec.js';
import type { RunRecord } from '../../run/state.js';

export interface SwitchoverRunSpec {
  readonly cluster: ClusterSpec;
  readonly switchover: SwitchoverSpec;
}

export interface SwitchoverRunState extends RunRecord {
  readonly kind: 'Switchover';
  readonly spec: SwitchoverRunSpec;
}

declare module '../states.js' {
  interface RunStates {
    Switchover: SwitchoverRunState;
  }
}
