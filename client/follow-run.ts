import type { WorkflowExecutionDescription } from '@temporalio/client';
import type { ControlAction, ControlInput, ControlReply, RunState } from '../core/index.js';
import { failedWith } from '../core/run/status.js';
import { stateNow, waitForEnd } from './follow-workflow.js';
import { type ToldRunState, withFormerNames } from './former-names.js';
import { withLiveEvents } from './live-events.js';
import { controlRun, type RunHandle, type RunKey, type WaitOptions } from './run-handle.js';
import type { SessionSource } from './session.js';

/** A handle on the run whose first execution is `runId`. */
export function followRun(sessions: SessionSource, run: RunKey): RunHandle {
  const { cluster, workflowId, runId } = run;

  const status = (): Promise<RunState> => stateNow(sessions, run, endedInTemporal, withLiveEvents);

  const wait = (options?: WaitOptions): Promise<RunState> =>
    waitForEnd<RunState>(
      sessions,
      run,
      `The run continues in the background. To watch it, use: rollgate watch ${cluster}`,
      options,
    );

  const told = async (options?: WaitOptions): Promise<ToldRunState> => withFormerNames(await wait(options));

  const control = async (action: ControlAction, input: ControlInput = {}): Promise<ControlReply> =>
    controlRun(await sessions.open(), run, action, input);

  return {
    cluster,
    workflowId,
    runId,
    status: async () => withFormerNames(await status()),
    result: () => told(),
    wait: told,
    pause: (input) => control('pause', input),
    resume: (input) => control('resume', input),
    approve: (input) => control('approve', input),
    reject: (input) => control('reject', input),
    retry: (input) => control('retry', input),
    skip: (input) => control('skip', input),
    rollback: (input) => control('rollback', input),
    abort: (input) => control('abort', input),
    rejoin: (input) => control('rejoin', input),
    proceed: (input) => control('proceed', input),
    reschedule: (input) => control('reschedule', input),
  };
}

/** The last state of a run whose workflow did not end by itself: it says `running`, but nothing runs any more. */
function endedInTemporal(state: RunState, description: WorkflowExecutionDescription): RunState {
  const at = (description.closeTime ?? new Date()).toISOString();
  const before = failedWith(state);
  return {
    ...state,
    ...(state.pipeline && { pipeline: { ...state.pipeline, outcome: 'failed' } }),
    status: {
      kind: 'ended',
      outcome: 'failed',
      at,
      failure: {
        code: 'INTERNAL',
        message: `the Temporal workflow closed before the run finished (workflow status: ${description.status.name.toLowerCase().replaceAll('_', ' ')})${before ? `; earlier failure: ${before.message}` : ''}`,
        remedy:
          'The run did not undo its temporary changes. Check the cluster with "rollgate doctor -f FILE", then start the run again. The new run continues from the current cluster state.',
        step: state.step,
        at,
      },
    },
    leftUndone: [
      ...state.leftUndone,
      ...state.compensations.map((c) => ({
        what: c.id,
        command: `rollgate doctor -f FILE, then start the run on ${state.run.cluster} again`,
        error: 'the Temporal workflow closed before this change was undone',
      })),
    ],
  };
}
