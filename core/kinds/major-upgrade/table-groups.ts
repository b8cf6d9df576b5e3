import type { TableSize } from './migration.js';
import { estimateWork, rangePages, splitIntoRanges } from './ranges.js';

/*
 * Keeps the workflow history of a copy or validation independent of the number of tables. The workflow receives
 * only the few tables that are too large for one activity. All others are divided into groups by name, and the
 * activity that processes a group lists its tables again.
 */

/** Up to this number of tables, the workflow receives every table. */
const maxListedTables = 1000;
/** A group has at most this share of the work and of the tables. A larger table is listed separately. */
const groupShare = 1 / 256;
/** An activity reads this many small tables in one transaction. Smaller groups would be inefficient. */
export const sliceTables = 100;
/** The work for `sliceTables` empty tables, in pages. */
const minGroupWork = 6400;

/** The tables whose names are in [from, below), other than `except`. The groups of a listing cover all names. */
export interface TableGroup {
  readonly from?: string;
  readonly below?: string;
  readonly except: readonly string[];
  /** The number of pages in a full range. */
  readonly rangePages: number;
  /** The number of tables on the source. `ranges`, `bytes` and `work` also describe the source. */
  readonly tables: number;
  readonly ranges: number;
  readonly bytes: number;
  readonly work: number;
}

export interface TableListing {
  readonly tables: readonly TableSize[];
  /** The tables that `tables` omits. Absent if it is complete. */
  readonly groups?: readonly TableGroup[];
}

/** Divides a long list of tables into at most 256 large tables and about twice as many groups. */
export function groupTables(tables: readonly TableSize[], streams: number): TableListing {
  if (tables.length <= maxListedTables) return { tables };
  // The ranges must equal those of an ungrouped list, because an earlier release may have started the copy.
  const pages = rangePages(tables, streams);
  const workOf = (table: TableSize): number => estimateWork([{ table: table.table, from: 0 }], [table]);
  const totalWork = tables.reduce((sum, table) => sum + workOf(table), 0);
  const maxWork = Math.max(minGroupWork, totalWork * groupShare);
  const large = tables.filter((table) => table.pages > maxWork);
  const others = sortedByName(tables.filter((table) => table.pages <= maxWork));
  const maxTables = Math.max(sliceTables, tables.length * groupShare);
  const parts = partition(others, workOf, maxWork, maxTables);
  const groups = parts.map((part, i): TableGroup => {
    const bounds = { from: i === 0 ? undefined : part[0]?.table, below: parts[i + 1]?.[0]?.table };
    const ranges = splitIntoRanges(part, streams, pages);
    return {
      ...bounds,
      except: large.map(({ table }) => table).filter((name) => isBetween(name, bounds)),
      rangePages: pages,
      tables: part.length,
      ranges: ranges.length,
      bytes: part.reduce((sum, { bytes }) => sum + bytes, 0),
      work: estimateWork(ranges, part),
    };
  });
  return { tables: large, groups };
}

const isBetween = (name: string, { from, below }: Pick<TableGroup, 'from' | 'below'>): boolean =>
  (from === undefined || name >= from) && (below === undefined || name < below);

export const sortedByName = (tables: readonly TableSize[]): TableSize[] =>
  [...tables].sort((a, b) => (a.table < b.table ? -1 : 1));

export function tablesIn({ from, below, except }: TableGroup, sorted: readonly TableSize[]): TableSize[] {
  const countBelow = (name: string): number => {
    let [low, high] = [0, sorted.length];
    while (low < high) {
      const middle = Math.floor((low + high) / 2);
      if ((sorted[middle]?.table ?? name) < name) low = middle + 1;
      else high = middle;
    }
    return low;
  };
  return sorted
    .slice(countBelow(from ?? ''), below === undefined ? undefined : countBelow(below))
    .filter(({ table }) => !except.includes(table));
}

export const totalOf = (groups: readonly TableGroup[], key: 'ranges' | 'bytes' | 'work'): number =>
  groups.reduce((sum, group) => sum + group[key], 0);

/** Only a part with a single item can exceed `maxWeight`. */
export function partition<T>(
  items: readonly T[],
  weightOf: (item: T) => number,
  maxWeight: number,
  maxItems: number,
): T[][] {
  const parts: T[][] = [];
  let weight = 0;
  for (const item of items) {
    const [last, added] = [parts.at(-1), weightOf(item)];
    const fits = last !== undefined && last.length < maxItems && weight + added <= maxWeight;
    if (fits) last.push(item);
    else parts.push([item]);
    weight = fits ? weight + added : added;
  }
  return parts;
}
