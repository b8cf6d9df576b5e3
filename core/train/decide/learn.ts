import { duration } from '../../text.js';
import type { ActionOutcome, SeenRun, Train, TrainAction } from '../state.js';
import { own, progressIn } from '../state.js';
import { clipped } from '../words.js';
import { change, note, progressOf, type Turn } from './turn.js';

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
const keptDurations = 15;

/** The clusters that the next decision needs a look at. */
export function asksOf(train: Train): RunAsk[] {
  const asking = [...train.underway, ...train.outcomes.map((o) => o.action)];
  // A look from before the end of a start would contradict it.
  const inFlight = new Set(
    asking.flatMap((a) => (a.kind === 'start' || a.kind === 'plan' ? [a.cluster] : [])),
  );
  return train.fleet.clusters.flatMap(({ name: cluster }): RunAsk[] => {
    const { status, attempt = 1, runId, startedAt: since, busy } = progressIn(train, cluster);
    if (inFlight.has(cluster)) return [];
    if (status === 'running') return [{ cluster, attempt, runId }];
    if (status === 'starting') return [{ cluster, attempt, since }];
    return status === 'pending' && (busy || !train.progress.isSurveyed) ? [{ cluster, attempt }] : [];
  });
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
  if (action.kind === 'plan') return learnPlan(turn, action, outcome);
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
      note(turn, `${cluster}: its run has started`);
    } else if (outcome.kind === 'late' || outcome.kind === 'busy') {
      backInLine(turn, cluster, outcome.kind === 'busy');
    } else if (outcome.kind === 'unknown') {
      change(turn, cluster, { why: clipped(outcome.why) });
      note(turn, `${cluster}: it is not known whether its run has started: ${outcome.why}`);
    } else if (outcome.kind === 'open' || outcome.kind === 'ended') learnRun(turn, cluster, outcome);
    return;
  }
  if (progressOf(turn, cluster).status !== 'running') return;
  if (outcome.kind === 'unknown') {
    note(turn, `${action.title}: ${outcome.why}`);
    // It is asked for again, and so is its opposite.
    if (action.kind !== 'reschedule') change(turn, cluster, { heldFor: '?' });
    else change(turn, cluster, { calendars: undefined });
  } else if (action.kind === 'release') change(turn, cluster, { heldFor: undefined });
  else if (action.kind === 'reschedule') change(turn, cluster, { calendars: action.calendars });
}

function learnPlan(
  turn: Turn,
  { cluster, of }: Extract<TrainAction, { kind: 'plan' }>,
  outcome: ActionOutcome,
): void {
  if (progressOf(turn, cluster).status !== 'pending') return;
  const refuse = (why: string): void => {
    change(turn, cluster, { status: 'refused', why: clipped(why), terms: undefined });
    note(turn, `${cluster} is refused: ${why}`);
  };
  if (outcome.kind === 'unknown') refuse(`no plan could be made: ${outcome.why}`);
  else if (outcome.kind === 'busy' || outcome.kind === 'open' || outcome.kind === 'ended')
    learnRun(turn, cluster, outcome);
  else if (outcome.kind !== 'planned') return;
  else if (outcome.plan === 'refused') refuse(outcome.why);
  else if (outcome.plan === 'done') change(turn, cluster, { status: 'already', terms: undefined });
  else {
    const { from, risks } = outcome;
    const hash = turn.digest(JSON.stringify([cluster, of, from, risks])).slice(0, 10);
    change(turn, cluster, {
      terms: { hash, of, at: turn.at, from: from.join(', '), ...(risks.length > 0 && { risks }) },
    });
  }
}

function backInLine(turn: Turn, cluster: string, isBusy: boolean): void {
  if (isBusy && !progressOf(turn, cluster).busy)
    note(turn, `${cluster} has a run of somebody else's, and waits for its end`);
  change(turn, cluster, {
    status: 'pending',
    busy: isBusy || undefined,
    startedAt: undefined,
    why: undefined,
  });
}

function learnRun(turn: Turn, cluster: string, seen: SeenRun, seenAt = turn.now): void {
  const was = progressOf(turn, cluster);
  if (seen.kind === 'unknown' || !['pending', 'starting', 'running'].includes(was.status)) return;
  if (seen.kind === 'ended') return learnEnd(turn, cluster, seen);
  if (seen.kind === 'open') {
    const { runId, startedAt } = seen;
    const waits = seen.waits && { ...seen.waits, why: clipped(seen.waits.why) };
    if (was.status !== 'running') note(turn, `${cluster}: its run was found in progress`);
    else if (waits && waits.phase !== was.waits?.phase) note(turn, `${cluster}: ${waits.why}`);
    // A run that goes on again may be news again.
    const known = waits?.phase === was.waits?.phase ? was.known : undefined;
    const isGoingOn =
      was.waits?.phase === 'blocked' ? known : (known ?? was.known?.filter((k) => k !== 'told'));
    change(turn, cluster, {
      status: 'running',
      runId,
      startedAt,
      waits,
      known: isGoingOn,
      busy: undefined,
      why: undefined,
    });
  } else if (was.status === 'running') {
    const why = 'its run is not in Temporal any more, and nobody has seen how it ended';
    learnEnd(turn, cluster, {
      kind: 'ended',
      runId: was.runId ?? '',
      startedAt: turn.at,
      endedAt: turn.at,
      outcome: 'cut-off',
      why,
    });
  } else if (was.status === 'pending' || seenAt > Date.parse(was.startedAt ?? '') + startWithinMs + skewMs) {
    // Whoever has worked on it may have changed it.
    if (was.busy && seen.kind === 'none') change(turn, cluster, { terms: undefined });
    backInLine(turn, cluster, seen.kind === 'busy');
  }
}

const endings = {
  ...{
    failed: 'its run has failed',
    aborted: 'its run was aborted',
    'rolled-back': 'it went back to its former version',
  },
  ...{ 'cut-off': 'its run was cut off', completed: 'its run has completed' },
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
    ...{ status, attempt, runId, startedAt, tookMs, acknowledged, lost, gapMs },
    ...(!isWell && { why: clipped(why), known: known?.filter((k) => k !== 'told') }),
  };
  if (status === 'done') turn.progress.took = [...turn.progress.took, tookMs].slice(-keptDurations);
  const took = duration(Math.round(tookMs / 1000) * 1000);
  const said = {
    done: `is done, in ${took}`,
    already: 'was on the target already',
    refused: `is refused: ${why}`,
    failed: `has failed: ${why}`,
  };
  note(turn, `${cluster} ${said[status]}`);
}
