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
import { effectiveCalendars } from '../../core/run/calendars.js';
import {
  whyControlAmbiguous,
  controlActions,
  type ControlInput,
  type ControlReply,
  runEndingDetail,
  statusQuery,
} from '../../core/run/control.js';
import { documentOf } from '../../core/run/documents.js';
import { isPausedBy, pausesOf, describePause } from '../../core/run/pauses.js';
import type { ControlAction, Pause, RunState } from '../../core/run/state.js';
import {
  drainedNode,
  currentFailure,
  isPauseRequested,
  phaseOf,
  waitingPhases,
  awaitedApproval,
  awaitedWindow,
} from '../../core/run/status.js';
import { areValidCalendars, areCalendarsEqual } from '../../core/schedule/validate-calendars.js';
import { now } from './failure.js';
import { publish } from './publish.js';
import { addEvent } from './record.js';
import { type Run, cancelIfStalled } from './run.js';
import { changeStatus, runningStatus } from './status.js';
import { setCurrentState } from './current-state.js';

/*
 * Handles requests that control a run, such as pause, approve, retry, rollback and abort. A handler validates
 * and records the request and sets a field of the `Run`, which the control loop then acts on. A request with
 * an `owner` comes from automation, such as a release train, and can lift only that owner's pause.
 *
 *   request          accepted while                         sets
 *   approve, reject  waiting-for-approval                   run.verdict
 *   retry, skip      blocked (by a failure)                 run.unblock
 *   proceed          waiting-for-window                     state.proceeding (exempts one step)
 *   rejoin           waiting-for-caller (node maintenance)  run.rejoinRequested
 *   pause, resume    any status                             state.pauses (one entry per owner)
 *   reschedule       any status                             state.calendars (maintenance windows)
 *   rollback         `direction` is `forward`               run.interrupt, run.unblock
 *   abort            any status                             run.interrupt, run.unblock
 *
 * A pause sets `pauseRequested`, and the status becomes `paused` between steps. The phase is the status kind,
 * or the current work while `running`. From the phase `finishing` on, requests are rejected unless they also
 * apply to the later runs (stages) of a pipeline.
 */

/**
 * Registers the status query and, for each control, an update (used by the rollgate client) and a signal
 * (used by Temporal's UI and CLI). An invalid update is rejected before it enters the history. A signal
 * cannot be rejected, so an invalid one is recorded as ignored.
 */
export function installControls(run: Run): void {
  // Treat a Temporal cancellation as an abort. Finished pipeline stages also receive it and must ignore it.
  CancellationScope.current().cancelRequested.catch(() => {
    if (run.state.status.kind !== 'ended')
      handleSignal(run, 'abort', { by: 'a Temporal cancellation request' });
  });
  setCurrentState(run.state);
  setHandler(defineQuery<RunState>(statusQuery), () => run.state);
  for (const action of controlActions) {
    setHandler(
      defineUpdate<ControlReply, [ControlInput?]>(action),
      (payload?: ControlInput) => {
        const input = withStepId(normalizeInput(action, payload), 'update');
        const ambiguity = ambiguityRejection(action, payload);
        if (ambiguity === undefined) return acceptRequest(run, action, input);
        // A validator cannot record anything, so this rejection is made here.
        recordRequest(run, action, input, false, ambiguity);
        throw ApplicationFailure.nonRetryable(ambiguity, 'CONTROL_REFUSED');
      },
      {
        validator: (payload?: ControlInput) => {
          // Let an ambiguous request through, so that the handler can record its rejection.
          if (whyControlAmbiguous(action, payload) !== undefined) return;
          const input = withStepId(normalizeInput(action, payload), 'update');
          const rejection = whyRejected(run, action, input, 'update');
          if (rejection === undefined) return;
          // This detail lets a release train recognize that a retry is pointless.
          const details = whyTooLate(run.state, action, input) === undefined ? [] : [runEndingDetail];
          throw ApplicationFailure.nonRetryable(rejection, 'CONTROL_REFUSED', ...details);
        },
      },
    );
    setHandler(defineSignal<[ControlInput?]>(action), (payload?: ControlInput) => {
      handleSignal(run, action, payload);
    });
  }
}

/**
 * Rejects a payload that has an unknown key and omits a key such as `step`. The unknown key may be a
 * misspelling, and the default could apply the request to the wrong step.
 */
const ambiguityRejection = (action: ControlAction, payload: unknown): string | undefined => {
  const ambiguity = whyControlAmbiguous(action, payload);
  return ambiguity !== undefined && patched('ambiguous-controls-are-rejected') ? ambiguity : undefined;
};

/** A pause is always safe, so invalid fields are dropped from it. With an invalid owner it is an operator's pause. */
function normalizeInput(action: ControlAction, payload: ControlInput | undefined): ControlInput {
  if (action !== 'pause' || !payload) return payload ?? {};
  const [by, reason, owner] = [payload.by, payload.reason, payload.owner].map((text) =>
    typeof text === 'string' ? text : undefined,
  );
  return { ...payload, by, reason, owner: owner === '' ? undefined : owner };
}

/** Resolves the step name `finalize` to its stored ID. Earlier releases ignored such a signal, and their histories must replay. */
const withStepId = (input: ControlInput, channel: 'update' | 'signal'): ControlInput =>
  input.step === stepName('accept') && (channel === 'update' || patched('finalize-names-a-step'))
    ? { ...input, step: 'accept' }
    : input;

function handleSignal(run: Run, action: ControlAction, payload: ControlInput | undefined): void {
  const isInvalid = invalidField(action, payload ?? {}) !== undefined;
  const input =
    isInvalid && action === 'pause' && patched('pause-always-counts')
      ? normalizeInput(action, payload)
      : withStepId(payload ?? {}, 'signal');
  const rejection = ambiguityRejection(action, payload) ?? whyRejected(run, action, input, 'signal');
  if (rejection === undefined) acceptRequest(run, action, input);
  else recordRequest(run, action, input, false, rejection);
}

/** Returns the reason for rejecting a request, or `undefined` if it can be applied. */
function whyRejected(
  run: Run,
  action: ControlAction,
  input: ControlInput,
  channel: 'update' | 'signal',
): string | undefined {
  const { state } = run;
  const invalid = invalidField(action, input);
  if (invalid !== undefined) return invalid;
  const owner = ownerOf(input);
  const ending = whyTooLate(state, action, input);
  if (ending !== undefined) return ending;
  switch (action) {
    case 'pause':
      return owner === undefined && isPausedBy(state, undefined) ? 'the run is already paused' : undefined;
    case 'resume':
      return owner !== undefined || isPauseRequested(state) ? undefined : 'the run is not paused';
    case 'proceed':
      return whyCannotProceed(state, input);
    case 'reschedule':
      return areValidCalendars(input.calendars)
        ? undefined
        : '"calendars" must be an object with optional "run" and "cluster" keys, each containing "windows" and "freezes" in the cluster file format and "reserve" in milliseconds';
    case 'approve':
    case 'reject':
      return whyVerdictRejected(state, action, input, channel);
    case 'retry':
      return whyNotBlocked(state);
    case 'skip':
      return whyNotBlocked(state) ?? whyCannotSkip(run, input, channel);
    case 'rejoin':
      return whyCannotRejoin(state, input);
    case 'rollback':
      return state.direction === 'back'
        ? 'the run is already rolling back'
        : run.procedure.whyRejected?.(run, action);
    case 'abort':
      return run.interrupt === 'abort'
        ? 'the run is already being aborted'
        : run.procedure.whyRejected?.(run, action);
  }
}

const whyNotBlocked = (state: RunState): string | undefined =>
  state.status.kind === 'blocked'
    ? undefined
    : `the run is not blocked by a failed step (current phase: ${phaseOf(state)})`;

function whyCannotSkip(run: Run, input: ControlInput, channel: 'update' | 'signal'): string | undefined {
  const { state } = run;
  const failed = currentFailure(state)?.step;
  // The history contains only accepted updates, but every replay evaluates a signal again.
  const isOther = input.step !== undefined && input.step !== failed;
  if (isOther && (channel === 'update' || patched('skip-means-its-step'))) {
    return `step ${stepName(input.step)} has not failed${failed === undefined ? '' : ` (the failed step is ${stepName(failed)})`}`;
  }
  if (run.procedure.skip) return run.procedure.skip.whyRejected(run);
  const node = state.nodes.find((n) => failed === `replace/${n.id}`);
  if (!node) return 'only a step that upgrades a node can be skipped';
  return node.status !== 'pending'
    ? `${node.id} cannot be skipped because the run has already stopped it; retry or roll back instead`
    : undefined;
}

/** Release trains on workers of earlier releases match "the run is over" and "the run is finishing". Keep both phrases. */
function whyTooLate(state: RunState, action: ControlAction, input: ControlInput): string | undefined {
  const owner = ownerOf(input);
  // These requests also apply to later pipeline stages.
  const outlastsStage =
    action === 'reschedule' || (owner !== undefined && ['pause', 'resume'].includes(action));
  if (state.status.kind === 'ended' && (!outlastsStage || isOver(state)))
    return `the run is over (${state.status.outcome})`;
  if (phaseOf(state) === 'finishing' && !outlastsStage) return 'the run is finishing';
  return undefined;
}

function invalidField(action: ControlAction, input: ControlInput): string | undefined {
  const field = (['by', 'reason', 'owner'] as const).find((key) => typeof (input[key] ?? '') !== 'string');
  if (field !== undefined) return `"${field}" must be a string`;
  const usesOwner = ['pause', 'resume', 'reschedule'].includes(action);
  return usesOwner && input.owner === '' ? '"owner" must not be empty' : undefined;
}

/** Returns the request's owner. A JSON `null` counts as no owner. */
const ownerOf = ({ owner }: ControlInput): string | undefined =>
  typeof owner === 'string' ? printable(owner) : undefined;

function whyCannotProceed(state: RunState, { step, reason }: ControlInput): string | undefined {
  const awaited = awaitedWindow(state);
  if (!awaited) return `no step is waiting for a maintenance window (current phase: ${phaseOf(state)})`;
  if (step !== undefined && step !== awaited.step)
    return `the step waiting for a maintenance window is ${stepName(awaited.step)}, not ${stepName(step)}`;
  return (reason ?? '').trim() === ''
    ? 'a reason is required to override a maintenance window or change freeze'
    : undefined;
}

/** A repeated request for a node that is already rejoining is accepted. */
function whyCannotRejoin(state: RunState, { node }: ControlInput): string | undefined {
  // `withCaller` is set while a node is under external maintenance.
  const waitingNode = state.nodes.find((n) => n.withCaller !== undefined)?.id;
  if (waitingNode === undefined || (drainedNode(state) === undefined && !isRejoining(state))) {
    return `no node is waiting to rejoin (current phase: ${phaseOf(state)})`;
  }
  return node === undefined || node === waitingNode
    ? undefined
    : `the node waiting to rejoin is ${waitingNode}, not ${node}`;
}

const isRejoining = (state: RunState): boolean => phaseOf(state) === 'rejoining';

function whyVerdictRejected(
  state: RunState,
  action: 'approve' | 'reject',
  input: ControlInput,
  channel: 'update' | 'signal',
): string | undefined {
  const awaited = awaitedApproval(state);
  if (!awaited) return `no step is waiting for approval (current phase: ${phaseOf(state)})`;
  if (input.step !== undefined && input.step !== awaited.step) {
    return `the step waiting for approval is ${stepName(awaited.step)}, not ${stepName(input.step)}`;
  }
  if (action === 'reject') return undefined;
  const hash = state.plan?.hash;
  // A signal without a hash approves the current plan, which the Temporal UI displays to the sender.
  if (input.planHash === undefined && channel === 'signal') return undefined;
  if (input.planHash !== hash) {
    return `the plan hash in the approval (${input.planHash ?? 'missing'}) does not match the run's plan (${hash ?? 'none'}); review the current plan before approving`;
  }
  return undefined;
}

function acceptRequest(run: Run, action: ControlAction, input: ControlInput): ControlReply {
  const { state } = run;
  if (!advanceToken(state, input)) return { accepted: false, effect: 'superseded by a newer request' };
  // Automation repeats its requests, so do not record those that change nothing.
  if (isRedundant(state, action, input)) return { accepted: true, effect: 'already' };
  const lifted = action === 'resume' ? liftedBy(state, input) : [];
  const note =
    lifted.length === 0
      ? undefined
      : `lifts the pause requested by ${lifted.map(describePause).join(' and ')}`;
  const effect = apply(run, action, input);
  const step = input.step ?? awaitedApproval(state)?.step ?? state.step;
  recordRequest(run, action, { ...input, step }, true, note);
  return { accepted: true, effect: note === undefined ? effect : `${effect} and ${note}` };
}

/**
 * Stores the request's fencing token. Returns false if the owner has already sent a newer one, so that a
 * delayed worker cannot revert a later request.
 */
function advanceToken(state: RunState, input: ControlInput): boolean {
  const [owner, { token }, { tokens = [] }] = [ownerOf(input), input, state];
  if (owner === undefined || typeof token !== 'number') return true;
  if (tokens.some((stored) => stored.owner === owner && stored.token > token)) return false;
  state.tokens = [...tokens.filter((stored) => stored.owner !== owner), { owner, token }];
  return true;
}

function isRedundant(state: RunState, action: ControlAction, input: ControlInput): boolean {
  const { calendars } = input;
  if (action === 'reschedule' && calendars) {
    // Later pipeline stages may define other calendars, so compare only with an earlier `reschedule` request.
    const current = state.pipeline ? state.calendars : effectiveCalendars(state);
    return current !== undefined && areCalendarsEqual(current, calendars);
  }
  if (action === 'pause') return isPausedBy(state, ownerOf(input));
  return action === 'resume' && liftedBy(state, input).length === 0;
}

/** Returns the pauses that a `resume` request lifts: all of them for an operator, or only the owner's. */
const liftedBy = (state: RunState, input: ControlInput): readonly Pause[] =>
  pausesOf(state).filter(({ owner }) => [undefined, owner].includes(ownerOf(input)));

/** Applies a validated request and returns a description of when it takes effect. */
function apply(run: Run, action: ControlAction, input: ControlInput): string {
  const { state } = run;
  const { withinMs } = input;
  const isWaiting = waitingPhases.includes(phaseOf(state));
  const safePoint = isWaiting
    ? 'at once'
    : `after the current step${state.step === undefined ? '' : ` (${stepName(state.step)})`}`;
  switch (action) {
    case 'pause':
      setPauses(state, [...pausesOf(state), { owner: ownerOf(input), ...senderAndReason(input), at: now() }]);
      return ['blocked', 'waiting-for-caller'].includes(state.status.kind)
        ? 'before the next step'
        : safePoint;
    case 'resume': {
      const owner = ownerOf(input);
      const remaining = pausesOf(state).filter((pause) => owner !== undefined && pause.owner !== owner);
      setPauses(state, remaining);
      return remaining.length === 0
        ? 'at once'
        : `when the pause requested by ${remaining.map(describePause).join(' and ')} is also lifted`;
    }
    case 'proceed':
      state.proceeding = awaitedWindow(state)?.step;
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
      // The timeout override applies only to this request.
      const { rejoin } = documentOf(state.spec).timeouts;
      run.settings = { ...run.settings, timeouts: { ...run.settings.timeouts, rejoin: withinMs ?? rejoin } };
      run.rejoinRequested = true;
      // Clear the failure of the previous request, so that the status reflects this one.
      const { pauseRequested } = runningStatus(state);
      changeStatus(state, { kind: 'running', work: 'rejoining', pauseRequested });
      return 'at once';
    }
    case 'rollback':
    case 'abort':
      run.interrupt = action;
      run.unblock = action;
      // Cancel an interruptible wait, such as a gate. Other activities finish first.
      run.interruptibleWait?.cancel();
      // A critical section, such as a switchover, is canceled only if client writes are stalled.
      return cancelIfStalled(run) || isWaiting || run.interruptibleWait ? 'at once' : safePoint;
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

/** Replaces control characters, because request text is written to terminals and files. */
const printable = (text: string): string => text.replace(/\p{Cc}+/gu, ' ');

const textOr = (value: unknown, fallback: string): string =>
  typeof value === 'string' ? printable(value) : fallback;

const senderAndReason = (input: ControlInput): Pick<Pause, 'by' | 'reason'> => ({
  by: textOr(input.by, ownerOf(input) ?? 'an anonymous sender'),
  reason: textOr(input.reason, ''),
});

function recordRequest(
  run: Run,
  action: ControlAction,
  input: ControlInput,
  accepted: boolean,
  note?: string,
): void {
  const { by, reason } = senderAndReason(input);
  run.state.decisions.push({
    action,
    by,
    reason,
    at: now(),
    step: typeof input.step === 'string' ? input.step : undefined,
    accepted,
    note,
  });
  const suffix = note === undefined ? '' : `${accepted ? ', which' : ':'} ${note}`;
  addEvent(run, 'decision', `${accepted ? 'Received' : 'Ignored'} "${action}" from ${by}${suffix}`);
  publish(run.state);
}
