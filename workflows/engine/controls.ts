import { ApplicationFailure } from '@temporalio/common';
import {
  CancellationScope,
  defineQuery,
  defineSignal,
  defineUpdate,
  patched,
  setHandler,
} from '@temporalio/workflow';
import { isOver } from '../../core/pipeline/chapter.js';
import { stepName } from '../../core/plan/step-name.js';
import { ownCalendars } from '../../core/run/calendars.js';
import {
  ambiguityOfControl,
  controlActions,
  type ControlInput,
  type ControlReply,
  runEndingDetail,
  statusQuery,
} from '../../core/run/control.js';
import { documentOf } from '../../core/run/documents.js';
import { isPausedBy, pausesOf, whosePause } from '../../core/run/pauses.js';
import type { ControlAction, Pause, RunState } from '../../core/run/state.js';
import {
  drainedIn,
  failedWith,
  isToPause,
  phaseOf,
  waitingPhases,
  waitsFor,
  windowAwaited,
} from '../../core/run/status.js';
import { areCalendars, areSame } from '../../core/schedule/told-calendars.js';
import { now } from './failure.js';
import { publish } from './publish.js';
import { addEvent } from './record.js';
import { type Run, yieldToWriters } from './run.js';
import { changeStatus, openOf } from './status.js';

/**
 * Every control exists as a validated update (the CLI and the client) and as a signal of the same name (the
 * Temporal UI and CLI). An update that cannot take effect is refused before it enters the history; a signal
 * cannot be refused, so it is recorded as a decision that did not take effect.
 */
export function installControls(run: Run): void {
  // The first button of a run in the Temporal UI. Stages of a pipeline that are over have no part in it.
  CancellationScope.current().cancelRequested.catch(() => {
    if (run.state.status.kind !== 'ended') bySignal(run, 'abort', { by: 'a Temporal cancellation request' });
  });
  setHandler(defineQuery<RunState>(statusQuery), () => run.state);
  for (const action of controlActions) {
    setHandler(
      defineUpdate<ControlReply, [ControlInput?]>(action),
      (given?: ControlInput) => {
        const input = withStepId(inputOf(action, given), 'update');
        const ambiguity = ambiguityIn(action, given);
        if (ambiguity === undefined) return decide(run, action, input);
        // A validator cannot record anything, so this rejection is made here.
        record(run, action, input, false, ambiguity);
        throw ApplicationFailure.nonRetryable(ambiguity, 'CONTROL_REFUSED');
      },
      {
        validator: (given?: ControlInput) => {
          if (ambiguityOfControl(action, given) !== undefined) return;
          const input = withStepId(inputOf(action, given), 'update');
          const objection = objectionTo(run, action, input, 'update');
          if (objection === undefined) return;
          const details = endingObjection(run.state, action, input) === undefined ? [] : [runEndingDetail];
          throw ApplicationFailure.nonRetryable(objection, 'CONTROL_REFUSED', ...details);
        },
      },
    );
    setHandler(defineSignal<[ControlInput?]>(action), (given?: ControlInput) => {
      bySignal(run, action, given);
    });
  }
}

const ambiguityIn = (action: ControlAction, given: unknown): string | undefined => {
  const ambiguity = ambiguityOfControl(action, given);
  return ambiguity !== undefined && patched('ambiguous-controls-are-rejected') ? ambiguity : undefined;
};

/** A pause is always safe, so invalid fields are dropped from it. With an invalid owner it is an operator's pause. */
function inputOf(action: ControlAction, given: ControlInput | undefined): ControlInput {
  if (action !== 'pause' || !given) return given ?? {};
  const [by, reason, owner] = [given.by, given.reason, given.owner].map((text) =>
    typeof text === 'string' ? text : undefined,
  );
  return { ...given, by, reason, owner: owner === '' ? undefined : owner };
}

/** Resolves the step name `finalize` to its stored ID. Earlier releases ignored such a signal, and their histories must replay. */
const withStepId = (input: ControlInput, by: 'update' | 'signal'): ControlInput =>
  input.step === stepName('accept') && (by === 'update' || patched('finalize-names-a-step'))
    ? { ...input, step: 'accept' }
    : input;

function bySignal(run: Run, action: ControlAction, given: ControlInput | undefined): void {
  const isInvalid = invalidField(action, given ?? {}) !== undefined;
  const input =
    isInvalid && action === 'pause' && patched('pause-always-counts')
      ? inputOf(action, given)
      : withStepId(given ?? {}, 'signal');
  const objection = ambiguityIn(action, given) ?? objectionTo(run, action, input, 'signal');
  if (objection === undefined) decide(run, action, input);
  else record(run, action, input, false, objection);
}

/** Why a control cannot take effect now, or `undefined`. */
function objectionTo(
  run: Run,
  action: ControlAction,
  input: ControlInput,
  by: 'update' | 'signal',
): string | undefined {
  const { state } = run;
  const invalid = invalidField(action, input);
  if (invalid !== undefined) return invalid;
  const owner = ownerOf(input);
  const ending = endingObjection(state, action, input);
  if (ending !== undefined) return ending;
  switch (action) {
    case 'pause':
      return owner === undefined && isPausedBy(state, undefined) ? 'the run is already paused' : undefined;
    case 'resume':
      return owner !== undefined || isToPause(state) ? undefined : 'the run is not paused';
    case 'proceed':
      return proceedObjection(state, input);
    case 'reschedule':
      return areCalendars(input.calendars)
        ? undefined
        : '"calendars" must be an object with optional "run" and "cluster" keys, each containing "windows" and "freezes" in the cluster file format and "reserve" in milliseconds';
    case 'approve':
    case 'reject':
      return approvalObjection(state, action, input, by);
    case 'retry':
      return whyNotBlocked(state);
    case 'skip':
      return whyNotBlocked(state) ?? whyCannotSkip(run, input, by);
    case 'rejoin':
      return rejoinObjection(state, input);
    case 'rollback':
      return state.direction === 'back'
        ? 'the run is already rolling back'
        : run.procedure.objectionTo?.(run, action);
    case 'abort':
      return run.interrupt === 'abort'
        ? 'the run is already being aborted'
        : run.procedure.objectionTo?.(run, action);
  }
}

const whyNotBlocked = (state: RunState): string | undefined =>
  state.status.kind === 'blocked'
    ? undefined
    : `the run is not blocked by a failed step (current phase: ${phaseOf(state)})`;

function whyCannotSkip(run: Run, input: ControlInput, by: 'update' | 'signal'): string | undefined {
  const { state } = run;
  const failed = failedWith(state)?.step;
  // The history contains only accepted updates, but every replay evaluates a signal again.
  const isOther = input.step !== undefined && input.step !== failed;
  if (isOther && (by === 'update' || patched('skip-means-its-step'))) {
    return `step ${stepName(input.step)} has not failed${failed === undefined ? '' : ` (the failed step is ${stepName(failed)})`}`;
  }
  if (run.procedure.leave) return run.procedure.leave.objection(run);
  const node = state.nodes.find((n) => failed === `replace/${n.id}`);
  if (!node) return 'only a step that upgrades a node can be skipped';
  return node.status !== 'pending'
    ? `${node.id} cannot be skipped because the run has already stopped it; retry or roll back instead`
    : undefined;
}

/** Release trains on workers of earlier releases match "the run is over" and "the run is finishing". Keep both phrases. */
function endingObjection(state: RunState, action: ControlAction, input: ControlInput): string | undefined {
  const owner = ownerOf(input);
  // These count for the stages that follow, too.
  const lasts = action === 'reschedule' || (owner !== undefined && ['pause', 'resume'].includes(action));
  if (state.status.kind === 'ended' && (!lasts || isOver(state)))
    return `the run is over (${state.status.outcome})`;
  if (phaseOf(state) === 'finishing' && !lasts) return 'the run is finishing';
  return undefined;
}

function invalidField(action: ControlAction, input: ControlInput): string | undefined {
  const odd = (['by', 'reason', 'owner'] as const).find((key) => typeof (input[key] ?? '') !== 'string');
  if (odd !== undefined) return `"${odd}" must be a string`;
  const usesOwner = ['pause', 'resume', 'reschedule'].includes(action);
  return usesOwner && input.owner === '' ? '"owner" must not be empty' : undefined;
}

/** JSON has `null` for what is absent. */
const ownerOf = ({ owner }: ControlInput): string | undefined =>
  typeof owner === 'string' ? printable(owner) : undefined;

function proceedObjection(state: RunState, { step, reason }: ControlInput): string | undefined {
  const awaited = windowAwaited(state);
  if (!awaited) return `no step is waiting for a maintenance window (current phase: ${phaseOf(state)})`;
  if (step !== undefined && step !== awaited.step)
    return `the step waiting for a maintenance window is ${stepName(awaited.step)}, not ${stepName(step)}`;
  return (reason ?? '').trim() === ''
    ? 'a reason is required to override a maintenance window or change freeze'
    : undefined;
}

/** A node that is coming back already may be given back once more. */
function rejoinObjection(state: RunState, { node }: ControlInput): string | undefined {
  const out = state.nodes.find((n) => n.withCaller !== undefined)?.id;
  if (out === undefined || (drainedIn(state) === undefined && !isRejoining(state))) {
    return `no node is waiting to rejoin (current phase: ${phaseOf(state)})`;
  }
  return node === undefined || node === out ? undefined : `the node waiting to rejoin is ${out}, not ${node}`;
}

const isRejoining = (state: RunState): boolean => phaseOf(state) === 'rejoining';

function approvalObjection(
  state: RunState,
  action: 'approve' | 'reject',
  input: ControlInput,
  by: 'update' | 'signal',
): string | undefined {
  const awaited = waitsFor(state);
  if (!awaited) return `no step is waiting for approval (current phase: ${phaseOf(state)})`;
  if (input.step !== undefined && input.step !== awaited.step) {
    return `the step waiting for approval is ${stepName(awaited.step)}, not ${stepName(input.step)}`;
  }
  if (action === 'reject') return undefined;
  const hash = state.plan?.hash;
  // A bare signal is sent in the Temporal UI, beside the hash that waits: it can only mean that hash.
  if (input.planHash === undefined && by === 'signal') return undefined;
  if (input.planHash !== hash) {
    return `the plan hash in the approval (${input.planHash ?? 'missing'}) does not match the run's plan (${hash ?? 'none'}); review the current plan before approving`;
  }
  return undefined;
}

function decide(run: Run, action: ControlAction, input: ControlInput): ControlReply {
  const { state } = run;
  if (!takeToken(state, input)) return { accepted: false, effect: 'superseded by a newer request' };
  // Programs say the same again and again: that must not fill the record.
  if (isSoAlready(state, action, input)) return { accepted: true, effect: 'already' };
  const lifted = action === 'resume' ? liftedBy(state, input) : [];
  const note =
    lifted.length === 0 ? undefined : `lifts the pause requested by ${lifted.map(whosePause).join(' and ')}`;
  const effect = apply(run, action, input);
  record(run, action, { ...input, step: input.step ?? waitsFor(state)?.step ?? state.step }, true, note);
  return { accepted: true, effect: note === undefined ? effect : `${effect} and ${note}` };
}

/** A worker that comes back late must not undo what its program has asked for since. @returns whether the request is the latest */
function takeToken(state: RunState, input: ControlInput): boolean {
  const [owner, { token }, { tokens = [] }] = [ownerOf(input), input, state];
  if (owner === undefined || typeof token !== 'number') return true;
  if (tokens.some((had) => had.owner === owner && had.token > token)) return false;
  state.tokens = [...tokens.filter((had) => had.owner !== owner), { owner, token }];
  return true;
}

function isSoAlready(state: RunState, action: ControlAction, input: ControlInput): boolean {
  const { calendars } = input;
  if (action === 'reschedule' && calendars) {
    // The stages that follow may have other ones in their documents.
    const current = state.pipeline ? state.calendars : ownCalendars(state);
    return current !== undefined && areSame(current, calendars);
  }
  if (action === 'pause') return isPausedBy(state, ownerOf(input));
  return action === 'resume' && liftedBy(state, input).length === 0;
}

const liftedBy = (state: RunState, input: ControlInput): readonly Pause[] =>
  pausesOf(state).filter(({ owner }) => [undefined, owner].includes(ownerOf(input)));

function apply(run: Run, action: ControlAction, input: ControlInput): string {
  const { state } = run;
  const { withinMs } = input;
  const atOnce = waitingPhases.includes(phaseOf(state));
  const safePoint = atOnce
    ? 'at once'
    : `after the current step${state.step === undefined ? '' : ` (${stepName(state.step)})`}`;
  switch (action) {
    case 'pause':
      setPauses(state, [...pausesOf(state), { owner: ownerOf(input), ...whoAndWhy(input), at: now() }]);
      return ['blocked', 'waiting-for-caller'].includes(state.status.kind)
        ? 'before the next step'
        : safePoint;
    case 'resume': {
      const owner = ownerOf(input);
      const left = pausesOf(state).filter((pause) => owner !== undefined && pause.owner !== owner);
      setPauses(state, left);
      return left.length === 0
        ? 'at once'
        : `when the pause requested by ${left.map(whosePause).join(' and ')} is also lifted`;
    }
    case 'proceed':
      state.proceeding = windowAwaited(state)?.step;
      return 'immediately, for this step only';
    case 'reschedule':
      state.calendars = input.calendars;
      return 'immediately, for all steps that have not started';
    case 'approve':
    case 'reject':
      run.verdict = action === 'approve' ? 'approved' : 'rejected';
      return 'at once';
    case 'retry':
    case 'skip':
      run.unblock = action;
      return 'at once';
    case 'rejoin': {
      if (isRejoining(state)) return 'already';
      // The time limit counts for this request alone.
      const { rejoin } = documentOf(state.spec).timeouts;
      run.settings = { ...run.settings, timeouts: { ...run.settings.timeouts, rejoin: withinMs ?? rejoin } };
      run.isBack = true;
      // The status shows what becomes of this request from now on, not of the one before.
      const { pauseRequested } = openOf(state);
      changeStatus(state, { kind: 'running', work: 'rejoining', pauseRequested });
      return 'at once';
    }
    case 'rollback':
    case 'abort':
      run.interrupt = action;
      run.unblock = action;
      // A wait at a gate may end at once; an effect in progress is always finished first.
      run.waiting?.cancel();
      return yieldToWriters(run) || atOnce || run.waiting ? 'at once' : safePoint;
  }
}

function setPauses(state: RunState, pauses: readonly Pause[]): void {
  const { status } = state;
  const pauseRequested = pauses.length > 0;
  state.pauses = pauses;
  if (status.kind === 'paused') {
    if (!pauseRequested) changeStatus(state, { ...status, kind: 'running', pauseRequested });
  } else if (status.kind !== 'ended') state.status = { ...status, pauseRequested };
}

/** Text from operators comes to terminals and into files: it must not steer them. */
const printable = (text: string): string => text.replace(/\p{Cc}+/gu, ' ');

const textOr = (told: unknown, otherwise: string): string =>
  typeof told === 'string' ? printable(told) : otherwise;

const whoAndWhy = (input: ControlInput): Pick<Pause, 'by' | 'reason'> => ({
  by: textOr(input.by, ownerOf(input) ?? 'an anonymous sender'),
  reason: textOr(input.reason, ''),
});

function record(
  run: Run,
  action: ControlAction,
  input: ControlInput,
  accepted: boolean,
  note?: string,
): void {
  const { by, reason } = whoAndWhy(input);
  run.state.decisions.push({
    action,
    by,
    reason,
    at: now(),
    step: typeof input.step === 'string' ? input.step : undefined,
    accepted,
    note,
  });
  const more = note === undefined ? '' : `${accepted ? ', which' : ':'} ${note}`;
  addEvent(run, 'decision', `${accepted ? 'Received' : 'Ignored'} "${action}" from ${by}${more}`);
  publish(run.state);
}
