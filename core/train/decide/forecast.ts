import { momentOf } from '../../schedule/openings.js';
import type { ReleaseTrainSpec } from '../spec.js';
import { isFinished, own, type Train, type TrainCluster } from '../state.js';
import { counted } from '../../format.js';
import { some } from '../words.js';
import { send } from './messages.js';
import { createChances, usualMs } from './openings.js';
import { iso, statusNow, told, type Turn, zoneOf } from './turn.js';

/** Before any run has been measured: a minute for each node, and its soak, ms. */
export const guessedMs = ({ upgrade }: ReleaseTrainSpec, { nodes }: TrainCluster): number =>
  nodes * (60_000 + upgrade.soak);

/**
 * When each run would begin and end if nothing failed and people approved at once; infinite where there is no opening. In ms since 1970.
 * @param takesMs `undefined`: nothing is left to do for the cluster
 * @param doneAt when a wave was done whose soak is not over, or `'soaked'`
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
  const chanceOf = createChances(train);
  const runs = new Map<string, { from: number; to: number }>();
  let time = now;
  for (const wave of train.spec.waves) {
    const members = train.fleet.clusters.filter((c) => c.wave === wave.name);
    const lanes = Array.from({ length: wave.atOnce }, () => time);
    const freeAt = new Map<string, number>();
    // As the train does it: whoever can begin first does.
    const waiting = members.flatMap((cluster) => {
      const ms = takesMs(cluster);
      return ms === undefined ? [] : [{ cluster, ms, keys: apartKeys(cluster, wave.apart) }];
    });
    while (waiting.length > 0) {
      const free = Math.min(...lanes);
      let next = { index: 0, from: Infinity };
      // Of those with one calendar, none begins before the first could if nothing kept it apart.
      const soonest = new Map<number | undefined, number>();
      waiting.some(({ cluster, ms, keys }, index) => {
        const open = soonest.get(cluster.calendar) ?? chanceOf(cluster, free, ms).from;
        soonest.set(cluster.calendar, open);
        if (open >= next.from) return false;
        const ready = keys.reduce((latest, key) => Math.max(latest, freeAt.get(key) ?? 0), open);
        const from = ready < next.from ? chanceOf(cluster, ready, ms).from : Infinity;
        if (from < next.from) next = { index, from };
        return from === free;
      });
      for (const { cluster, ms, keys } of waiting.splice(next.index, 1)) {
        const to = next.from + ms;
        runs.set(cluster.name, { from: next.from, to });
        lanes[lanes.indexOf(free)] = to;
        for (const key of keys) freeAt.set(key, to);
      }
    }
    const done = doneAt(wave.name);
    const end = Math.max(...lanes);
    time = done === 'soaked' || members.length === 0 ? end : Math.max(end, (done ?? end) + wave.soak);
  }
  return { runs, endsAt: time };
}

export const apartKeys = ({ apart = [] }: TrainCluster, labels: readonly string[]): readonly string[] =>
  labels.length === 0 ? [] : apart.filter((key) => labels.some((label) => key.startsWith(`${label}=`)));

export const deadlineOf = (train: Pick<Train, 'spec' | 'fleet'>): number =>
  train.spec.deadline === undefined ? Infinity : momentOf(train.spec.deadline, zoneOf(train), 'end');

const againMs = 6 * 3_600_000;

/** Say when the train will end, anew when people or a wave have changed something; and tell them once that it will be late. */
export function foresee(turn: Turn): void {
  const { train, progress, now } = turn;
  const of = `${progress.revision} ${progress.wave ?? ''} ${progress.status === 'waiting'} ${Math.min(progress.took.length, 1)}`;
  if (progress.forecast?.of === of && now - Date.parse(progress.forecast.at) < againMs) return;
  const usual = usualMs(progress.took);
  const { runs, endsAt } = forecast(
    train,
    now,
    (c) => (isFinished(statusNow(turn, c.name)) ? undefined : (usual ?? guessedMs(train.spec, c))),
    (wave) => {
      const { doneAt, soakedAt } = own(progress.waves, wave) ?? {};
      return soakedAt === undefined ? (doneAt === undefined ? undefined : Date.parse(doneAt)) : 'soaked';
    },
  );
  const deadline = deadlineOf(train);
  const late = [...runs].filter(([, { to }]) => to > deadline).map(([name]) => name);
  const minute = Math.ceil(endsAt / 60_000) * 60_000;
  const ends = Number.isFinite(endsAt)
    ? `estimated completion is ${told(turn, minute)}, assuming no failures and no time spent waiting for operators`
    : 'some clusters have no maintenance window within the next year';
  const misses =
    late.length === 0
      ? ''
      : `; ${counted(late.length, 'cluster')} will probably miss the ${train.spec.deadline ?? ''} deadline (${some(late)})`;
  progress.forecast = {
    at: turn.at,
    of,
    late: late.length,
    text: `${ends}${misses}`,
    ...(Number.isFinite(endsAt) && { endsAt: iso(endsAt) }),
  };
  if (late.length === 0 || progress.toldLate === train.spec.deadline) return;
  progress.toldLate = train.spec.deadline;
  send(turn, 'late', train.spec.deadline ?? '', `is behind schedule: ${ends}${misses}`);
}
