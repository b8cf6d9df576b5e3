import { parseLocalTime } from '../../schedule/openings.js';
import type { ReleaseTrainSpec } from '../spec.js';
import { isFinished, getOwn, type Train, type TrainCluster } from '../state.js';
import { counted } from '../../format.js';
import { shortList } from '../text.js';
import { queueNotification } from './messages.js';
import { createSlotFinder, medianRunMs } from './start-slots.js';
import { iso, currentStatus, formatTrainTime, type Draft, zoneOf } from './draft.js';

/*
 * Estimates when a release train will finish, by simulating its waves with their concurrency limits,
 * anti-affinity labels and maintenance windows.
 *
 * A release train upgrades many clusters in waves, with one run (upgrade workflow) per cluster. A wave has at
 * most `atOnce` concurrent runs, never two that share a value of an `apart` label, and is followed by a
 * waiting period (`soak`). `findSlot` returns the earliest start that a cluster's maintenance windows (its
 * `calendar`) allow. `progress.took` holds the durations of recent runs.
 */

/** Estimates the duration of a run before any has been measured: one minute plus the soak period per node. */
export const estimateRunMs = ({ upgrade }: ReleaseTrainSpec, { nodes }: TrainCluster): number =>
  nodes * (60_000 + upgrade.soak);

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
    // A lane is one of the wave's concurrent slots. `freeAt` holds the same times per anti-affinity label.
    const laneFreeAt = Array.from({ length: wave.atOnce }, () => time);
    const freeAt = new Map<string, number>();
    // Like the real train, the simulation always picks the cluster that can start first.
    const waiting = members.flatMap((cluster) => {
      const ms = takesMs(cluster);
      return ms === undefined ? [] : [{ cluster, ms, keys: antiAffinityKeys(cluster, wave.apart) }];
    });
    while (waiting.length > 0) {
      const free = Math.min(...laneFreeAt);
      let next = { index: 0, from: Infinity };
      // The next opening of a calendar is a lower bound for all its clusters, which prunes the search.
      const soonest = new Map<number | undefined, number>();
      waiting.some(({ cluster, ms, keys }, index) => {
        const open = soonest.get(cluster.calendar) ?? findSlot(cluster, free, ms).from;
        soonest.set(cluster.calendar, open);
        if (open >= next.from) return false;
        const ready = keys.reduce((latest, key) => Math.max(latest, freeAt.get(key) ?? 0), open);
        const from = ready < next.from ? findSlot(cluster, ready, ms).from : Infinity;
        if (from < next.from) next = { index, from };
        // Stop searching, because no cluster can start before the lane is free.
        return from === free;
      });
      for (const { cluster, ms, keys } of waiting.splice(next.index, 1)) {
        const to = next.from + ms;
        runs.set(cluster.name, { from: next.from, to });
        laneFreeAt[laneFreeAt.indexOf(free)] = to;
        for (const key of keys) freeAt.set(key, to);
      }
    }
    // The next wave starts after the soak period, which counts from the actual finish time if there is one.
    const done = doneAt(wave.name);
    const end = Math.max(...laneFreeAt);
    time = done === 'soaked' || members.length === 0 ? end : Math.max(end, (done ?? end) + wave.soak);
  }
  return { runs, endsAt: time };
}

/** Returns the cluster's `label=value` pairs for the given anti-affinity labels. */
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
  const cacheKey = `${progress.revision} ${progress.wave ?? ''} ${progress.status === 'waiting'} ${Math.min(progress.took.length, 1)}`;
  if (progress.forecast?.of === cacheKey && now - Date.parse(progress.forecast.at) < refreshMs) return;
  const medianMs = medianRunMs(progress.took);
  const { runs, endsAt } = forecast(
    train,
    now,
    (c) =>
      isFinished(currentStatus(draft, c.name)) ? undefined : (medianMs ?? estimateRunMs(train.spec, c)),
    (wave) => {
      const { doneAt, soakedAt } = getOwn(progress.waves, wave) ?? {};
      return soakedAt === undefined ? (doneAt === undefined ? undefined : Date.parse(doneAt)) : 'soaked';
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
  if (late.length === 0 || progress.toldLate === train.spec.deadline) return;
  progress.toldLate = train.spec.deadline;
  queueNotification(draft, 'late', train.spec.deadline ?? '', `is behind schedule: ${estimate}${warning}`);
}
