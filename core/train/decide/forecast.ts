import { counted } from '../../format.js';
import { parseLocalTime } from '../../schedule/openings.js';
import type { ReleaseTrainSpec } from '../spec.js';
import { getOwn, isFinished, type Train, type TrainCluster } from '../state.js';
import { shortList } from '../text.js';
import { currentStatus, type Draft, formatTrainTime, iso, progressOf, zoneOf } from './draft.js';
import { queueNotification } from './messages.js';
import { createSlotFinder, medianRunMs } from './start-slots.js';
import { operationOf, runSettingsOf } from '../operation.js';

/*
 * The forecast simulates the run of each cluster, wave by wave, with the concurrency limits, anti-affinity
 * labels and maintenance windows.
 */

/** Estimates the duration of a run before any has been measured. */
export const estimateRunMs = (spec: ReleaseTrainSpec, { nodes }: TrainCluster): number =>
  nodes * (operationOf(spec).nodeMs + runSettingsOf(spec).soak);

/**
 * Returns the start and end of each run in Unix milliseconds, assuming no failures and immediate approvals. A
 * time is infinite if no maintenance window opens.
 * @param takesMs Returns the duration of a cluster's run, or `undefined` if it needs none.
 * @param doneAt Returns when a wave finished, `'soaked'` if its soak period is also over, or `undefined` if
 * it is unfinished.
 */
export function forecast(
  train: Pick<Train, 'spec' | 'fleet'>,
  now: number,
  takesMs: (cluster: TrainCluster) => number | undefined,
  doneAt: (wave: string) => number | 'soaked' | undefined = () => undefined,
): {
  readonly runs: ReadonlyMap<string, { readonly from: number; readonly to: number }>;
  readonly endsAt: number;
} {
  const findSlot = createSlotFinder(train);
  const runs = new Map<string, { from: number; to: number }>();
  let time = now;
  for (const wave of train.spec.waves) {
    const members = train.fleet.clusters.filter((c) => c.wave === wave.name);
    const { atOnce: maxConcurrent, apart: antiAffinityLabels } = wave;
    // Each lane executes one run at a time.
    const laneFreeAt = Array.from({ length: maxConcurrent }, () => time);
    const labelFreeAt = new Map<string, number>();
    const queue = members.flatMap((cluster): QueuedRun[] => {
      const ms = takesMs(cluster);
      return ms === undefined ? [] : [{ cluster, ms, labels: antiAffinityKeys(cluster, antiAffinityLabels) }];
    });
    while (queue.length > 0) {
      const firstFreeAt = Math.min(...laneFreeAt);
      const { index, from } = firstToStart(queue, firstFreeAt, labelFreeAt, findSlot);
      for (const { cluster, ms, labels } of queue.splice(index, 1)) {
        const to = from + ms;
        runs.set(cluster.name, { from, to });
        laneFreeAt[laneFreeAt.indexOf(firstFreeAt)] = to;
        for (const label of labels) labelFreeAt.set(label, to);
      }
    }
    // The next wave starts after the soak period, which counts from the actual finish time if there is one.
    const done = doneAt(wave.name);
    const end = Math.max(...laneFreeAt);
    time = done === 'soaked' || members.length === 0 ? end : Math.max(end, (done ?? end) + wave.soak);
  }
  return { runs, endsAt: time };
}

interface QueuedRun {
  readonly cluster: TrainCluster;
  readonly ms: number;
  readonly labels: readonly string[];
}

/** Selects the run that its maintenance windows and labels allow to start first, as the real train does. */
function firstToStart(
  queue: readonly QueuedRun[],
  notBefore: number,
  labelFreeAt: ReadonlyMap<string, number>,
  findSlot: ReturnType<typeof createSlotFinder>,
): { index: number; from: number } {
  let best = { index: 0, from: Infinity };
  // The next opening of a calendar is a lower bound for all its clusters, which prunes the search.
  const openings = new Map<number | undefined, number>();
  for (const [index, { cluster, ms, labels }] of queue.entries()) {
    const opensAt = openings.get(cluster.calendar) ?? findSlot(cluster, notBefore, ms).from;
    openings.set(cluster.calendar, opensAt);
    if (opensAt >= best.from) continue;
    const readyAt = labels.reduce((latest, label) => Math.max(latest, labelFreeAt.get(label) ?? 0), opensAt);
    const from = readyAt < best.from ? findSlot(cluster, readyAt, ms).from : Infinity;
    if (from < best.from) best = { index, from };
    if (from === notBefore) break;
  }
  return best;
}

export const antiAffinityKeys = (
  { apart = [] }: TrainCluster,
  labels: readonly string[],
): readonly string[] =>
  labels.length === 0 ? [] : apart.filter((key) => labels.some((label) => key.startsWith(`${label}=`)));

export const deadlineOf = (train: Pick<Train, 'spec' | 'fleet'>): number =>
  train.spec.deadline === undefined ? Infinity : parseLocalTime(train.spec.deadline, zoneOf(train), 'end');

const refreshMs = 6 * 3_600_000;

/**
 * Refreshes the forecast after an operator request, a change of wave or waiting status, or the first measured
 * run, and at least every six hours. Notifies operators once per deadline if the train will miss it.
 */
export function updateForecast(draft: Draft): void {
  const { train, progress, now } = draft;
  const { took: runDurations, toldLate: reportedDeadline } = progress;
  const cacheKey = `${progress.revision} ${progress.wave ?? ''} ${progress.status === 'waiting'} ${Math.min(runDurations.length, 1)}`;
  if (progress.forecast?.of === cacheKey && now - Date.parse(progress.forecast.at) < refreshMs) return;
  const medianMs = medianRunMs(runDurations);
  const { runs, endsAt } = forecast(
    train,
    now,
    (c) =>
      isFinished(currentStatus(draft, c.name)) || progressOf(draft, c.name).finalization
        ? undefined
        : (medianMs ?? estimateRunMs(train.spec, c)),
    (wave) => {
      const { doneAt, soakedAt } = getOwn(progress.waves, wave) ?? {};
      if (soakedAt !== undefined) return 'soaked';
      return doneAt === undefined ? undefined : Date.parse(doneAt);
    },
  );
  const deadline = deadlineOf(train);
  const late = [...runs].filter(([, { to }]) => to > deadline).map(([name]) => name);
  const minute = Math.ceil(endsAt / 60_000) * 60_000;
  const estimate = Number.isFinite(endsAt)
    ? `estimated completion is ${formatTrainTime(draft, minute)}, assuming no failures and no time spent waiting for operators`
    : 'some clusters have no maintenance window within the next year';
  const warning =
    late.length === 0
      ? ''
      : `; ${counted(late.length, 'cluster')} will probably miss the ${train.spec.deadline ?? ''} deadline (${shortList(late)})`;
  progress.forecast = {
    at: draft.at,
    of: cacheKey,
    late: late.length,
    text: `${estimate}${warning}`,
    ...(Number.isFinite(endsAt) && { endsAt: iso(endsAt) }),
  };
  if (late.length === 0 || reportedDeadline === train.spec.deadline) return;
  progress.toldLate = train.spec.deadline;
  queueNotification(draft, 'late', train.spec.deadline ?? '', `is behind schedule: ${estimate}${warning}`);
}
