import type { WorkflowExecutionDescription } from '@temporalio/client';
import type { ControlAction, ControlInput, ControlReply, RunState } from '../core/index.js';
import { controlActions, currentFailure, isOver } from '../core/index.js';
import { hasCode } from '../adapters/temporal/errors.js';
import { readCurrentState, waitForEnd } from './follow-workflow.js';
import { type PublicRunState, withFormerNames } from './former-names.js';
import { withLiveEvents } from './live-events.js';
import { type RunHandle, type RunKey, sendControl, type WaitOptions } from './run-handle.js';
import type { SessionSource } from './session.js';
import { storedStep } from '../adapters/spec/former-spellings.js';
import { withSignature } from './signing.js';
import { withLiveProgress } from './live-progress.js';
import { withLiveRetries } from './live-retries.js';

const withHeartbeats: typeof withLiveEvents = async (state, ...source) =>
  withLiveRetries(await withLiveProgress(await withLiveEvents(state, ...source), ...source), ...source);

/** `run.runId` identifies its first workflow execution. */
export function createRunHandle(sessions: SessionSource, run: RunKey, signingKey?: string): RunHandle {
  const commands = { status: `rollgate status ${run.cluster}`, list: 'rollgate list' };
  const remedy = `The run continues in the background. To watch it, use: rollgate watch ${run.cluster}`;
  const wait = async (options?: WaitOptions): Promise<PublicRunState> =>
    withFormerNames(await waitForEnd<RunState>(sessions, run, remedy, options));
  const status = async (): Promise<PublicRunState> =>
    withFormerNames(await readCurrentState(sessions, run, markTerminated, withHeartbeats));
  const control =
    (action: ControlAction) =>
    async (input: ControlInput = {}): Promise<ControlReply> => {
      // Some steps have a different ID inside the workflow. For example, `finalize` is stored as `accept`.
      const stored = input.step === undefined ? input : { ...input, step: storedStep(input.step) };
      // A payload that is already signed must arrive unchanged.
      const payload =
        input.signature === undefined
          ? await withSignature({ ...run, status }, action, stored, signingKey)
          : input;
      return sendControl(await sessions.open(), { ...run, noun: 'run', ...commands }, action, payload);
    };
  const controls = Object.fromEntries(controlActions.map((action) => [action, control(action)]));
  return {
    ...run,
    ...(controls as Record<ControlAction, ReturnType<typeof control>>),
    status,
    result: () => wait(),
    wait,
  };
}

/** Returns the run in progress on a cluster, if any. Errors such as `NO_WORKER` do not count as "no run". */
export async function activeRun(
  get: (cluster: string) => Promise<RunHandle>,
  cluster: string,
): Promise<{ readonly handle: RunHandle; readonly state: RunState } | undefined> {
  try {
    const handle = await get(cluster);
    const state = await handle.status();
    return isOver(state) ? undefined : { handle, state };
  } catch (error) {
    if (hasCode(error, 'RUN_NOT_FOUND')) return undefined;
    throw error;
  }
}

/**
 * After a workflow was closed externally, its last state still shows the run in progress. Its pending undo
 * actions were never executed, so they are added to `leftUndone`.
 */
function markTerminated(state: RunState, description: WorkflowExecutionDescription): RunState {
  const at = (description.closeTime ?? new Date()).toISOString();
  const earlierFailure = currentFailure(state);
  return {
    ...state,
    dataProgress: undefined,
    ...(state.pipeline && { pipeline: { ...state.pipeline, outcome: 'failed' } }),
    status: {
      kind: 'ended',
      outcome: 'failed',
      at,
      failure: {
        code: 'INTERNAL',
        message: `the Temporal workflow closed before the run finished (workflow status: ${description.status.name.toLowerCase().replaceAll('_', ' ')})${earlierFailure ? `; earlier failure: ${earlierFailure.message}` : ''}`,
        remedy:
          'The run did not undo its temporary changes, and may have left a node stopped. Check the cluster with "rollgate doctor -f FILE", then start the run again. The new run continues from the current cluster state.',
        step: state.step,
        at,
      },
    },
    leftUndone: [
      ...state.leftUndone,
      ...state.compensations.map((c) => ({
        what: c.id,
        command:
          state.borrowed.find(({ id }) => id === c.id)?.giveBack ??
          `rollgate doctor -f FILE, then start the run on ${state.run.cluster} again`,
        error: 'the Temporal workflow closed before this change was undone',
      })),
    ],
  };
}
