import type { StageRunState } from '../../core/run/state.js';
import type { Procedure, Run } from './run.js';

/** A kind of run as a stage of a pipeline. */
export interface Stage<S extends StageRunState = StageRunState> {
  readonly procedure: Procedure<S>;
  begin(spec: S['spec']): S;
  run(run: Run<S>): Promise<void>;
  /** Undo a stage that has completed; absent: it cannot be undone. */
  undo?(run: Run<S>): Promise<void>;
}
