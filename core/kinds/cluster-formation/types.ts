import type { ClusterFormationSpec, FormationStage } from './spec.js';
import type { ClusterSpec } from '../../spec.js';
import type { FormationState } from './state.js';
import type { RunState, RunRecord, CommonInput } from '../../run/state.js';

/** `stages` selects the parts of the formation that this run performs. */
export interface FormationRunSpec {
  readonly cluster: ClusterSpec;
  readonly formation: ClusterFormationSpec;
  readonly stages: readonly FormationStage[];
}

export interface FormationRunState extends RunRecord {
  readonly kind: 'ClusterFormation';
  readonly spec: FormationRunSpec;
  readonly formation: FormationState;
}

export const formationIn = (state: RunState): FormationState | undefined =>
  'formation' in state ? state.formation : undefined;

export interface FormationInput extends FormationRunSpec, CommonInput<FormationRunState> {
  /** Whether to revert an unfinished formation to a standalone node instead of resuming it. */
  readonly rollback?: boolean;
}

declare module '../states.js' {
  interface RunStates {
    ClusterFormation: FormationRunState;
  }
}
