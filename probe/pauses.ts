import type { Gap, ProbeBucket } from '../core/index.js';

export interface Span {
  /** ms since 1970. */
  readonly from: number;
  readonly to: number;
}

export const gapOf = ({ from, to }: Span): Gap => ({
  ms: Math.round(to - from),
  from: new Date(from).toISOString(),
  to: new Date(to).toISOString(),
});

export const lengthOf = ({ from, to }: Span): number => to - from;

export const kept = 20;

/** The longest spans seen, the longest first, at most twenty. */
export function createLongest() {
  const spans: Span[] = [];
  return {
    spans: spans as readonly Span[],
    offer(span: Span): void {
      const shortest = spans[kept - 1];
      if (shortest && lengthOf(shortest) >= lengthOf(span)) return;
      const index = spans.findIndex((other) => lengthOf(other) < lengthOf(span));
      spans.splice(index === -1 ? spans.length : index, 0, span);
      spans.length = Math.min(spans.length, kept);
    },
  };
}

/**
 * Pauses between acknowledgements of all clients together, within one session of the probe at a time. A session
 * begins with its first attempt. A pause that no acknowledgement ended counts up to the last moment at which the
 * probe was seen alive: an outage that outlasts the probe is not hidden, and time without a probe is not counted.
 */
export function createPauses() {
  const longest = createLongest();
  let since: number | undefined;
  const pause = (to: number): number => {
    if (since === undefined) return 0;
    if (to > since) longest.offer({ from: since, to });
    return to - since;
  };
  return {
    longest: longest.spans,
    /** Ignored within a session. */
    attempted(at: number): void {
      since ??= at;
    },
    /** @returns the pause that it ends, ms */
    acknowledged(at: number): number {
      const ms = pause(at);
      if (since !== undefined) since = at;
      return ms;
    },
    /** The session is over, or its clients were told to stop. @returns the pause that was open, ms */
    over(at: number): number {
      const ms = pause(Math.max(at, since ?? at));
      since = undefined;
      return ms;
    },
  };
}

const most = 1000;

interface Counts {
  acknowledged: number;
  failed: number;
  longestGapMs: number;
}

/** The record by seconds. When a run has more than a thousand, neighbours are merged, again and again. */
export function createBuckets() {
  let width = 1000;
  let buckets = new Map<number, Counts>();

  const widen = (): void => {
    width *= 2;
    const former = buckets;
    buckets = new Map();
    for (const [index, counts] of former) {
      const merged = at(Math.floor(index / 2));
      merged.acknowledged += counts.acknowledged;
      merged.failed += counts.failed;
      merged.longestGapMs = Math.max(merged.longestGapMs, counts.longestGapMs);
    }
  };
  const at = (index: number): Counts => {
    const counts = buckets.get(index) ?? { acknowledged: 0, failed: 0, longestGapMs: 0 };
    buckets.set(index, counts);
    return counts;
  };
  const bucket = (time: number): Counts => {
    const found = buckets.get(Math.floor(time / width));
    if (found) return found;
    while (buckets.size >= most) widen();
    return at(Math.floor(time / width));
  };

  return {
    acknowledged(time: number): void {
      bucket(time).acknowledged += 1;
    },
    failed(time: number): void {
      bucket(time).failed += 1;
    },
    paused(time: number, ms: number): void {
      const counts = bucket(time);
      counts.longestGapMs = Math.max(counts.longestGapMs, Math.round(ms));
    },
    /** The probe was alive in all of it: seconds in which nothing was answered are seconds with zeros. */
    observed(span: Span): void {
      for (let time = span.from; time < span.to; time += width) bucket(time);
      bucket(span.to);
    },
    list: (): ProbeBucket[] =>
      [...buckets]
        .sort(([a], [b]) => a - b)
        .map(([index, counts]) => ({ at: new Date(index * width).toISOString(), ...counts })),
  };
}
