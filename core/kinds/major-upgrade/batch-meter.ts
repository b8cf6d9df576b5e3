import { counted } from '../../format.js';
import { createMeter, type DataProgress } from '../../run/progress.js';
import type { Progress } from './state.js';

/**
 * Creates the meter of a copy or validation, which processes batches of table chunks in `streams` concurrent
 * activities. Call it with 0 bytes at the start, and with the table size of each batch once `counters` includes it.
 */
export function createBatchMeter(
  label: string,
  counters: Progress,
  { total, streams }: { readonly total: number; readonly streams: number },
): (batchBytes: number, nowMs: number) => DataProgress {
  const skippable = counters.resumedWork;
  // Each stream of an earlier attempt may also have copied a part of one more batch.
  let partialBatches = skippable === undefined ? 0 : streams;
  // Until each stream has finished a batch, most of the work is not counted yet.
  let meter = createMeter(streams);
  let done = 0;
  return (batchBytes, nowMs) => {
    const { work, worked, rows } = counters;
    done += batchBytes;
    // A retry skips copied chunks within milliseconds, so they must not count toward the rate.
    if (worked <= (skippable ?? 0) || partialBatches-- > 0) meter = createMeter(streams);
    const note = counted(rows, 'row');
    return meter({ id: label, label, unit: 'bytes', done, total, share: worked / work, note }, nowMs);
  };
}
