import { ApplicationFailure } from '@temporalio/common';
import {
  CancellationScope,
  condition,
  defineQuery,
  defineSignal,
  defineUpdate,
  patched,
  setCurrentDetails,
  setHandler,
  workflowInfo,
} from '@temporalio/workflow';
import { type ControlReply, statusQuery } from '../../core/run/control.js';
import { whyAmbiguous } from '../../core/run/unknown-keys.js';
import type { TrainControl, TrainControlInput } from '../../core/train/controls.js';
import {
  whyTrainRejects,
  recordRequest,
  applyTrainControl,
  trainControls,
} from '../../core/train/controls.js';
import {
  clustersPerPack,
  type Train,
  trainAttribute,
  type TrainDocuments,
  type TrainState,
} from '../../core/train/state.js';
import { viewOfTrain } from '../../core/train/view.js';
import { now } from '../engine/failure.js';
import { toMarkdown } from '../engine/publish.js';
import { setCurrentState } from '../engine/current-state.js';

/*
 * An accepted request increments `wanted.revision`. The workflow loop then obtains a new decision from an
 * activity, which sets `progress.revision` to match.
 */

const replyTimeoutMs = 5000;

export function withoutPacks(state: TrainState): Train {
  const train: Train & { packs?: unknown } = { ...state };
  delete train.packs;
  return train;
}

/** Only the current details are used, because the SDK cannot carry static details across continue-as-new. */
export function publishTrain(state: TrainState, warning?: string): void {
  const header = warning === undefined ? [] : [`**${warning}**`];
  const footer = `To find this train's runs, filter workflows by the search attribute ${trainAttribute}. To see the status in a terminal, run \`rollgate train status ${state.spec.name}\`.`;
  try {
    setCurrentDetails([...header, ...viewOfTrain(state).map(toMarkdown), footer].join('\n\n'));
  } catch (error) {
    // A later release may have written the state. A rendering error must not block the train.
    setCurrentDetails(
      [...header, `This worker could not render the train status: ${String(error)}`].join('\n\n'),
    );
  }
}

/** The state that the workflow loop shares with the request handlers. */
export interface LoopState {
  /** The scope of the pending `watchTrain` activity. Canceling it triggers a new decision. */
  watching?: CancellationScope;
  /** Set before continue-as-new, so that replies stop waiting for a decision. */
  isContinuingAsNew: boolean;
}

/** Registers each control as an update, which can be rejected, and as a signal for the Temporal UI. */
export function installTrainControls(state: TrainState, loop: LoopState): void {
  const accept = (action: TrainControl, input: TrainControlInput): string => {
    const effect = applyTrainControl(state, action, input, now());
    recordRequest(state, action, input, now(), true, effect);
    loop.watching?.cancel();
    return effect;
  };
  const handleSignal = (action: TrainControl, payload: unknown): void => {
    const input = stringFields(payload);
    // A signal without a hash approves the current plan, which the Temporal UI displays to the sender.
    const request = action === 'approve' ? { planHash: state.progress.approval?.hash, ...input } : input;
    const rejection = ambiguityRejection(action, payload) ?? whyTrainRejects(state, action, request);
    if (rejection === undefined) accept(action, request);
    else recordRequest(state, action, request, now(), false, rejection);
    // Ignored signals also grow the history, so wake the loop if continue-as-new is due.
    if (workflowInfo().continueAsNewSuggested) loop.watching?.cancel();
    publishTrain(state);
  };
  CancellationScope.current().cancelRequested.catch(() =>
    handleSignal('abort', { by: 'Temporal workflow cancellation' }),
  );
  setCurrentState(state);
  setHandler(defineQuery<Train>(statusQuery), () => withoutPacks(state));
  for (const action of trainControls) {
    const parse = (payload?: TrainControlInput): TrainControlInput => ({
      ...stringFields(payload),
      documents: payload?.documents,
    });
    setHandler(
      defineUpdate<ControlReply, [TrainControlInput?]>(action),
      async (payload?: TrainControlInput) => {
        const ambiguity = ambiguityRejection(action, payload);
        if (ambiguity !== undefined) {
          // A validator cannot record anything, so this rejection is made here.
          recordRequest(state, action, parse(payload), now(), false, ambiguity);
          publishTrain(state);
          throw ApplicationFailure.nonRetryable(ambiguity, 'CONTROL_REFUSED');
        }
        const effect = accept(action, parse(payload));
        const { revision } = state.wanted;
        // Delay the reply until the status reflects the request and, for a pause, no start is still in
        // flight.
        const isApplied = (): boolean =>
          state.progress.revision >= revision &&
          (action !== 'pause' || state.underway.every((a) => a.kind !== 'start'));
        await CancellationScope.nonCancellable(() =>
          condition(() => isApplied() || loop.isContinuingAsNew, replyTimeoutMs),
        );
        return { accepted: true, effect };
      },
      {
        validator(payload?: TrainControlInput) {
          // Let an ambiguous request through, so that the handler can record its rejection.
          if (ambiguityOfRequest(action, payload) !== undefined) return;
          const input = parse(payload);
          const rejection =
            action === 'update' && input.documents && !areWellFormed(input.documents)
              ? 'the documents are not in the expected format; submit them with rollgate train update -f …'
              : whyTrainRejects(state, action, input);
          if (rejection !== undefined) throw ApplicationFailure.nonRetryable(rejection, 'CONTROL_REFUSED');
        },
      },
    );
    setHandler(defineSignal<[unknown?]>(action), (payload?: unknown) => handleSignal(action, payload));
  }
}

/** A payload can be arbitrary JSON, and an exception in a handler would block the workflow indefinitely. */
function stringFields(payload: unknown): TrainControlInput {
  const entries = typeof payload === 'object' && payload !== null ? Object.entries(payload) : [];
  return Object.fromEntries(
    entries.filter(([key, value]) => textKeys.includes(key) && typeof value === 'string'),
  );
}

const textKeys = ['by', 'reason', 'cluster', 'wave', 'planHash'];

/**
 * Detects an approval that has an unknown, possibly misspelled key and omits `wave` or `planHash`, whose
 * defaults could approve something that the sender did not intend. Other requests have no such defaults.
 * {@link stringFields} drops a value that is not text, so its key counts as unknown.
 */
const ambiguityOfRequest = (action: TrainControl, payload: unknown): string | undefined =>
  whyAmbiguous(
    payload,
    (key, value) => textKeys.includes(key) && typeof (value ?? '') === 'string',
    action === 'approve' ? ['wave', 'planHash'] : [],
  );

function ambiguityRejection(action: TrainControl, payload: unknown): string | undefined {
  const ambiguity = ambiguityOfRequest(action, payload);
  return ambiguity !== undefined && patched('ambiguous-controls-are-rejected') ? ambiguity : undefined;
}

/** Checks only the parts of the documents that the workflow itself reads. */
function areWellFormed({ spec, fleet, packs }: Partial<TrainDocuments>): boolean {
  if (![spec?.waves, fleet?.clusters, packs].every(Array.isArray)) return false;
  return packs?.length === Math.ceil((fleet?.clusters.length ?? 0) / clustersPerPack);
}
