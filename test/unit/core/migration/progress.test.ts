import { describe, expect, it } from 'vitest';
import { createBatchMeter } from '../../../../core/kinds/major-upgrade/batch-meter.js';

/** Finishes batches of 1,000 bytes and 10% of the work at the given times, in two streams. */
function progressAfter(seconds: readonly number[], resumedWork?: number, total = 10_000) {
  const counters = {
    ranges: 10,
    done: 0,
    rows: 0,
    bytes: 0,
    totalBytes: total,
    work: 10,
    worked: 0,
    startedAt: '',
    resumedWork,
  };
  const meter = createBatchMeter('Copy', counters, { total, streams: 2 });
  let progress = meter(0, 0);
  for (const second of seconds) {
    counters.worked++;
    progress = meter(1000, second * 1000);
  }
  return progress;
}

describe('R-MIG-3: the time estimate for a copy or validation', () => {
  it('starts when each stream has finished a batch', () => {
    expect(progressAfter([10]).perSecond).toBeUndefined();
    expect(progressAfter([10, 10])).toMatchObject({ done: 2000, perSecond: 200, remainingMs: 40_000 });
  });

  it('includes the work for small tables, which have few bytes', () => {
    expect(progressAfter([10, 10], undefined, 2100).remainingMs).toBe(40_000);
  });

  it('ignores the batches that a retry skips in whole or in part', () => {
    expect(progressAfter([1, 1, 1, 1, 2, 2], 4).perSecond).toBeUndefined();
    expect(progressAfter([1, 1, 1, 1, 2, 2, 12, 12], 4)).toMatchObject({ done: 8000, perSecond: 200 });
  });
});
