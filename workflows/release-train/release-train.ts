import { ActivityFailure, ApplicationFailure } from '@temporalio/common';
import {
  ActivityCancellationType,
  allHandlersFinished,
  CancellationScope,
  condition,
  continueAsNew,
  isCancellation,
  proxyActivities,
  upsertMemo,
  workflowInfo,
} from '@temporalio/workflow';
import type { TrainActivities } from '../../core/ports/train.js';
import type { ActionOutcome, Train, TrainAction, TrainInput, TrainState } from '../../core/train/state.js';
import { newTrain, takeDecision, takeOutcome } from '../../core/train/state.js';
import { now } from '../engine/failure.js';
import { installTrainControls, shown, showTrain } from './controls.js';

/*
 * Histories of trains live for weeks, across releases of rollgate: nothing is decided here. What changes this loop needs `patched`.
 */

const { watchTrain } = proxyActivities<TrainActivities>({
  // It changes nothing, so nobody waits for its end.
  cancellationType: ActivityCancellationType.TRY_CANCEL,
  startToCloseTimeout: '2d',
  heartbeatTimeout: '5s',
  retry: { initialInterval: 200, maximumInterval: 10_000 },
});

const { actForTrain } = proxyActivities<TrainActivities>({
  startToCloseTimeout: '15m',
  heartbeatTimeout: '5s',
  retry: { initialInterval: 1000, maximumAttempts: 4 },
});

const turnsOfHistory = 40;
const historyMs = 86_400_000;
/** Actions of one decision that end within this time are news together, ms. */
const togetherMs = 1000;

/** A release train: watch until there is news, note what is to be done, do it. Its runs are ordinary ones, and outlive it. */
export async function releaseTrain({ state: carried, ...documents }: TrainInput): Promise<Train> {
  const state: TrainState = carried
    ? { ...carried, ...documents }
    : newTrain(documents, workflowInfo().firstExecutionRunId, now());
  let watching: CancellationScope | undefined;
  const wake = (): void => watching?.cancel();
  installTrainControls(state, wake);
  showTrain(state);
  const began = Date.now();
  for (let turns = 0; !state.progress.isOver; turns++) {
    const isDue =
      turns >= turnsOfHistory || Date.now() - began >= historyMs || workflowInfo().continueAsNewSuggested;
    // A halt must not wait for a plan that hangs: so the train watches on until no action is underway.
    if (isDue && state.underway.length === 0 && allHandlersFinished()) {
      const { spec, fleet, packs, ...rest } = state;
      await continueAsNew<typeof releaseTrain>({ spec, fleet, packs, state: rest });
    }
    const [revision, outcomes] = [state.wanted.revision, state.outcomes.length];
    watching = new CancellationScope();
    const train = { ...shown(state), requests: undefined };
    const decision = await watching
      .run(() =>
        watchTrain.executeWithOptions({ summary: 'look at runs, clock and metrics' }, [
          { runId: state.id, train },
        ]),
      )
      .catch((error: unknown) => {
        if (!isCancellation(error)) throw error;
      });
    watching = undefined;
    // What came meanwhile is not in it.
    if (!decision || state.wanted.revision !== revision || state.outcomes.length !== outcomes) continue;
    const listed = JSON.stringify(memoOf(state));
    takeDecision(state, decision);
    if (JSON.stringify(memoOf(state)) !== listed) upsertMemo(memoOf(state));
    showTrain(state);
    for (const action of decision.actions) {
      void outcomeOf(state, action).then((outcome) => {
        takeOutcome(state, action, outcome);
        wake();
      });
    }
    await condition(() => state.underway.length === 0 || state.wanted.revision !== revision, togetherMs);
    await condition(() => allHandlersFinished() || state.wanted.revision !== revision, togetherMs);
  }
  await condition(allHandlersFinished);
  const { status, events } = state.progress;
  if (status === 'completed') return shown(state);
  // As a run does it: Temporal's own lists tell it then.
  const message = `the train is ${events.at(-1)?.text ?? status}`;
  throw ApplicationFailure.create({ type: status, message, nonRetryable: true, details: [shown(state)] });
}

/** What lists and metrics know of a train without asking it. */
const memoOf = ({ progress: { status, waits } }: Train) => ({
  status,
  needsPerson: waits.some(({ kind }) => kind === 'approval' || kind === 'person'),
});

async function outcomeOf(
  { id, spec, fleet, packs }: TrainState,
  action: TrainAction,
): Promise<ActionOutcome> {
  const cluster = 'cluster' in action ? fleet.clusters.find((c) => c.name === action.cluster) : undefined;
  const input = { runId: id, action, spec, pack: cluster && packs[cluster.pack] };
  try {
    return await actForTrain.executeWithOptions({ summary: action.title }, [input]);
  } catch (error) {
    if (!(error instanceof ActivityFailure)) throw error;
    return { kind: 'unknown', why: error.cause?.message ?? error.message };
  }
}
