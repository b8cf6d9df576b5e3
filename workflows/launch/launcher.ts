import { defineSearchAttributeKey, WorkflowExecutionAlreadyStartedError } from '@temporalio/common';
import {
  ActivityFailure,
  allHandlersFinished,
  ApplicationFailure,
  CancellationScope,
  ChildWorkflowFailure,
  type ChildWorkflowHandle,
  condition,
  defineQuery,
  defineSignal,
  defineUpdate,
  log,
  proxyActivities,
  setCurrentDetails,
  setHandler,
  startChild,
  upsertMemo,
  workflowInfo,
} from '@temporalio/workflow';
import {
  type LaunchActivities,
  type LaunchMemo,
  nameInWorkflowId,
  nestedWorkflowId,
  type Operation,
  type Progress,
  progressSignal,
  type WorkflowKey,
  type WorkflowStart,
} from '../../core/api/launch.js';
import { isParsedInput } from '../../core/api/parsed-input.js';
import { isRecord } from '../../core/api/shapes.js';
import { summarize, summaryQuery } from '../../core/api/summary.js';
import { type ErrorCode, messageOf } from '../../core/errors.js';
import { controlActions, type ControlReply, statusQuery } from '../../core/run/control.js';
import type { RunState } from '../../core/run/state.js';
import { trainControls } from '../../core/train/controls.js';
import type { Train } from '../../core/train/state.js';
import { renderRunMarkdown } from '../engine/publish.js';

/*
 * A launcher starts the actual run (or release train) as its child, for two reasons:
 *
 * - The caller chooses the launcher's ID. The run's ID is derived from the cluster name, so Temporal allows
 *   only one run per cluster, and commands can find it.
 * - The caller may terminate the launcher at any time, for example through its parent close policy. Temporal
 *   then only cancels the run, which completes its current step, cleans up and ends as aborted.
 *
 * The launcher forwards controls to the run, and passes on its progress and its result.
 */

type FinalState = RunState | Train;
type Child = ChildWorkflowHandle<(input: object) => Promise<FinalState>>;

interface Launcher {
  child?: Child;
  progress?: Partial<Progress>;
  hasEnded: boolean;
}

const activities = proxyActivities<LaunchActivities>({
  startToCloseTimeout: '30s',
  retry: { initialInterval: 200, maximumInterval: 3000, maximumAttempts: 8 },
});

/** Fails the caller with the activity's coded error instead of Temporal's generic wrapper. */
function throwCause(error: unknown): never {
  throw error instanceof ActivityFailure && error.cause ? error.cause : error;
}

/** The Temporal UI and most SDKs show only the message, so it includes the remedy. */
export const codedFailure = (code: ErrorCode, message: string, remedy: string): ApplicationFailure =>
  ApplicationFailure.nonRetryable(`${message}\n${remedy}`, code, { remedy });

export const resolveRequest = (operation: Operation, request: unknown): Promise<WorkflowStart> =>
  activities.resolveRequest
    .executeWithOptions({ summary: 'Validate the input' }, [{ operation, request }])
    .catch(throwCause);

/** Returns the summary of the run, or its whole state if the input is in the parsed form of earlier releases. */
export async function launch(operation: Operation, request: unknown): Promise<unknown> {
  const content = isParsedInput(operation, request) ? 'state' : 'summary';
  const controls = operation === 'ReleaseTrain' ? trainControls : controlActions;
  const launcher: Launcher = { hasEnded: false };
  upsertMemo({ launcher: {} } satisfies LaunchMemo);
  setHandler(defineQuery<unknown>(summaryQuery), () => launcher.progress?.summary ?? null);
  if (content === 'state')
    setHandler(defineQuery<unknown>(statusQuery), () => launcher.progress?.state ?? null);
  forwardUpdates(launcher, controls);
  try {
    const child = await startRun(await resolveRequest(operation, request), operation, content);
    launcher.child = child;
    upsertMemo({ launcher: { run: keyOf(child) } } satisfies LaunchMemo);
    setHandler(defineSignal<[Partial<Progress>?]>(progressSignal), (progress) =>
      showProgress(launcher, progress),
    );
    forwardSignals(child, controls);

    const { state, failure } = await awaitFinalState(child);
    const summary = summarize(state, child.workflowId);
    const details =
      'run' in state ? renderRunMarkdown(state) : `The release train ended as ${summary.outcome}.`;
    showProgress(launcher, { summary, details, state: 'run' in state ? state : undefined });
    const result = content === 'state' ? state : summary;
    if (failure) throw ApplicationFailure.nonRetryable(failure.message, failure.type, result);
    return result;
  } finally {
    launcher.hasEnded = true;
    await condition(allHandlersFinished);
  }
}

const keyOf = (child: Child): WorkflowKey => ({
  workflowId: child.workflowId,
  runId: child.firstExecutionRunId,
});

async function startRun(
  start: WorkflowStart,
  operation: Operation,
  reportsToLauncher: LaunchMemo['reportsToLauncher'],
): Promise<Child> {
  const { workflowId } = start;
  try {
    return await startChild(start.type, {
      workflowId: workflowId === workflowInfo().workflowId ? nestedWorkflowId(workflowId) : workflowId,
      args: [start.input],
      parentClosePolicy: 'REQUEST_CANCEL',
      workflowIdReusePolicy: 'ALLOW_DUPLICATE',
      staticSummary: start.staticSummary,
      memo: { ...start.memo, reportsToLauncher },
      typedSearchAttributes: Object.entries(start.attributes).map(([name, value]) => ({
        key: defineSearchAttributeKey(name, 'KEYWORD'),
        value,
      })),
    });
  } catch (error) {
    if (!(error instanceof WorkflowExecutionAlreadyStartedError)) throw error;
    const name = nameInWorkflowId(workflowId);
    const [problem, command] =
      operation === 'ReleaseTrain'
        ? [`release train ${name} is already in progress`, 'rollgate train']
        : [`cluster ${name} already has a run in progress`, 'rollgate'];
    throw codedFailure(
      'RUN_ALREADY_RUNNING',
      `${problem} (${workflowId})`,
      `Wait for it to finish with "${command} watch ${name}", or stop it with "${command} abort ${name}".`,
    );
  }
}

/** A run that does not complete fails its workflow, and puts its final state in the details of the failure. */
async function awaitFinalState(child: Child): Promise<{ state: FinalState; failure?: ApplicationFailure }> {
  try {
    return { state: await child.result() };
  } catch (error) {
    if (!(error instanceof ChildWorkflowFailure)) throw error;
    const { cause } = error;
    if (!(cause instanceof ApplicationFailure))
      throw codedFailure(
        'INTERNAL',
        `workflow ${child.workflowId} closed without a result: ${messageOf(cause)}`,
        'Temporary changes were not undone. Check the cluster with "rollgate doctor -f FILE", then start the run again.',
      );
    const detail = cause.details?.[0];
    if (!isRecord(detail) || !('schemaVersion' in detail)) throw cause;
    return { state: detail as unknown as FinalState, failure: cause };
  }
}

function showProgress(launcher: Launcher, progress: Launcher['progress']): void {
  launcher.progress = progress;
  const note = `This page is updated after each step. The child workflow \`${launcher.child?.workflowId ?? ''}\` shows the live status and all activities. You can send signals to either workflow.`;
  setCurrentDetails(`${progress?.details ?? ''}\n\n${note}`);
}

/** Forwards signals in order, including those that Temporal buffered before the run started. */
function forwardSignals(child: Child, controls: readonly string[]): void {
  let previous = Promise.resolve();
  const forward = (action: string, payload: unknown): Promise<void> =>
    (previous = previous
      .then(() => CancellationScope.nonCancellable(() => child.signal<[unknown]>(action, payload)))
      .catch((error: unknown) =>
        log.warn('could not forward a signal', { action, reason: messageOf(error) }),
      ));
  for (const action of controls)
    setHandler(defineSignal<[unknown?]>(action), (payload) => forward(action, payload));
  CancellationScope.current().cancelRequested.catch(() =>
    forward('abort', { by: 'a Temporal cancellation request' }),
  );
}

function forwardUpdates(launcher: Launcher, controls: readonly string[]): void {
  const forward = async (action: string, payload: unknown): Promise<ControlReply> => {
    await condition(() => launcher.child !== undefined || launcher.hasEnded);
    if (!launcher.child)
      throw codedFailure('CONTROL_REFUSED', 'no run was started', 'Check the failure of this workflow.');
    return activities.forwardUpdate
      .executeWithOptions({ summary: `Forward "${action}"` }, [
        { to: keyOf(launcher.child), action, payload },
      ])
      .catch(throwCause);
  };
  for (const action of controls)
    setHandler(defineUpdate<ControlReply, [unknown?]>(action), (payload) =>
      CancellationScope.nonCancellable(() => forward(action, payload)),
    );
}
