import type { StageRunState } from '../../core/run/state.js';
import type { Procedure, Run } from './run.js';

export interface Stage<S extends StageRunState = StageRunState> {
  readonly procedure: Procedure<S>;
  initialState(spec: S['spec']): S;
  /** Plans, executes and cleans up the stage. The outcome is left in `run.state`. */
  run(run: Run<S>): Promise<void>;
  /** Rolls back a completed stage. Omitted if the stage is irreversible. */
  undo?(run: Run<S>): Promise<void>;
}
