import { ApplicationFailure } from '@temporalio/common';
import {
  CancellationScope,
  condition,
  defineQuery,
  defineSignal,
  defineUpdate,
  setCurrentDetails,
  setHandler,
} from '@temporalio/workflow';
import { type ControlReply, statusQuery } from '../../core/run/control.js';
import type { TrainControl, TrainControlInput } from '../../core/train/controls.js';
import { objectionToTrain, recordRequest, takeControl, trainControls } from '../../core/train/controls.js';
import type { Train, TrainState } from '../../core/train/state.js';
import { viewOfTrain } from '../../core/train/view.js';
import { now } from '../engine/failure.js';
import { markdownOf } from '../engine/publish.js';

/** How long the reply to a request waits for the decision that follows it, ms. */
const replyMs = 5000;

export function shown(state: TrainState): Train {
  const train: Train & { packs?: unknown } = { ...state };
  delete train.packs;
  return train;
}

export function showTrain(state: TrainState): void {
  setCurrentDetails(viewOfTrain(state).map(markdownOf).join('\n\n'));
}

/** As those of a run: each control is an update, which can be refused, and a signal for the Temporal UI. */
export function installTrainControls(state: TrainState, wake: () => void): void {
  const take = (action: TrainControl, input: TrainControlInput): string => {
    const effect = takeControl(state, action, input, now());
    recordRequest(state, action, input, now(), true, effect);
    wake();
    return effect;
  };
  const bySignal = (action: TrainControl, given: unknown): void => {
    const input = textsIn(given);
    // It is sent in the Temporal UI, beside the hash that waits: it can only mean that one.
    const whole = action === 'approve' ? { planHash: state.progress.approval?.hash, ...input } : input;
    const objection = objectionToTrain(state, action, whole);
    if (objection === undefined) take(action, whole);
    else recordRequest(state, action, whole, now(), false, objection);
    showTrain(state);
  };
  CancellationScope.current().cancelRequested.catch(() =>
    bySignal('abort', { by: 'a cancellation in Temporal' }),
  );
  setHandler(defineQuery<Train>(statusQuery), () => shown(state));
  for (const action of trainControls) {
    const checked = (given?: TrainControlInput): TrainControlInput => ({
      ...textsIn(given),
      documents: given?.documents,
    });
    setHandler(
      defineUpdate<ControlReply, [TrainControlInput?]>(action),
      async (given?: TrainControlInput) => {
        const effect = take(action, checked(given));
        const { revision } = state.wanted;
        // Whoever asks for the status next sees what came of it; and after a pause no start is on its way any more.
        const isTaken = (): boolean =>
          state.progress.revision >= revision &&
          (action !== 'pause' || state.underway.every((a) => a.kind !== 'start'));
        await CancellationScope.nonCancellable(() => condition(isTaken, replyMs));
        return { accepted: true, effect };
      },
      {
        validator(given?: TrainControlInput) {
          const objection = objectionToTrain(state, action, checked(given));
          if (objection !== undefined) throw ApplicationFailure.nonRetryable(objection, 'CONTROL_REFUSED');
        },
      },
    );
    setHandler(defineSignal<[unknown?]>(action), (given?: unknown) => bySignal(action, given));
  }
}

/** What somebody has typed into the Temporal UI may be anything, and an error here would hold the workflow for ever. */
function textsIn(given: unknown): TrainControlInput {
  const entries = typeof given === 'object' && given !== null ? Object.entries(given) : [];
  const keys = ['by', 'reason', 'cluster', 'wave', 'planHash'];
  return Object.fromEntries(
    entries.filter(([key, value]) => keys.includes(key) && typeof value === 'string'),
  );
}
