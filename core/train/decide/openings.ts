import { type Openness, opennessAt } from '../../schedule/openings.js';
import type { Train, TrainCluster } from '../state.js';
import { calendarsOf } from './turn.js';

/** When a run may begin; `from` is infinite where no opening is within a year. */
export interface Chance {
  readonly from: number;
  /** The end of that opening. */
  readonly to: number;
  /** Why not at once. */
  readonly why?: string;
}

/** How long a run is likely to take, by the last ones, ms; `undefined`: none has ended. */
export const usualMs = (took: readonly number[]): number | undefined =>
  took.toSorted((a, b) => a - b)[Math.floor(took.length / 2)];

/**
 * A run begins only where it is likely to end in the same opening, so that few wait half-way. One that takes longer than half of an
 * opening begins in its first half, or it never would.
 */
export function createChances(
  train: Pick<Train, 'spec' | 'fleet'>,
): (cluster: TrainCluster, time: number, takesMs: number) => Chance {
  // Hundreds of clusters have a few calendars, and ask about the same days.
  const last = new Map<number | undefined, { readonly asked: number; readonly openness: Openness }>();
  const opennessOf = (cluster: TrainCluster, time: number): Openness => {
    const { asked = Infinity, openness } = last.get(cluster.calendar) ?? {};
    const holdsUntil = openness?.kind === 'open' ? openness.to : asked + 1;
    if (openness && asked <= time && time < holdsUntil) return openness;
    const found = opennessAt(calendarsOf(train, cluster), time);
    last.set(cluster.calendar, { asked: time, openness: found });
    return found;
  };
  return (cluster, time, takesMs) => {
    const openness = opennessOf(cluster, time);
    if (openness.kind === 'closed') return { ...(openness.next ?? never), why: openness.why };
    const { from, to } = openness;
    if (to - time > Math.min(takesMs, (to - from) / 2)) return { from: time, to };
    const after = opennessAt(calendarsOf(train, cluster), to);
    return {
      ...(after.kind === 'open' ? after : (after.next ?? never)),
      why: 'too near the end of the window for a whole run',
    };
  };
}

const never = { from: Infinity, to: Infinity };
