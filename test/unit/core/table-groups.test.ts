import { describe, expect, it } from 'vitest';
import type { Mismatch, TableRange } from '../../../core/index.js';
import { limitMismatches } from '../../../core/kinds/major-upgrade/comparison.js';
import { splitIntoRanges } from '../../../core/kinds/major-upgrade/ranges.js';
import {
  groupTables,
  sortedByName,
  tablesIn,
  totalOf,
} from '../../../core/kinds/major-upgrade/table-groups.js';

const sorted = (ranges: readonly TableRange[]): string[] => ranges.map((r) => JSON.stringify(r)).sort();
const tablesOf = (count: number, pagesOf: (i: number) => number) =>
  Array.from({ length: count }, (_, i) => ({ table: `t${i}`, pages: pagesOf(i), bytes: 8192 * pagesOf(i) }));

describe('groupTables', () => {
  it.each<[string, (i: number) => number]>([
    ['empty', () => 0],
    ['equally large', () => 300_000],
    ['of mixed sizes', (i) => (i % 100 === 0 ? 30_000_000 : i * 20)],
  ])('yields the ranges of the ungrouped list if the tables are %s', (_, pagesOf) => {
    const all = sortedByName(tablesOf(3000, pagesOf));
    const { tables, groups = [] } = groupTables(all, 3);
    const ranges = groups.flatMap((g) => splitIntoRanges(tablesIn(g, all), 1, g.rangePages));
    expect(totalOf(groups, 'ranges')).toBe(ranges.length);
    expect(sorted([...ranges, ...splitIntoRanges(tables, 3, groups[0]?.rangePages)])).toEqual(
      sorted(splitIntoRanges(all, 3)),
    );
  });

  it('does not return more groups for more tables', () => {
    expect(
      groupTables(
        tablesOf(200_000, () => 1),
        3,
      ).groups?.length,
    ).toBeLessThanOrEqual(257);
  });
});

describe('limitMismatches', () => {
  const row = (kind: Mismatch['kind'], columns: number): Mismatch => ({
    table: 't',
    kind,
    key: { id: '1' },
    columns: Array.from({ length: columns }, (_, i) => ({ name: `c${i}`, source: 'é'.repeat(200) })),
  });

  it.each([1, 1600])('keeps a row that only the target has, if rows have %i columns', (columns) => {
    const kept = limitMismatches(
      [...Array<Mismatch>(30).fill(row('missing', columns)), row('extra', columns)],
      10_000,
    );
    expect(kept[0]).toMatchObject({ kind: 'extra', key: { id: '1' } });
    expect(Buffer.byteLength(JSON.stringify(kept))).toBeLessThanOrEqual(10_001);
  });
});
