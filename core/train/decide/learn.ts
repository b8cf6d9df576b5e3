import { duration } from '../../format.js';
import type { ActionOutcome, SeenRun, Terms, Train, TrainAction, TrainCluster } from '../state.js';
import { isInProgress, own, progressIn } from '../state.js';
import { clipped } from '../words.js';
import { change, documentsOf, note, progressOf, type Turn } from './turn.js';

/** What is to be found out of one cluster. */
export interface RunAsk {
  readonly cluster: string;
  readonly attempt: number;
  /** The run that the train knows of. */
  readonly runId?: string;
  /** A start was asked for at this time: its run may have ended since, and others may have followed it. */
  readonly since?: string;
}

/** A start that has not come by then does not come any more, ms. */
export const startWithinMs = 60_000;
/** For the clocks of two workers to differ, ms. */
const skewMs = 30_000;
/** What has kept so many starts from happening is no accident, and would else be tried for ever with nobody told. */
const mostMisses = 3;
/** A cluster whose plan was asked for before that is planned again before it starts; longer than a plan may take, ms. */
const freshPlanMs = 1_200_000;
const keptDurations = 15;

/** The clusters that the next decision needs a look at. */
export function asksOf(train: Train): RunAsk[] {
  const asking = [...train.underway, ...train.outcomes.map((o) => o.action)];
  // A look from before the end of a start would contradict it.
  const inFlight = new Set(
    asking.flatMap((a) => (a.kind === 'start' || a.kind === 'plan' ? [a.cluster] : [])),
  );
  const asks: RunAsk[] = [];
  for (const { name: cluster } of train.fleet.clusters) {
    const { status, attempt = 1, runId, startedAt: since, busySince } = progressIn(train, cluster);
    if (status === 'running') asks.push({ cluster, attempt, runId });
    else if (status === 'starting') asks.push({ cluster, attempt, since });
    else if (status === 'pending' && (busySince !== undefined || !train.progress.isSurveyed))
      asks.push({ cluster, attempt });
  }
  return asks.filter(({ cluster }) => !inFlight.has(cluster));
}

/** Take what came of actions, what was seen, and whom people have given another attempt. */
export function learn(turn: Turn, runs: Readonly<Record<string, SeenRun>>, seenAt: number): void {
  const { outcomes, wanted } = turn.train;
  for (const { action, outcome } of outcomes)
    if (action.kind !== 'notify') learnOutcome(turn, action, outcome);
  for (const [cluster, seen] of Object.entries(runs)) learnRun(turn, cluster, seen, seenAt);
  for (const cluster of Object.keys(wanted.retried)) {
    const { status, attempt = 1 } = progressOf(turn, cluster);
    if ((status === 'failed' || status === 'refused') && own(wanted.retried, cluster) === attempt)
      turn.progress.clusters[cluster] = { status: 'pending', attempt: attempt + 1 };
  }
  if (Object.values(runs).every((seen) => seen.kind !== 'unknown')) turn.progress.isSurveyed = true;
}

function learnOutcome(
  turn: Turn,
  action: Exclude<TrainAction, { kind: 'notify' }>,
  outcome: ActionOutcome,
): void {
  const { cluster } = action;
  if (action.kind === 'plan') {
    learnPlan(turn, action, outcome);
    return;
  }
  if (action.kind === 'start') {
    if (outcome.kind === 'started') {
      const { runId, startedAt } = outcome;
      change(turn, cluster, {
        status: 'running',
        runId,
        startedAt,
        calendars: action.calendars,
        why: undefined,
      });
      note(turn, `Started the upgrade of ${cluster}`);
    } else if (outcome.kind === 'late' || outcome.kind === 'busy') {
      backInLine(turn, cluster, outcome.kind === 'busy');
    } else if (outcome.kind === 'unknown') {
      change(turn, cluster, { why: outcome.why });
      note(turn, `Could not confirm that the upgrade of ${cluster} started: ${outcome.why}`);
    } else if (outcome.kind === 'open' || outcome.kind === 'ended') learnRun(turn, cluster, outcome);
    return;
  }
  if (progressOf(turn, cluster).status !== 'running') return;
  if (outcome.kind === 'unknown') {
    note(turn, `${action.title}: ${outcome.why}`);
    // It is asked for again, and so is its opposite.
    if (action.kind !== 'reschedule') change(turn, cluster, { heldFor: '?' });
    else change(turn, cluster, { calendars: undefined });
  } else if (action.kind === 'release') {
    // That it is paused was seen before this, and would pass for the pause of a person.
    const { waits } = progressOf(turn, cluster);
    change(turn, cluster, { heldFor: undefined, waits: waits?.phase === 'paused' ? undefined : waits });
  } else if (action.kind === 'reschedule') change(turn, cluster, { calendars: action.calendars });
}

function learnPlan(
  turn: Turn,
  { cluster, of, at }: Extract<TrainAction, { kind: 'plan' }>,
  outcome: ActionOutcome,
): void {
  const { status, terms } = progressOf(turn, cluster);
  const member = turn.train.fleet.clusters.find((c) => c.name === cluster);
  // An update has come meanwhile: it may have mended what this plan refuses.
  if (status !== 'pending' || !member || of !== documentsOf(turn)(member)) return;
  if (outcome.kind === 'unknown') refuse(turn, cluster, `could not create a plan: ${outcome.why}`);
  else if (outcome.kind === 'busy' || outcome.kind === 'open' || outcome.kind === 'ended')
    learnRun(turn, cluster, outcome);
  else if (outcome.kind !== 'planned') return;
  else if (outcome.plan === 'refused') refuse(turn, cluster, outcome.why);
  else if (outcome.plan === 'done') change(turn, cluster, { status: 'already', terms: undefined });
  else {
    const { from, risks } = outcome;
    const hash = turn.digest(JSON.stringify([cluster, of, from, risks])).slice(0, 10);
    change(turn, cluster, {
      terms: { hash, of, at, from: from.join(', '), ...(risks.length > 0 && { risks }) },
    });
    if (terms && terms.hash !== hash && terms.hash === own(turn.train.wanted.approved, cluster))
      lapse(turn, member);
  }
}

/** What has changed one cluster has often changed more: all are planned again, so that a person is asked once, and not for each. */
function lapse(turn: Turn, { name: cluster, wave }: TrainCluster): void {
  note(turn, `The plan for ${cluster} changed after it was approved, so a new approval is required`);
  for (const { name } of turn.train.fleet.clusters.filter((c) => c.wave === wave)) {
    const { status, terms } = progressOf(turn, name);
    if (
      status === 'pending' &&
      terms &&
      !isFresh(turn, terms) &&
      terms.hash === own(turn.train.wanted.approved, name) &&
      name !== cluster
    )
      change(turn, name, { terms: undefined });
  }
}

export const isFresh = ({ now }: Turn, { at }: Terms): boolean => now - Date.parse(at) <= freshPlanMs;

function refuse(turn: Turn, cluster: string, why: string): void {
  const { attempt } = progressOf(turn, cluster);
  turn.progress.clusters[cluster] = { status: 'refused', attempt, why: clipped(why) };
  note(turn, `The plan for ${cluster} was refused: ${why}`);
}

function backInLine(turn: Turn, cluster: string, isBusy: boolean): void {
  const { busySince } = progressOf(turn, cluster);
  if (isBusy && busySince === undefined)
    note(turn, `Waiting for a run on ${cluster} that was not started by this train`);
  change(turn, cluster, {
    status: 'pending',
    busySince: isBusy ? (busySince ?? turn.at) : undefined,
    ...(!isBusy && { known: undefined }),
    startedAt: undefined,
    why: undefined,
  });
}

/** @param seenAt not later than the look, ms since 1970 */
function learnRun(turn: Turn, cluster: string, seen: SeenRun, seenAt = turn.now): void {
  const was = progressOf(turn, cluster);
  if (seen.kind === 'unknown' || !(was.status === 'pending' || isInProgress(was.status))) return;
  if (seen.kind === 'ended') {
    learnEnd(turn, cluster, seen);
    return;
  }
  if (seen.kind === 'open') {
    const { runId, startedAt } = seen;
    const waits = seen.waits && { ...seen.waits, why: clipped(seen.waits.why) };
    const isAsBefore = waits?.phase === was.waits?.phase;
    if (was.status !== 'running') note(turn, `The upgrade of ${cluster} is already in progress`);
    else if (waits && !isAsBefore) note(turn, `${cluster}: ${waits.why}`);
    change(turn, cluster, {
      status: 'running',
      runId,
      startedAt,
      waits,
      busySince: undefined,
      why: undefined,
      // A run that has gone on may be news again.
      known: isAsBefore ? was.known : undefined,
    });
  } else if (was.status === 'running') {
    learnEnd(turn, cluster, {
      kind: 'ended',
      runId: was.runId ?? '',
      startedAt: was.startedAt ?? turn.at,
      endedAt: turn.at,
      outcome: 'cut-off',
      why: 'the run no longer exists in Temporal, and its outcome is unknown',
    });
  } else if (was.status === 'pending') {
    // Whoever has worked on it may have changed it.
    if (was.busySince !== undefined && seen.kind === 'none') change(turn, cluster, { terms: undefined });
    backInLine(turn, cluster, seen.kind === 'busy');
  } else if (seenAt > Date.parse(was.startedAt ?? '') + startWithinMs + skewMs) {
    const misses = (was.misses ?? 0) + 1;
    if (misses >= mostMisses) {
      refuse(turn, cluster, `could not start the run: ${was.why ?? ''}`);
      return;
    }
    change(turn, cluster, { misses });
    backInLine(turn, cluster, seen.kind === 'busy');
  }
}

const endings = {
  failed: 'the run failed',
  aborted: 'the run was aborted',
  'rolled-back': 'the cluster was rolled back to its previous version',
  'cut-off': 'the run was terminated before it finished',
  completed: 'the run completed',
} as const;

function learnEnd(turn: Turn, cluster: string, seen: Extract<SeenRun, { kind: 'ended' }>): void {
  const { runId, startedAt, outcome, plan, acknowledged, lost, gapMs } = seen;
  const { attempt, known } = progressOf(turn, cluster);
  const isWell = outcome === 'completed' && (lost ?? 0) === 0;
  const status = isWell ? (plan === 'done' ? 'already' : 'done') : plan === 'refused' ? 'refused' : 'failed';
  const tookMs = Date.parse(seen.endedAt) - Date.parse(startedAt);
  const why =
    status === 'refused'
      ? (seen.why ?? '')
      : `${endings[outcome]}${seen.why === undefined ? '' : `: ${seen.why}`}`;
  // Whole anew: what a run in progress needs would fill the state of a thousand clusters.
  turn.progress.clusters[cluster] = {
    status,
    attempt,
    runId,
    startedAt,
    tookMs,
    acknowledged,
    lost,
    gapMs,
    ...(!isWell && { why: clipped(why), known: known?.filter((k) => k !== 'told') }),
  };
  if (lost) turn.progress.lost = (turn.progress.lost ?? 0) + lost;
  if (status === 'done') turn.progress.took = [...turn.progress.took, tookMs].slice(-keptDurations);
  const took = duration(Math.round(tookMs / 1000) * 1000);
  const said = {
    done: `was upgraded in ${took}`,
    already: 'already runs the target version',
    refused: `failed its plan checks: ${why}`,
    failed: `failed: ${why}`,
  };
  note(turn, `${cluster} ${said[status]}`);
}
