import { describe, expect, it } from 'vitest';
import type { Progress } from '../../../../core/index.js';
import { estimateProgress, progressText } from '../../../../core/kinds/major-upgrade/progress.js';
import { splitIntoRanges, estimateWork } from '../../../../core/kinds/major-upgrade/ranges.js';
import { running } from '../../../support/status.js';
import { at } from '../../report/fixture.js';
import { copyingRun, differingRun, migratedRun } from '../../report/migration-fixture.js';

/** Builds a progress record in which all ranges have equal weight by default. */
const progress = (changes: Partial<Progress> = {}): Progress => {
  const made = {
    ranges: 10,
    done: 4,
    rows: 8000,
    bytes: 4096,
    totalBytes: 81_920,
    startedAt: at(0),
    ...changes,
  };
  return { work: made.ranges, worked: made.done, ...made };
};

describe('R-MIG-3: the time estimate for a copy or validation', () => {
  it('extrapolates from the measured rate', () => {
    expect(estimateProgress(progress(), at(20))).toEqual({
      rowsPerSecond: 400,
      bytesPerSecond: 204.8,
      leftMs: 30_000,
    });
  });

  it.each<[string, Progress, number]>([
    ['before the first range is done', progress({ done: 0, rows: 0, bytes: 0 }), 20],
    ['when all ranges are done', progress({ done: 10 }), 20],
    ['when it has ended', progress({ endedAt: at(20) }), 21],
    ['when no time has passed', progress(), 0],
  ])('is unavailable %s', (_, found, seconds) => {
    expect(estimateProgress(found, at(seconds))).toBeUndefined();
  });

  it('omits the byte rate if bytes are not counted', () => {
    expect(estimateProgress(progress({ bytes: 0 }), at(20))).toEqual({ rowsPerSecond: 400, leftMs: 30_000 });
  });

  it('weights ranges by size, so that many tiny tables do not dominate', () => {
    const tables = [
      { table: 'large', pages: 4 * 4096, bytes: 0 },
      ...Array.from({ length: 96 }, (_, i) => ({ table: `tiny-${i}`, pages: 1, bytes: 0 })),
    ];
    const ranges = splitIntoRanges(tables);
    const half = progress({ ranges: ranges.length, done: 2 });
    const [work, worked] = [estimateWork(ranges, tables), estimateWork(ranges.slice(0, 2), tables)];
    expect([work, worked]).toEqual([22_528, 8192]);
    expect(estimateProgress({ ...half, work, worked }, at(8192))?.leftMs).toBeCloseTo(14_336_000, 0);
    expect(estimateProgress(half, at(8192))?.leftMs).toBeCloseTo(401_408_000, 0);
  });
});

describe('R-SAGA-6: the progress line', () => {
  const comparing = (changes: Partial<Progress> = {}, status = running('migrating')) => {
    const run = differingRun();
    return {
      status,
      migration: {
        ...run.migration,
        comparison: {
          cut: 'before-cutover-1',
          ...progress({ ranges: 10, done: 5, rows: 1_450_000, bytes: 0, startedAt: at(18.4), ...changes }),
        },
      },
    };
  };

  it("shows a copy's chunks, rows, bytes, rates and remaining time", () => {
    expect(progressText(copyingRun(), at(7.5))).toBe(
      'Copy: 2 of 5 chunks, 480,000 rows, 31.0 MiB, total table size 125.0 MiB; ' +
        '109,091 rows/s, 7.0 MiB/s; about 4 s left',
    );
  });

  it('omits the rate and estimate until the first chunk is done', () => {
    const run = copyingRun();
    const copy = run.migration.copy && { ...run.migration.copy, done: 0, rows: 0, bytes: 0 };
    expect(progressText({ ...run, migration: { ...run.migration, copy } }, at(7.5))).toBe(
      'Copy: 0 of 5 chunks, 0 rows, total table size 125.0 MiB',
    );
  });

  it('shows progress without a rate for a blocked run', () => {
    const text = progressText({ ...copyingRun(), status: differingRun().status }, at(900));
    expect(text).toBe('Copy: 2 of 5 chunks, 480,000 rows, 31.0 MiB, total table size 125.0 MiB');
  });

  it('measures a restarted copy from its restart', () => {
    const run = copyingRun();
    const phases = [...run.migration.phases, { phase: 'bootstrapping' as const, at: at(106.5) }];
    const again = { ...run, migration: { ...run.migration, phases } };
    expect(progressText(again, at(108.5))).toContain('240,000 rows/s');
  });

  it('shows the current activity after all rows are copied', () => {
    const run = copyingRun();
    const copy = run.migration.copy && { ...run.migration.copy, done: 5 };
    expect(progressText({ ...run, migration: { ...run.migration, copy } }, at(14))).toMatch(
      /^Copy: 5 of 5 chunks.*; building indexes and constraints$/,
    );
  });

  it('shows the name of a running validation', () => {
    expect(progressText(comparing(), at(20.4))).toMatch(
      /^Validation before-cutover-1: 5 of 10 chunks, 1,450,000 rows, total .*; 725,000 rows\/s; about 2 s left$/,
    );
    expect(progressText(comparing({ done: 10 }), at(21))).toContain('mismatched rows');
  });

  it('is absent for finished work and for work interrupted in an earlier phase', () => {
    expect(progressText(migratedRun(), at(99))).toBeUndefined();
    expect(progressText(comparing({ endedAt: at(19) }), at(20))).toBeUndefined();
    expect(progressText(comparing({ startedAt: at(10) }), at(20))).toBeUndefined();
  });
});
