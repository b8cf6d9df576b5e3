import type { StageRunState } from '../../core/run/state.js';
import type { Procedure, Run } from './run.js';

/**
 * The interface that a kind of run implements to be a stage of a pipeline, which executes several runs in
 * sequence.
 *
 * A run is the workflow of one operation on a cluster, such as an upgrade. `S` is its stored state, and `Run`
 * is the in-memory context around that state.
 */
export interface Stage<S extends StageRunState = StageRunState> {
  /** The hooks through which the operation customizes the shared control loop, such as how to roll back. */
  readonly procedure: Procedure<S>;
  initialState(spec: S['spec']): S;
  /** Plans, executes and cleans up the stage. The outcome is left in `run.state`. */
  run(run: Run<S>): Promise<void>;
  /** Rolls back a completed stage. Omitted if the stage is irreversible. */
  undo?(run: Run<S>): Promise<void>;
}
