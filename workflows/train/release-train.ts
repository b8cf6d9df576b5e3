import { ActivityFailure, ApplicationFailure } from '@temporalio/common';
import {
  ActivityCancellationType,
  allHandlersFinished,
  CancellationScope,
  condition,
  isCancellation,
  makeContinueAsNewFunc,
  proxyActivities,
  upsertMemo,
  workflowInfo,
} from '@temporalio/workflow';
import type { TrainActivities } from '../../core/ports/train.js';
import type { ActionOutcome, Train, TrainAction, TrainDecision } from '../../core/train/state.js';
import type { TrainInput, TrainState } from '../../core/train/state.js';
import { newTrain, packFor, applyDecision, recordOutcome } from '../../core/train/state.js';
import { summarizeTrain } from '../../core/train/view.js';
import { now } from '../engine/failure.js';
import { installTrainControls, type LoopState, withoutPacks, publishTrain } from './controls.js';
import { idleHeartbeatTimeoutMs } from '../../core/run/idle.js';

/*
 * A train runs for weeks and across rollgate releases, so its decisions are made in an activity instead of in
 * this workflow. Any change to this loop, its constants or the behavior of `core/train/controls.ts` requires
 * `patched`.
 */

const { watchTrain } = proxyActivities<TrainActivities>({
  // The activity is read-only, so cancellation does not wait for it.
  cancellationType: ActivityCancellationType.TRY_CANCEL,
  startToCloseTimeout: '2d',
  retry: { initialInterval: 200, maximumInterval: 10_000 },
});

const { actForTrain } = proxyActivities<TrainActivities>({
  startToCloseTimeout: '15m',
  heartbeatTimeout: '5s',
  retry: { initialInterval: 1000, maximumAttempts: 4 },
});

/** Beyond these limits, the workflow continues as new as soon as no action is in flight. */
const softLimit = { iterations: 40, ms: 86_400_000 };
/**
 * Beyond these limits, the workflow continues as new unconditionally. Each iteration writes the whole state
 * to the history, which Temporal limits to 50 MiB and 51,200 events.
 */
const hardLimit = { iterations: 80, bytes: 8 * 2 ** 20, events: 8192 };
/** Actions that finish within this time are processed by a single decision. */
const batchMs = 1000;
const drainMs = 5000;
/** The delay after a non-retryable failure of `watchTrain`. */
const retryMs = 60_000;

/**
 * Each iteration waits for `watchTrain` to return a decision, stores it, and starts its actions. An action
 * stays in `state.underway` until its result moves to `state.outcomes` for the next decision.
 */
export async function releaseTrain({ state: carried, ...documents }: TrainInput): Promise<Train> {
  const state: TrainState = carried
    ? { ...carried, ...documents }
    : newTrain(documents, workflowInfo().firstExecutionRunId, now());
  const loop: LoopState = { isContinuingAsNew: false };
  const startAction = (action: TrainAction): void =>
    void executeAction(state, action).then((outcome) => {
      recordOutcome(state, action, outcome);
      loop.watching?.cancel();
    });
  const isIdle = (): boolean => state.underway.length === 0 && allHandlersFinished();
  installTrainControls(state, loop);
  publishTrain(state);
  // Restart the actions that were in flight at continue-as-new.
  state.underway.forEach(startAction);
  const startedAt = Date.now();
  for (let iterations = 0; !state.progress.isOver; iterations++) {
    // The revisions differ if an operator request is waiting for a decision, which ends the batching early.
    await condition(() => isIdle() || state.progress.revision !== state.wanted.revision, batchMs);
    const { continueAsNewSuggested, historySize, historyLength } = workflowInfo();
    const isDue =
      iterations >= softLimit.iterations || Date.now() - startedAt >= softLimit.ms || continueAsNewSuggested;
    const isOverdue =
      iterations >= hardLimit.iterations ||
      historySize >= hardLimit.bytes ||
      historyLength >= hardLimit.events;
    // Keep making decisions while actions are in flight, so that a hanging plan cannot delay a halt.
    if (iterations > 0 && (isOverdue || (isDue && isIdle()))) await continueTrainAsNew(state, loop);
    const decision = await nextDecision(state, loop);
    if (!decision) continue;
    applyDecision(state, decision);
    const { memo = {} } = decision;
    if (Object.keys(memo).some((key) => workflowInfo().memo?.[key] !== memo[key])) upsertMemo(memo);
    publishTrain(state);
    decision.actions.forEach(startAction);
  }
  await condition(allHandlersFinished);
  const { status, events } = state.progress;
  if (status === 'completed') return withoutPacks(state);
  // Fail the workflow, so that Temporal's workflow list shows that the train did not complete.
  const message = events.at(-1)?.text ?? `the train ended with status ${status}`;
  throw ApplicationFailure.create({
    type: status,
    message,
    nonRetryable: true,
    details: [withoutPacks(state)],
  });
}

/** Returns whether the train has nothing to process, and none of its runs is executing a step. */
const isOnlyWaiting = ({ progress, wanted, underway, outcomes }: TrainState): boolean =>
  underway.length + outcomes.length === 0 &&
  (progress.isSurveyed === true || progress.waits.length > 0) &&
  progress.revision === wanted.revision &&
  Object.values(progress.clusters).every(({ status, waits }) => status !== 'running' || waits !== undefined);

/**
 * Waits for a decision. Returns `undefined` if the activity failed, or if a request or action outcome
 * superseded it.
 */
async function nextDecision(state: TrainState, loop: LoopState): Promise<TrainDecision | undefined> {
  const [revision, outcomes] = [state.wanted.revision, state.outcomes.length];
  const isCurrent = (): boolean => state.wanted.revision === revision && state.outcomes.length === outcomes;
  const input = { runId: state.id, train: { ...withoutPacks(state), requests: undefined } };
  // Temporal Cloud bills each heartbeat, so a train that only waits accepts slower detection of a crash.
  const heartbeatTimeout = isOnlyWaiting(state) ? idleHeartbeatTimeoutMs : '5s';
  loop.watching = new CancellationScope();
  try {
    const decision = await loop.watching.run(() =>
      watchTrain.executeWithOptions({ summary: summarizeTrain(state), heartbeatTimeout }, [input]),
    );
    return isCurrent() ? decision : undefined;
  } catch (error) {
    if (isCancellation(error)) return undefined;
    if (!(error instanceof ActivityFailure)) throw error;
    // Keep retrying instead of losing weeks of progress. Updated documents or a new release may fix the
    // error.
    publishTrain(
      state,
      `Could not determine the train's next action (retrying every minute): ${failureMessage(error)}`,
    );
    await condition(() => !isCurrent(), retryMs);
    return undefined;
  } finally {
    loop.watching = undefined;
  }
}

/** Actions that are still in flight are repeated, which is safe because they are idempotent. */
async function continueTrainAsNew(state: TrainState, loop: LoopState): Promise<never> {
  // Do not wait for plans, which are read-only and can take minutes.
  await condition(() => state.underway.every(({ kind }) => kind === 'plan'), drainMs);
  loop.isContinuingAsNew = true;
  await condition(allHandlersFinished);
  const { spec, fleet, packs, ...rest } = state;
  // Pass the current memo, because the default is the memo with which this execution started.
  const continueAsNew = makeContinueAsNewFunc<typeof releaseTrain>({ memo: workflowInfo().memo });
  return continueAsNew({ spec, fleet, packs, state: rest });
}

async function executeAction(state: TrainState, action: TrainAction): Promise<ActionOutcome> {
  const input = { runId: state.id, action, spec: state.spec, pack: packFor(state, action) };
  try {
    return await actForTrain.executeWithOptions({ summary: action.title }, [input]);
  } catch (error) {
    if (!(error instanceof ActivityFailure)) throw error;
    return { kind: 'unknown', why: failureMessage(error) };
  }
}

const failureMessage = (error: ActivityFailure): string => error.cause?.message ?? error.message;
