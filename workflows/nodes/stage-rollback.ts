import { patched } from '@temporalio/workflow';
import type { Ending } from '../../core/run/status.js';
import { applyInterrupt } from '../engine/attempt.js';
import { attemptPrepare } from '../engine/prepare.js';
import type { Run } from '../engine/run.js';
import { resumeParkedWait } from '../engine/safe-point.js';

/**
 * Prepares the nodes for the rollback of a completed pipeline stage, which has already released its locks and
 * stopped its test writes. After a failure, the step is repeated when an operator retries it, or once with
 * `onFailure: rollback`.
 * @returns The outcome if the run must end, or `undefined` if the rollback can start.
 */
export async function prepareStageRollback(run: Run): Promise<Ending | undefined> {
  for (;;) {
    if (run.state.parked) {
      await resumeParkedWait(run);
      if (run.interrupt !== undefined && !(await applyInterrupt(run))) return 'aborted';
    }
    const result = await attemptPrepare(run);
    if (result !== 'done') return result === 'abort' ? 'aborted' : 'failed';
    // `result` is also `done` after a handled failure, so only the step's record shows whether it succeeded.
    const isPrepared = run.state.steps.at(-1)?.result === 'done';
    if (isPrepared || !patched('stage-rollback-retries-prepare')) return undefined;
    if (!run.state.parked && run.interrupt !== undefined && !(await applyInterrupt(run))) return 'aborted';
  }
}
