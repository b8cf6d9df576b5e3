import { type Openness, opennessAt } from '../../schedule/openings.js';
import type { Train, TrainCluster } from '../state.js';
import { calendarsOf } from './draft.js';

/**
 * An interval in which a run can start, in Unix milliseconds. `from` is infinite if there is none within a
 * year.
 */
export interface StartSlot {
  readonly from: number;
  readonly to: number;
  /** The reason that the run cannot start immediately, if any. */
  readonly why?: string;
}

export const medianRunMs = (durations: readonly number[]): number | undefined =>
  durations.toSorted((a, b) => a - b)[Math.floor(durations.length / 2)];

/**
 * Creates a function that returns a cluster's next start slot. A run starts only if it is likely to finish in
 * the same window, so that few clusters are left partly upgraded. The first half of a window always
 * qualifies; otherwise a long run could never start.
 */
export function createSlotFinder(
  train: Pick<Train, 'spec' | 'fleet'>,
): (cluster: TrainCluster, time: number, durationMs: number) => StartSlot {
  // Cache by calendar, because hundreds of clusters share a few calendars and query the same days.
  const cache = new Map<number | undefined, { from: number; to: number; openness: Openness }[]>();
  const opennessOf = (cluster: TrainCluster, time: number): Openness => {
    const spans = cache.get(cluster.calendar) ?? [];
    const span = spans.findLast(({ from, to }) => from <= time && time < to);
    if (span) return span.openness;
    const openness = opennessAt(calendarsOf(train, cluster), time);
    const to = openness.kind === 'open' ? openness.to : (openness.next ?? never).from;
    cache.set(cluster.calendar, [...spans, { from: time, to, openness }]);
    return openness;
  };
  return (cluster, time, durationMs) => {
    const openness = opennessOf(cluster, time);
    if (openness.kind === 'closed') return { ...(openness.next ?? never), why: openness.why };
    const { from, to } = openness;
    if (to - time > Math.min(durationMs, (to - from) / 2)) return { from: time, to };
    const after = opennessOf(cluster, to);
    return {
      ...(after.kind === 'open' ? after : (after.next ?? never)),
      why: 'too close to the end of the maintenance window to complete a run',
    };
  };
}

const never = { from: Infinity, to: Infinity };
