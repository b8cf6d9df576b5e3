import type { StageRunState } from '../../core/run/state.js';
import type { Procedure, Run } from './run.js';

/**
 * The interface that a kind of run implements to be a stage of a pipeline, which executes several runs in
 * sequence.
 */
export interface Stage<S extends StageRunState = StageRunState> {
  readonly procedure: Procedure<S>;
  initialState(spec: S['spec']): S;
  run(run: Run<S>): Promise<void>;
  /** Rolls back a completed stage. Omitted if the stage is irreversible. */
  undo?(run: Run<S>): Promise<void>;
}
