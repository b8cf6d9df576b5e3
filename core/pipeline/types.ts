import type { PipelineSpec } from './spec.js';
import type { RunStates } from '../kinds/states.js';
import type { KindWith } from '../kinds/registry.js';
import type { CommonInput } from '../run/state.js';

export type StageRunState = RunStates[KindWith<'stage'>];

/** Each stage is a run with its own plan and write verification. */
export type StageSpec = StageRunState['spec'];

export interface PipelineInput extends CommonInput<StageRunState> {
  readonly pipeline: PipelineSpec;
  /** The resolved documents of the stages, in order. */
  readonly stages: readonly StageSpec[];
}
