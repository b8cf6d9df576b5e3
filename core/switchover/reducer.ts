/**
 * The state machine that decides which node accepts writes. It performs a switchover, completes or reverts one that
 * was interrupted, and reconciles a group for which none is requested. It is pure: `activities/switchover/loop.ts`
 * executes each command and reports the result and the time as the next event.
 *
 * ## Phases and transitions
 *
 * Each round starts in `observing`. `selectStep` derives the next step from the observed nodes instead of stored
 * progress, so a retry continues wherever a crashed worker stopped. A normal switchover takes four rounds: `fence`,
 * `promote`, `rejoin` and `done`.
 *
 *     observing → preparing   The step is a fence. Slow work comes first, while writes still succeed.
 *     observing → acting      The step is any other change, or the final cleanup.
 *     observing → sleeping    No step is safe yet.
 *     observing → observing   A fence was postponed or ruled out.
 *     observing → finished    There are several primaries, or a backup worker may not take the step.
 *     preparing → acting      The preparation succeeded. Its failure counts as a failed fence.
 *     acting    → releasing   A node became writable, so clients resume without another observation.
 *     acting    → finished    The cleanup succeeded.
 *     acting    → observing   Any other step succeeded.
 *     acting    → sleeping    The step failed. It may still have taken effect.
 *     releasing → observing   Always.
 *     sleeping  → observing   Always.
 *
 * The goal of a round is the requested switchover until that fails or times out. After that there is no goal, so the
 * fenced primary is restored unless a candidate has already taken over. If the router keeps rejecting the new
 * primary, the goal becomes a failback.
 *
 * ## Deadlines
 *
 * The switchover deadline, `move.timeoutMs`, spans all attempts. The switchover is given up earlier if the nodes are
 * too slow to meet it, if all candidates stop responding, or after a permanent error. Restoring a primary is never
 * given up. When a blocker persists or the attempt is about to time out, the machine finishes with `waiting` instead
 * of sleeping, so that the workflow can report the blocker and call the activity again.
 *
 * ## Invariants
 *
 * - No node is made writable while another node is, or may be, writable.
 * - A candidate is promoted only behind a fence, and only if it has applied every write up to that fence.
 * - An attempt completes at most one fence, except to fail back.
 * - A failed switchover is not restarted. The heartbeat passes the failure on to the next attempt.
 * - Clients resume before replicas are repaired, except during a failback.
 * - A backup worker only resumes clients and completes a switchover. It never starts or reverts one.
 *
 * ## Failback
 *
 * A failback rejoins `move.from` as a replica and switches over to it. It never has another target, so the primary
 * cannot alternate between two rejected nodes. While the failback cannot proceed, the machine keeps trying to
 * release the clients on the new primary. The failback is given up if that succeeds, if the rejoin fails, after a
 * permanent error, or once writes have been blocked for `move.timeoutMs`.
 */
import type { RollgateError } from '../errors.js';
import type { Fence } from '../kinds/major-upgrade/migration.js';
import { listed } from '../format.js';
import type { NodeId } from '../view.js';
import {
  failureFrom,
  isRoutingError,
  notSwitchedOver,
  splitBrain,
  type SwitchoverFailure,
  tooSlow,
} from './failures.js';
import { type StoppedPrimary, type NodeState, selectStep } from './next-step.js';
import type {
  Attempt,
  ChangeCommand,
  CommandResult,
  Observation,
  Step,
  StepOf,
  SwitchoverEvent,
  SwitchoverOutcome,
  SwitchoverProgress,
  SwitchoverState,
  Transition,
} from './state.js';

/** How long after the fence to wait for the preferred candidate when another one is ready. */
const preferenceWindowMs = 30;
/** The longest delay between observations while no step is safe. */
const maxPollMs = 5;
const retryDelayMs = 500;
/** A step that starts just before the switchover deadline still gets this much time. */
const minStepTimeoutMs = 1000;
/** How long the router may reject the new primary before a failback. */
const failbackAfterMs = 1000;
/** How long to wait for a candidate whose promotion was interrupted, counted from the first attempt. */
const candidateDeadlineMs = 15_000;
/** How long to wait for unresponsive candidates while writes are blocked. */
const maxSilenceMs = 5000;
/** Candidates count as unresponsive, or the cluster as too slow, only after this many consecutive checks. */
const confirmations = 3;
/** An estimate of the time from the fence to the promotion, as a multiple of one check of all nodes. */
const checksPerSwitchover = 10;
/** After this many failures to start the previous primary, any replica with all its writes may be promoted. */
const maxPrimaryStarts = 3;
/** Blockers that clear within this time are not reported, because they would fill the workflow history. */
const reportAfterMs = 2000;
/** An attempt returns after this share of its timeout, because one that times out has no result. */
const usableShareOfAttempt = 0.8;

/** `previous` is the last heartbeat of the attempt before it. */
export function startSwitchover(attempt: Attempt, previous: Partial<SwitchoverProgress> = {}): Transition {
  return observe({
    attempt,
    phase: { kind: 'observing' },
    now: 0,
    nodes: [],
    cachedNodes: [],
    failure: previous.refused ?? attempt.refused,
    failback: previous.back,
    candidateBlocker: previous.waitedFor,
    hasPromoted: false,
    primarySeenAt: 0,
    candidateSilence: { checks: 0, since: 0 },
    slowChecks: 0,
    failedPrimaryStarts: 0,
    failedClientPauses: 0,
  });
}

export function reduceSwitchover(previous: SwitchoverState, event: SwitchoverEvent): Transition {
  const state = { ...previous, now: event.now };
  return event.kind === 'observed'
    ? onObserved(recordObservation(state, event.nodes), event, event.now - previous.now)
    : onCompleted({ ...state, stopRequestedAt: state.stopRequestedAt ?? event.stopRequestedAt }, event);
}

// Observing

function observe(state: SwitchoverState): Transition {
  const { attempt, cachedNodes, failure, failback } = state;
  const goal = failback ?? (!failure && remainingMs(state) > 0 ? attempt.move : undefined);
  // Writes are blocked from the fence on, so use the short timeouts. They also apply when a slow check is repeated,
  // because a node that hangs delays the switchover only by its short timeout.
  const quick = (state.ownFence !== undefined && !state.hasPromoted) || state.slowChecks > 0;
  // The fenced primary's cached state is reused for one observation only.
  const replicas = cachedNodes.filter((n) => n.kind === 'replica');
  return {
    state: { ...state, phase: { kind: 'observing' }, goal, cachedNodes: replicas },
    command: { kind: 'observe', quick, known: cachedNodes },
  };
}

/** Stores an observation. Gives up an overdue failback, and a switchover whose candidates remain unresponsive. */
function recordObservation(previous: SwitchoverState, nodes: readonly NodeState[]): SwitchoverState {
  const fenced = fencedPrimaryIn(nodes);
  const observedFence =
    previous.observedFence ?? (fenced?.guard && { at: fenced.guard.at, position: fenced.position });
  const { move } = previous.attempt;
  const primarySeenAt = nodes.some((n) => n.kind === 'primary') ? previous.now : previous.primarySeenAt;
  const failback = move && previous.now - primarySeenAt < move.timeoutMs ? previous.failback : undefined;
  const state = { ...previous, nodes, observedFence, primarySeenAt, failback };
  const silent = fenced ? silentCandidates(state, fenced) : [];
  if (silent.length === 0) return { ...state, candidateSilence: { checks: 0, since: state.now } };

  const { since } = state.candidateSilence;
  const checks = state.candidateSilence.checks + 1;
  const givesUp = move && checks >= confirmations && state.now - since >= maxSilenceMs;
  const switchoverError = `${listed(silent)} stopped responding`;
  const failure = givesUp ? notSwitchedOver(move, { nodes, observedFence, switchoverError }) : undefined;
  return { ...state, candidateSilence: { checks, since }, failure: state.failure ?? failure };
}

/** Returns the running candidates if none of them is responding or still recovering from an interrupted promotion. */
function silentCandidates(state: SwitchoverState, fenced: StoppedPrimary): NodeId[] {
  const running = state.nodes.filter((n) => n.kind === 'replica' && state.goal?.candidates.includes(n.node));
  const isRecovering = (n: NodeState): boolean =>
    (n.latest ?? 0) > fenced.epoch && !candidateDeadlinePassed(state);
  return running.some((n) => isRespondingReplica(n) || isRecovering(n)) ? [] : running.map((n) => n.node);
}

// Deciding

function onObserved(state: SwitchoverState, observation: Observation, checkMs: number): Transition {
  const { move, reported, isBackupWorker } = state.attempt;
  const step = selectStepForClients(state, observation);
  // Restoring the original primary means that the switchover has failed.
  if (step.kind === 'resume')
    return announce({ ...state, failure: state.failure ?? failureIfPrimaryIs(step.node, state) }, step);
  const startsSwitchover = move && stopsPrimary(step) && !state.failback && !isBackupWorker;
  if (!startsSwitchover) return announce(state, step);

  // The primary accepts writes again after an outage in this switchover. Only `retry` may cause another one.
  if (state.ownFence || reported !== undefined) {
    const switchoverError = state.switchoverError ?? reported;
    return observe({ ...state, failure: notSwitchedOver(move, { ...state, switchoverError }) });
  }

  // Block writes only if the switchover is likely to meet its deadline.
  const neededMs = checkMs * checksPerSwitchover;
  const leftMs = remainingMs(state);
  if (neededMs <= leftMs) return announce({ ...state, slowChecks: 0 }, step);
  const slowChecks = state.slowChecks + 1;
  const givesUp = slowChecks >= confirmations || checkMs >= leftMs;
  return observe({
    ...state,
    slowChecks,
    failure: givesUp ? tooSlow(move, checkMs, neededMs, leftMs) : state.failure,
  });
}

/** Selects the step for the nodes, then accounts for the clients and the cluster manager. */
function selectStepForClients(state: SwitchoverState, observation: Observation): Step {
  const { attempt, nodes, ownFence } = state;
  const step = selectStep({
    nodes,
    move: state.goal,
    leave: attempt.leave,
    asides: attempt.asides,
    withinPreferenceWindow: ownFence && state.now - ownFence.at < preferenceWindowMs,
    candidateDeadlinePassed: candidateDeadlinePassed(state),
    primaryCannotStart: state.failedPrimaryStarts >= maxPrimaryStarts,
    promotionNotRequested: ownFence && !ownFence.promotionRequested,
  });
  const primary = nodes.find((n) => n.kind === 'primary');
  const advancesFailback = primary?.node === state.failback?.from && ['rejoin', 'fence'].includes(step.kind);
  // Clients resume as soon as a node accepts writes, even after a crash or a promotion outside rollgate.
  if (primary && step.kind !== 'split' && !advancesFailback) {
    // Clients need no routing to a primary that is about to be fenced, but must not stay paused during
    // `prepare`. A backup worker does not fence, and must assume that the unresponsive worker paused them.
    const willFence = step.kind === 'fence' && !attempt.isBackupWorker;
    const needsRelease = willFence ? observation.clientsPaused : !observation.clientsOnPrimary;
    if (needsRelease) return { kind: 'release', node: primary.node };
  }
  return step.kind === 'fence' && observation.usesHandover
    ? { kind: 'handover', node: step.heir, from: step.node, epoch: step.epoch }
    : step;
}

/** Publishes the step in a heartbeat and starts it. */
function announce(state: SwitchoverState, step: Step): Transition {
  const progress: SwitchoverProgress = {
    ...step,
    waitingFor: state.blocker,
    waitedFor: state.candidateBlocker,
    refused: state.failure,
    back: state.failback,
  };
  const isAllowed = !state.attempt.isBackupWorker || completesSwitchover(step);
  return { ...(isAllowed ? startStep(state, step) : finish(state, {})), progress };
}

// Acting

function startStep(state: SwitchoverState, step: Step): Transition {
  const { move, startMs, stopMs } = state.attempt;
  // A change makes the cached node states stale.
  const change = (command: ChangeCommand, updates?: Partial<SwitchoverState>): Transition =>
    act({ ...state, ...updates, cachedNodes: [] }, step, command);
  switch (step.kind) {
    case 'split':
      // If no switchover was requested, the gates of the run's next step report the problem.
      return finish(state, move ? { refused: splitBrain(step.primaries) } : {});
    case 'wait': {
      const candidateBlocker = state.goal ? step.reason : state.candidateBlocker;
      const waiting = { ...state, blocker: step.reason, candidateBlocker };
      return step.lost === undefined
        ? sleepOrReport(waiting, step)
        : act(waiting, step, { kind: 'recover', node: step.lost, timeoutMs: startMs });
    }
    case 'done': {
      // Replicas that are down are cleaned up by a later call.
      const replicas = state.nodes.filter(isRespondingReplica).map((n) => n.node);
      return act(state, step, { kind: 'clean-up', primary: step.primary, replicas });
    }
    case 'fence': {
      // A node accepts writes, so any earlier fence is void, even if this one fails.
      const unfenced = { ...state, ownFence: undefined, hasPromoted: false, cachedNodes: [] };
      return {
        state: { ...unfenced, phase: { kind: 'preparing', step } },
        command: { kind: 'prepare', node: step.node, candidate: step.heir },
      };
    }
    case 'promote': {
      const ownFence = state.ownFence && { ...state.ownFence, promotionRequested: true };
      return change({ ...step, fence: ownFence?.fence, timeoutMs: stepTimeoutMs(state) }, { ownFence });
    }
    // Force a hanging shutdown to finish, after what remains of the stop timeout.
    case 'abandon': {
      const { now, stopRequestedAt = now } = state;
      return change({ ...step, timeoutMs: Math.max(0, stopRequestedAt + stopMs - now) }, { stopRequestedAt });
    }
    case 'handover':
      return change({ ...step, timeoutMs: stepTimeoutMs(state) });
    case 'restrain':
      return change({ ...step, timeoutMs: stopMs });
    case 'revive':
    case 'resume':
    case 'rejoin':
      return change({ ...step, timeoutMs: startMs });
    case 'release':
      return change(step);
  }
}

function onCompleted(state: SwitchoverState, { error, fence }: CommandResult): Transition {
  const { phase } = state;
  switch (phase.kind) {
    case 'preparing': {
      if (error) return onStepFailed(state, phase.step, error);
      const timeoutMs = Math.min(state.attempt.stopMs, stepTimeoutMs(state));
      return act(state, phase.step, { ...phase.step, timeoutMs });
    }
    case 'acting':
      // Only the next observation shows whether a lost primary has recovered.
      if (phase.step.kind === 'wait') return sleepOrReport(state, phase.step);
      if (error) return onStepFailed(state, phase.step, error);
      return onStepSucceeded({ ...state, blocker: undefined }, phase.step, fence);
    case 'releasing':
      return observe({ ...state, blocker: error?.message });
    case 'sleeping':
      return observe(state);
    case 'observing':
    case 'finished':
      throw new Error(`unexpected command result in switchover phase "${phase.kind}"`);
  }
}

function onStepSucceeded(state: SwitchoverState, step: Step, fence: Fence | undefined): Transition {
  if (step.kind === 'done') {
    const refused = failureIfPrimaryIs(step.primary, state);
    return finish(state, { primary: step.primary, epoch: step.epoch, ...(refused && { refused }) });
  }
  if (step.kind === 'promote' || step.kind === 'handover')
    return release({ ...state, hasPromoted: true }, step.node);
  if (step.kind === 'resume') return release(keepPrimary(state, step.node), step.node);
  if (step.kind === 'release') return observe(keepPrimary(state, step.node));
  return observe(step.kind === 'fence' && fence ? recordFence(state, step, fence) : state);
}

/** Caching the fenced primary's state is safe because `promote` verifies the fence on its host again. */
function recordFence(state: SwitchoverState, step: StepOf<'fence'>, fence: Fence): SwitchoverState {
  const { node, epoch, position, at } = fence;
  const guard = { runId: state.attempt.runId, was: 'primary', heir: step.heir, at } as const;
  const fenced: StoppedPrimary = { node, kind: 'closed', epoch, latest: epoch, position, ours: true, guard };
  const unchanged = state.nodes.filter((n) => n.kind === 'replica' && !n.guard && n.latest === step.epoch);
  return {
    ...state,
    ownFence: { fence, at: state.now, promotionRequested: false },
    cachedNodes: [...unchanged, fenced],
  };
}

// Handling failures

/** Gives up the current goal, which is either the switchover or its failback. */
function giveUp(state: SwitchoverState, error: RollgateError): SwitchoverState {
  return { ...state, failure: failureFrom(error), failback: undefined };
}

/** Gives up a failback that would replace `primary`. */
function keepPrimary(state: SwitchoverState, primary: NodeId): SwitchoverState {
  return state.failback?.from === primary ? { ...state, failback: undefined } : state;
}

function onStepFailed(previous: SwitchoverState, step: Step, error: RollgateError): Transition {
  const state = { ...previous, blocker: error.message };
  if (!stopsPrimary(step) || !isRoutingError(error))
    return sleepOrReport(recordError(state, step, error), step);

  // Every attempt to pause the clients delays all of them, so back off exponentially.
  const failedClientPauses = state.failedClientPauses + 1;
  const backoffMs = retryDelayMs * 2 ** failedClientPauses;
  return remainingMs(state) > backoffMs
    ? sleep({ ...state, failedClientPauses }, backoffMs)
    : observe(giveUp({ ...state, failedClientPauses }, error));
}

function recordError(state: SwitchoverState, step: Step, error: RollgateError): SwitchoverState {
  if (step.kind === 'resume') return { ...state, failedPrimaryStarts: state.failedPrimaryStarts + 1 };
  if (step.kind === 'release' && error.code === 'ROUTER_REFUSED')
    return considerFailback(state, step.node, error);
  if (step.kind === 'rejoin') return keepPrimary(state, step.upstream);
  if (step.kind !== 'promote' && !stopsPrimary(step)) return state;
  // A shutdown continues after its timeout, so the fence may still complete.
  const isPermanent = !error.retryable && error.code !== 'HOST_STOP_TIMED_OUT';
  return { ...(isPermanent ? giveUp(state, error) : state), switchoverError: error.message };
}

/**
 * Starts a failback if paused clients cannot be routed to the new primary. The previous primary still has its guard,
 * because clients are released before it rejoins. It will catch up as a replica and then be promoted.
 */
function considerFailback(state: SwitchoverState, primary: NodeId, error: RollgateError): SwitchoverState {
  const { now, routerRejectedAt = now } = state;
  const { move, canPauseClients, isBackupWorker } = state.attempt;
  const previous = state.nodes.find((n) => n.node === move?.from && n.guard?.was === 'primary');
  const canFailBack = previous && previous.node !== primary && canPauseClients && !isBackupWorker;
  if (!canFailBack || now - routerRejectedAt < failbackAfterMs) return { ...state, routerRejectedAt };
  const failback = { from: primary, candidates: [previous.node] };
  return { ...state, routerRejectedAt, failback, failure: failureFrom(error), stopRequestedAt: undefined };
}

/** Returns why the switchover failed if `node` is the primary that it should have replaced. */
function failureIfPrimaryIs(node: NodeId, state: SwitchoverState): SwitchoverFailure | undefined {
  const { move } = state.attempt;
  if (move?.from !== node) return undefined;
  const failure = state.failure ?? notSwitchedOver(move, state);
  const message = `${failure.message}; the switchover was reverted and ${node} is the primary again`;
  return state.failback ? { ...failure, message } : failure;
}

/** Ends a round that made no progress. */
function sleepOrReport(state: SwitchoverState, step: Step): Transition {
  const primary = state.nodes.find((n) => n.kind === 'primary');
  if (!isReportDue(state, primary?.node))
    return sleep(state, step.kind === 'wait' ? Math.min(state.attempt.pollMs, maxPollMs) : retryDelayMs);
  return finish(state, {
    ...(primary && { primary: primary.node, epoch: primary.epoch }),
    ...(state.failure && !state.failback && { refused: state.failure }),
    waiting: state.blocker,
  });
}

function isReportDue(state: SwitchoverState, primary: NodeId | undefined): boolean {
  const { attempt, now, goal, blocker, failback } = state;
  if (now >= attempt.timeoutMs * usableShareOfAttempt) return true;
  // The switchover is still being pursued and has its own deadline, so do not interrupt it to report.
  if (goal && (primary === undefined || (primary === goal.from && !failback))) return false;
  // While a node accepts writes, there is time for the blocker to clear.
  if (primary !== undefined) return now >= attempt.startMs;
  if (now < reportAfterMs) return false;
  if (attempt.waitMs !== undefined) return now >= attempt.waitMs;
  // A blocker is not new if only its numbers, such as durations and process IDs, have changed.
  return blocker?.replaceAll(/\d+/g, '') !== attempt.reported?.replaceAll(/\d+/g, '');
}

// Entering a phase

function act(state: SwitchoverState, step: Step, command: ChangeCommand): Transition {
  return { state: { ...state, phase: { kind: 'acting', step } }, command };
}

function release(state: SwitchoverState, node: NodeId): Transition {
  return { state: { ...state, phase: { kind: 'releasing' } }, command: { kind: 'release', node } };
}

function sleep(state: SwitchoverState, ms: number): Transition {
  return { state: { ...state, phase: { kind: 'sleeping' } }, command: { kind: 'sleep', ms } };
}

function finish(state: SwitchoverState, outcome: SwitchoverOutcome): Transition {
  return { state: { ...state, phase: { kind: 'finished' } }, command: { kind: 'finish', outcome } };
}

// Derived values

const remainingMs = ({ attempt, now }: SwitchoverState): number =>
  (attempt.move?.timeoutMs ?? 0) - attempt.earlierAttemptsMs - now;

const stepTimeoutMs = (state: SwitchoverState): number => Math.max(minStepTimeoutMs, remainingMs(state));

const candidateDeadlinePassed = ({ attempt, now }: SwitchoverState): boolean =>
  attempt.earlierAttemptsMs + now >= candidateDeadlineMs;

const stopsPrimary = ({ kind }: Step): boolean => kind === 'fence' || kind === 'handover';

const completesSwitchover = (step: Step): boolean =>
  ['promote', 'release', 'rejoin', 'done'].includes(step.kind) ||
  (step.kind === 'wait' && step.lost === undefined);

const isRespondingReplica = (n: NodeState): boolean => n.kind === 'replica' && n.position !== undefined;

const fencedPrimaryIn = (nodes: readonly NodeState[]): StoppedPrimary | undefined =>
  nodes.filter((n) => n.kind === 'closed').find((n) => n.guard?.was === 'primary');
