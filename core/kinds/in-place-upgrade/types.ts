import type { ClusterSpec } from '../../spec.js';
import type { InPlaceUpgradeSpec } from './spec.js';
import type { InPlaceState } from './state.js';
import type { RunRecord, CommonInput } from '../../run/state.js';

export interface InPlaceRunSpec {
  /** The cluster before the upgrade. */
  readonly cluster: ClusterSpec;
  /** The parsed MajorUpgrade document. */
  readonly inPlace: InPlaceUpgradeSpec;
}

export interface InPlaceRunState extends RunRecord {
  readonly kind: 'InPlaceUpgrade';
  readonly spec: InPlaceRunSpec;
  readonly inPlace: InPlaceState;
}

export type InPlaceInput = InPlaceRunSpec & CommonInput<InPlaceRunState>;

declare module '../states.js' {
  interface RunStates {
    InPlaceUpgrade: InPlaceRunState;
  }
}
