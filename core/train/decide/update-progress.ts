import { duration } from '../../format.js';
import type {
  ActionOutcome,
  ApprovalTerms,
  ClusterAction,
  RunObservation,
  Train,
  TrainCluster,
} from '../state.js';
import { isInProgress, getOwn, storedProgress } from '../state.js';
import { clipText } from '../text.js';
import { updateCluster, planInputDigester, logEvent, progressOf, type Draft } from './draft.js';

/*
 * A release train upgrades many clusters, with one run (upgrade workflow) each. This module updates each
 * cluster's progress from the outcomes of earlier actions and the runs observed in Temporal. It reads the
 * stored state (`draft.train`, with operator requests in `wanted`) and writes `draft.progress`.
 *
 *   status           event                                     new status
 *   pending          plan finds nothing to change              already
 *   pending          plan fails                                refused
 *   pending          start is requested (in `wave.ts`)         starting
 *   starting         start succeeds                            running
 *   starting         start expired (`late`), or `busy`         pending
 *   starting         start has an `unknown` result             starting, until `applyRun` resolves it
 *   running          run ends                                  done, already, failed or refused
 *   failed, refused  operator retries                          pending, with the next `attempt`
 *
 * `known` prevents repeated alarms. `failed`, `lost` (writes) and `gap` (in writes) mean that this problem
 * has already halted the train, and `told` that operators were notified. The list is reset as follows:
 *
 * - An unrelated run ends: it is cleared, because `told` referred to that run being stuck.
 * - The run starts or stops waiting, or waits in another phase: it is cleared, because any problem is new.
 * - The run fails: only `told` is removed. The result is reported, but a run that halted the train while it
 *   was blocked does not halt it again for that failure.
 *
 * `heldFor` tracks the actions that pause (`hold`) and resume (`release`) a run:
 *
 *   undefined            The train has not paused the run.
 *   `halt 2`, `pause 7`  The train requested a pause for that halt or operator request.
 *   `?`                  The last action failed. This value is set but matches no cause, so the next
 *                        decision pauses or resumes the run, whichever is needed.
 */

/** Identifies the run to look up in Temporal for one cluster. */
export interface RunQuery {
  readonly cluster: string;
  readonly attempt: number;
  /** The run ID, if the train already knows it. */
  readonly runId?: string;
  /**
   * The time of an unconfirmed start request. The run may have finished since then, and other runs may have
   * followed it.
   */
  readonly since?: string;
}

/** A start request expires after this time. */
export const startWithinMs = 60_000;
/** The allowance for clock skew between workers. */
const skewMs = 30_000;
/**
 * After this many failed starts, the cluster is marked as refused instead of being retried silently forever.
 */
const maxFailedStarts = 3;
/**
 * An older plan is recomputed before its run starts. The limit exceeds the timeout of the planning activity.
 */
const maxPlanAgeMs = 1_200_000;
/** The median of this many recent run durations (`took`) predicts the duration of the next run. */
const maxDurations = 15;

/** Returns the runs that must be observed before the next decision. */
export function runQueries(train: Train): RunQuery[] {
  const actions = [...train.underway, ...train.outcomes.map((o) => o.action)];
  // Exclude clusters with a start or plan in flight, because the observation could predate the outcome and
  // contradict it.
  const inFlight = new Set(
    actions.flatMap((a) => (a.kind === 'start' || a.kind === 'plan' ? [a.cluster] : [])),
  );
  const queries: RunQuery[] = [];
  for (const { name: cluster } of train.fleet.clusters) {
    const { status, attempt = 1, runId, startedAt: since, busySince } = storedProgress(train, cluster);
    if (status === 'running') queries.push({ cluster, attempt, runId });
    else if (status === 'starting') queries.push({ cluster, attempt, since });
    else if (status === 'pending' && (busySince !== undefined || !train.progress.isSurveyed))
      queries.push({ cluster, attempt });
  }
  return queries.filter(({ cluster }) => !inFlight.has(cluster));
}

/** Applies action outcomes, observed runs and operator retries to the draft. */
export function updateProgress(
  draft: Draft,
  runs: Readonly<Record<string, RunObservation>>,
  observedAt: number,
): void {
  const { outcomes, wanted } = draft.train;
  for (const { action, outcome } of outcomes)
    if (action.kind !== 'notify') applyOutcome(draft, action, outcome);
  for (const [cluster, run] of Object.entries(runs)) applyRun(draft, cluster, run, observedAt);
  for (const cluster of Object.keys(wanted.retried)) {
    const { status, attempt = 1 } = progressOf(draft, cluster);
    if ((status === 'failed' || status === 'refused') && getOwn(wanted.retried, cluster) === attempt)
      draft.progress.clusters[cluster] = { status: 'pending', attempt: attempt + 1 };
  }
  // Until `isSurveyed` is set, every pending cluster is checked for runs left by a previous train.
  if (Object.values(runs).every((run) => run.kind !== 'unknown')) draft.progress.isSurveyed = true;
}

function applyOutcome(draft: Draft, action: ClusterAction, outcome: ActionOutcome): void {
  const { cluster } = action;
  if (action.kind === 'plan') {
    applyPlan(draft, action, outcome);
    return;
  }
  if (action.kind === 'start') {
    if (outcome.kind === 'started') {
      const { runId, startedAt } = outcome;
      updateCluster(draft, cluster, {
        status: 'running',
        runId,
        startedAt,
        calendars: action.calendars,
        why: undefined,
      });
      logEvent(draft, `Started the upgrade of ${cluster}`);
    } else if (outcome.kind === 'late' || outcome.kind === 'busy') {
      requeue(draft, cluster, outcome.kind === 'busy');
    } else if (outcome.kind === 'unknown') {
      updateCluster(draft, cluster, { why: outcome.why });
      logEvent(draft, `Could not confirm that the upgrade of ${cluster} started: ${outcome.why}`);
    } else if (outcome.kind === 'open' || outcome.kind === 'ended') applyRun(draft, cluster, outcome);
    return;
  }
  if (progressOf(draft, cluster).status !== 'running') return;
  if (outcome.kind === 'unknown') {
    logEvent(draft, `${action.title}: ${outcome.why}`);
    // The request may or may not have been applied. These values make the next decision send whichever
    // request is then needed.
    if (action.kind !== 'reschedule') updateCluster(draft, cluster, { heldFor: '?' });
    // `calendars` is a digest of the maintenance windows that the run is known to have received.
    else updateCluster(draft, cluster, { calendars: undefined });
  } else if (action.kind === 'release') {
    // Clear the stale `paused` phase, which would otherwise be mistaken for an operator's pause.
    const { waits } = progressOf(draft, cluster);
    updateCluster(draft, cluster, {
      heldFor: undefined,
      waits: waits?.phase === 'paused' ? undefined : waits,
    });
  } else if (action.kind === 'reschedule') updateCluster(draft, cluster, { calendars: action.calendars });
}

function applyPlan(
  draft: Draft,
  { cluster, of: digest, at }: Extract<ClusterAction, { kind: 'plan' }>,
  outcome: ActionOutcome,
): void {
  const { status, terms } = progressOf(draft, cluster);
  const member = draft.train.fleet.clusters.find((c) => c.name === cluster);
  // Ignore an outdated plan. Updated documents (`of` is their digest) may have fixed its failed checks.
  if (status !== 'pending' || !member || digest !== planInputDigester(draft)(member)) return;
  if (outcome.kind === 'unknown') markRefused(draft, cluster, `could not create a plan: ${outcome.why}`);
  else if (outcome.kind === 'busy' || outcome.kind === 'open' || outcome.kind === 'ended')
    applyRun(draft, cluster, outcome);
  else if (outcome.kind !== 'planned') return;
  else if (outcome.plan === 'refused') markRefused(draft, cluster, outcome.why);
  else if (outcome.plan === 'done') updateCluster(draft, cluster, { status: 'already', terms: undefined });
  else {
    // `terms` is the plan summary that an operator approves. `from` lists the versions to replace.
    const { from, risks } = outcome;
    const hash = draft.digest(JSON.stringify([cluster, digest, from, risks])).slice(0, 10);
    updateCluster(draft, cluster, {
      terms: { hash, of: digest, at, from: from.join(', '), ...(risks.length > 0 && { risks }) },
    });
    if (terms && terms.hash !== hash && terms.hash === getOwn(draft.train.wanted.approved, cluster))
      discardStalePlans(draft, member);
  }
}

/**
 * Discards the other stale approved plans of a wave after one plan has changed. The cause often affects
 * several clusters, and replanning them together requires only one new approval.
 */
function discardStalePlans(draft: Draft, { name: cluster, wave }: TrainCluster): void {
  logEvent(draft, `The plan for ${cluster} changed after it was approved, so a new approval is required`);
  for (const { name } of draft.train.fleet.clusters.filter((c) => c.wave === wave)) {
    const { status, terms } = progressOf(draft, name);
    const isApproved = terms !== undefined && terms.hash === getOwn(draft.train.wanted.approved, name);
    if (name !== cluster && status === 'pending' && isApproved && !isFresh(draft, terms))
      updateCluster(draft, name, { terms: undefined });
  }
}

export const isFresh = ({ now }: Draft, { at }: ApprovalTerms): boolean =>
  now - Date.parse(at) <= maxPlanAgeMs;

function markRefused(draft: Draft, cluster: string, reason: string): void {
  const { attempt } = progressOf(draft, cluster);
  draft.progress.clusters[cluster] = { status: 'refused', attempt, why: clipText(reason) };
  logEvent(draft, `The plan for ${cluster} was refused: ${reason}`);
}

/** Returns a cluster to `pending`. With `isBusy`, it waits for an unrelated run to end. */
function requeue(draft: Draft, cluster: string, isBusy: boolean): void {
  const { busySince } = progressOf(draft, cluster);
  if (isBusy && busySince === undefined)
    logEvent(draft, `Waiting for a run on ${cluster} that was not started by this train`);
  updateCluster(draft, cluster, {
    status: 'pending',
    busySince: isBusy ? (busySince ?? draft.at) : undefined,
    ...(!isBusy && { known: undefined }),
    startedAt: undefined,
    why: undefined,
  });
}

/**
 * Applies one observed run. `observedAt` is a lower bound for the time of the observation, in Unix
 * milliseconds.
 *
 * The train's own run is `open` or `ended`. If it does not exist, the observation is `busy` (an unrelated
 * run is in progress) or `none`. A failed lookup (`unknown`) changes nothing.
 *
 *   status    open     ended       none or busy
 *   pending   running  its result  pending
 *   starting  running  its result  pending after the request expires; refused at `maxFailedStarts`
 *   running   running  its result  failed
 */
function applyRun(draft: Draft, cluster: string, run: RunObservation, observedAt = draft.now): void {
  const previous = progressOf(draft, cluster);
  if (run.kind === 'unknown' || !(previous.status === 'pending' || isInProgress(previous.status))) return;
  if (run.kind === 'ended') {
    applyRunEnd(draft, cluster, run);
    return;
  }
  if (run.kind === 'open') {
    const { runId, startedAt } = run;
    const waits = run.waits && { ...run.waits, why: clipText(run.waits.why) };
    const isSamePhase = waits?.phase === previous.waits?.phase;
    if (previous.status !== 'running') logEvent(draft, `The upgrade of ${cluster} is already in progress`);
    else if (waits && !isSamePhase) logEvent(draft, `${cluster}: ${waits.why}`);
    updateCluster(draft, cluster, {
      status: 'running',
      runId,
      startedAt,
      waits,
      busySince: undefined,
      why: undefined,
      // After a phase change, the run can trigger a halt or notification again.
      known: isSamePhase ? previous.known : undefined,
    });
  } else if (previous.status === 'running') {
    applyRunEnd(draft, cluster, {
      kind: 'ended',
      runId: previous.runId ?? '',
      startedAt: previous.startedAt ?? draft.at,
      endedAt: draft.at,
      outcome: 'cut-off',
      why: 'the run no longer exists in Temporal, and its outcome is unknown',
    });
  } else if (previous.status === 'pending') {
    // The unrelated run may have changed the cluster, so discard its plan.
    if (previous.busySince !== undefined && run.kind === 'none')
      updateCluster(draft, cluster, { terms: undefined });
    requeue(draft, cluster, run.kind === 'busy');
  } else if (observedAt > Date.parse(previous.startedAt ?? '') + startWithinMs + skewMs) {
    // The start was never confirmed. Its request expired before this observation, so it can no longer create
    // a run and is safe to repeat.
    const misses = (previous.misses ?? 0) + 1;
    if (misses >= maxFailedStarts) {
      markRefused(draft, cluster, `could not start the run: ${previous.why ?? ''}`);
      return;
    }
    updateCluster(draft, cluster, { misses });
    requeue(draft, cluster, run.kind === 'busy');
  }
}

const endings = {
  failed: 'the run failed',
  aborted: 'the run was aborted',
  'rolled-back': 'the cluster was rolled back to its previous version',
  'cut-off': 'the run was terminated before it finished',
  completed: 'the run completed',
} as const;

/**
 * Records a run's result, including its acknowledged and lost test writes and the longest gap between them.
 * `plan: 'done'` means that the run found nothing to change.
 */
function applyRunEnd(draft: Draft, cluster: string, run: Extract<RunObservation, { kind: 'ended' }>): void {
  const { runId, startedAt, outcome, plan, acknowledged, lost, gapMs } = run;
  const { attempt, known } = progressOf(draft, cluster);
  const succeeded = outcome === 'completed' && (lost ?? 0) === 0;
  const successStatus = plan === 'done' ? 'already' : 'done';
  const failureStatus = plan === 'refused' ? 'refused' : 'failed';
  const status = succeeded ? successStatus : failureStatus;
  const tookMs = Date.parse(run.endedAt) - Date.parse(startedAt);
  const reason =
    status === 'refused'
      ? (run.why ?? '')
      : `${endings[outcome]}${run.why === undefined ? '' : `: ${run.why}`}`;
  // Replace the whole record to drop the fields of a running upgrade, which keeps the state of large fleets
  // small.
  draft.progress.clusters[cluster] = {
    status,
    attempt,
    runId,
    startedAt,
    tookMs,
    acknowledged,
    lost,
    gapMs,
    ...(!succeeded && { why: clipText(reason), known: known?.filter((k) => k !== 'told') }),
  };
  if (lost) draft.progress.lost = (draft.progress.lost ?? 0) + lost;
  if (status === 'done') draft.progress.took = [...draft.progress.took, tookMs].slice(-maxDurations);
  const elapsed = duration(Math.round(tookMs / 1000) * 1000);
  const texts = {
    done: `was upgraded in ${elapsed}`,
    already: 'already runs the target version',
    refused: `failed its plan checks: ${reason}`,
    failed: `failed: ${reason}`,
  };
  logEvent(draft, `${cluster} ${texts[status]}`);
}
