import type { Side, TableHash, TableRange, TableSize } from './migration.js';

/* Sizes are in pages, which are 8 KiB in PostgreSQL. */

/** The default range size (32 MiB in PostgreSQL), which is the work that a crash can lose. */
const defaultPages = 4096;
/**
 * Ranges are halved down to this size (4 MiB in PostgreSQL) if there are too few to keep all streams busy.
 */
const minPages = 512;
/** With fewer ranges per stream, one stream would still be working after the others have finished. */
const rangesPerStream = 4;
/** Above this count, ranges get larger instead, because each one adds to the workflow history. */
const maxRanges = 4096;
/** The maximum number of full ranges that one activity processes and reports together. */
const batchRanges = 16;
const batchTables = 100;
/** Smaller batches are inefficient, because starting an activity takes as long as copying a few MiB. */
const minBatchPages = 4096;
/** The fixed cost of one statement, expressed in pages. */
const minRangeWeight = 64;

export function rangePages(tables: readonly TableSize[], streams: number): number {
  const total = tables.reduce((sum, t) => sum + t.pages, 0);
  let pages = defaultPages;
  while (streams > 1 && pages > minPages && total / pages < rangesPerStream * streams) pages /= 2;
  return Math.max(pages, Math.ceil(total / maxRanges));
}

/**
 * The last range of each table is open-ended, so it covers any row that is visible in the snapshot beyond the
 * measured size.
 * @param streams The number of ranges that are processed concurrently.
 */
export function splitIntoRanges(
  tables: readonly TableSize[],
  streams = 1,
  pages = rangePages(tables, streams),
): TableRange[] {
  return [...tables]
    .sort((a, b) => b.pages - a.pages || (a.table < b.table ? -1 : 1))
    .flatMap(({ table, pages: size }) => {
      const starts = Array.from({ length: Math.max(1, Math.ceil(size / pages)) }, (_, i) => i * pages);
      return starts.map((from, i) =>
        i === starts.length - 1 ? { table, from } : { table, from, below: from + pages },
      );
    });
}

/** Estimates the work for each range, in pages. */
function weigh(ranges: readonly TableRange[], tables: readonly TableSize[]): number[] {
  const sizes = new Map(tables.map((t) => [t.table, t.pages]));
  return ranges.map((r) => Math.max(minRangeWeight, (r.below ?? sizes.get(r.table) ?? 0) - r.from));
}

/** Estimates the total work for the ranges, in pages. */
export const estimateWork = (ranges: readonly TableRange[], tables: readonly TableSize[]): number =>
  weigh(ranges, tables).reduce((sum, weight) => sum + weight, 0);

/** The ranges of a table add up to exactly its size. */
export function estimateBytes(ranges: readonly TableRange[], tables: readonly TableSize[]): number {
  const sizes = new Map(tables.map((t) => [t.table, t]));
  return ranges.reduce((sum, { table, from, below }) => {
    const { pages: total, bytes } = sizes.get(table) ?? { pages: 0, bytes: 0 };
    const end = Math.max(from, below ?? total);
    if (total === 0) return sum + bytes;
    // Round the boundaries instead of the lengths, so that rounding errors do not accumulate.
    return sum + Math.round((bytes * end) / total) - Math.round((bytes * from) / total);
  }, 0);
}

/**
 * Groups ranges into one batch per activity. Small tables share a batch, and a large table spans several.
 * Batches shrink with the remaining work, so that all streams finish at about the same time.
 */
export function groupIntoBatches(
  ranges: readonly TableRange[],
  tables: readonly TableSize[] = [],
  streams = 1,
): TableRange[][] {
  const weights = weigh(ranges, tables);
  let remaining = weights.reduce((sum, w) => sum + w, 0);
  const minWeight = Math.min(minBatchPages, Math.max(minPages, remaining / (rangesPerStream * streams)));
  const batches: TableRange[][] = [];
  let batch: TableRange[] = [];
  let [weight, maxWeight, fullRanges] = [0, 0, 0];
  for (const [i, range] of ranges.entries()) {
    const rangeWeight = weights[i] ?? 0;
    const full = fullRanges >= batchRanges || batch.length >= batchTables || weight + rangeWeight > maxWeight;
    if (batch.length > 0 && full) {
      batches.push(batch);
      [batch, weight, fullRanges] = [[], 0, 0];
    }
    // A batch takes two thirds of one stream's share of the remaining work.
    if (batch.length === 0)
      maxWeight = streams > 1 ? Math.max(minWeight, remaining / (1.5 * streams)) : Infinity;
    batch.push(range);
    weight += rangeWeight;
    remaining -= rangeWeight;
    // An open-ended range does not count as full, because it is usually a whole small table.
    if (range.below !== undefined) fullRanges++;
  }
  return batch.length > 0 ? [...batches, batch] : batches;
}

export interface TableSums {
  readonly table: string;
  readonly rows: Readonly<Record<Side, number>>;
  readonly equal: boolean;
  /** Set if the table exists on only this cluster. */
  readonly only?: Side;
}

/**
 * A table with an unreadable range on either cluster is listed in `unread` and is neither equal nor
 * different. A table that exists on only one cluster differs even if it is empty. Partitions that were
 * dropped after the snapshots are omitted.
 */
export function compareSums(
  sizes: Readonly<Record<Side, readonly TableSize[]>>,
  hashes: readonly TableHash[],
): { readonly tables: readonly TableSums[]; readonly unread: readonly string[] } {
  const inSource = new Set(sizes.source.map((t) => t.table));
  const inTarget = new Set(sizes.destination.map((t) => t.table));
  const dropped = new Set(hashes.filter((hash) => hash.dropped).map((hash) => hash.table));
  const names = [...new Set([...inSource, ...inTarget])].filter((table) => !dropped.has(table)).sort();
  const sums = sumByTable(hashes);
  const tables: TableSums[] = [];
  const unread: string[] = [];
  for (const table of names) {
    const only = !inSource.has(table) ? 'destination' : inTarget.has(table) ? undefined : 'source';
    const source = only === 'destination' ? emptySum : sums.source.get(table);
    const destination = only === 'source' ? emptySum : sums.destination.get(table);
    if (!source || !destination) {
      unread.push(table);
      continue;
    }
    tables.push({
      table,
      rows: { source: source.rows, destination: destination.rows },
      equal: only === undefined && source.rows === destination.rows && source.sum === destination.sum,
      ...(only === undefined ? {} : { only }),
    });
  }
  return { tables, unread };
}

interface Sum {
  readonly rows: number;
  readonly sum: bigint;
}

const emptySum: Sum = { rows: 0, sum: 0n };

/** An entry is `undefined` if one of its ranges was unreadable. */
function sumByTable(hashes: readonly TableHash[]): Record<Side, Map<string, Sum | undefined>> {
  const sums = {
    source: new Map<string, Sum | undefined>(),
    destination: new Map<string, Sum | undefined>(),
  };
  for (const { table, side, rows, sum, void: unread } of hashes) {
    const before = sums[side].has(table) ? sums[side].get(table) : emptySum;
    const known = before !== undefined && !unread;
    sums[side].set(table, known ? { rows: before.rows + rows, sum: before.sum + BigInt(sum) } : undefined);
  }
  return sums;
}
