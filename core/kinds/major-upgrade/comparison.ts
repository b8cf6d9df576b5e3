import { listed } from '../../format.js';
import type { Mismatch, Side, TableHash, TableSize, Validation } from './migration.js';
import { compareSums, type TableSums } from './ranges.js';

/* Summarizes the findings of a validation, so that their size does not depend on how much data differs. */

/** The maximum number of differing tables that are named and searched for individual mismatched rows. */
const maxNamedTables = 20;

/** The size of the mismatched rows that one validation records, in bytes of JSON. */
export const maxMismatchBytes = 200_000;

/** The length of a list, and its first items in the order of table names. */
export interface Excerpt<T> {
  readonly count: number;
  readonly first: readonly T[];
}

/** The result of comparing the checksums of some tables. */
export interface Comparison {
  readonly tables: number;
  /** The number of rows on the source. */
  readonly rows: number;
  readonly unequal: Excerpt<TableSums>;
  /** The tables that could not be read in the snapshots. They do not count as compared. */
  readonly unread: Excerpt<string>;
  /** Whether any table has more rows on the target than on the source. */
  readonly hasExtraRows: boolean;
}

export const noTables: Excerpt<never> = { count: 0, first: [] };

const excerptOf = <T>(items: readonly T[]): Excerpt<T> => ({
  count: items.length,
  first: items.slice(0, maxNamedTables),
});

export const listedExcerpt = ({ count, first }: Excerpt<string>): string =>
  count > first.length ? `${first.slice(0, 10).join(', ')} and ${count - 10} more` : listed(first);

export function compareHashes(
  sizes: Readonly<Record<Side, readonly TableSize[]>>,
  hashes: readonly TableHash[],
): Comparison {
  const { tables, unread } = compareSums(sizes, hashes);
  return {
    tables: tables.length,
    rows: tables.reduce((n, t) => n + t.rows.source, 0),
    unequal: excerptOf(tables.filter((t) => !t.equal)),
    unread: excerptOf(unread),
    hasExtraRows: tables.some(({ rows }) => rows.destination > rows.source),
  };
}

const mergeExcerpts = <T>(a: Excerpt<T>, b: Excerpt<T>, nameOf: (item: T) => string): Excerpt<T> => ({
  ...excerptOf([...a.first, ...b.first].sort((x, y) => (nameOf(x) < nameOf(y) ? -1 : 1))),
  count: a.count + b.count,
});

export const mergeComparisons = (a: Comparison, b: Comparison): Comparison => ({
  tables: a.tables + b.tables,
  rows: a.rows + b.rows,
  unequal: mergeExcerpts(a.unequal, b.unequal, ({ table }) => table),
  unread: mergeExcerpts(a.unread, b.unread, (table) => table),
  hasExtraRows: a.hasExtraRows || b.hasExtraRows,
});

/** Workflow code has no `Buffer`. */
const jsonBytes = (value: unknown): number =>
  encodeURIComponent(JSON.stringify(value)).replaceAll(/%../g, '.').length;

function fitting<T>(items: readonly T[], maxBytes: number): T[] {
  let bytes = 0;
  const end = items.findIndex((item) => (bytes += jsonBytes(item) + 1) > maxBytes);
  return items.slice(0, end === -1 ? undefined : end);
}

/**
 * Returns the mismatches that fit in about `maxBytes`. If even the first does not fit, it is returned without its
 * last columns. Rows that exist only on the target are preferred, because they prevent an automatic rollback.
 */
export function limitMismatches(mismatches: readonly Mismatch[], maxBytes: number): readonly Mismatch[] {
  if (fitting(mismatches, maxBytes).length === mismatches.length) return mismatches;
  const ordered = [...mismatches].sort((a, b) => Number(b.kind === 'extra') - Number(a.kind === 'extra'));
  const kept = fitting(ordered, maxBytes);
  if (kept.length > 0) return kept;
  return ordered.slice(0, 1).map((row) => ({
    ...row,
    key: Object.fromEntries(fitting(Object.entries(row.key), maxBytes / 2)),
    columns: fitting(row.columns, maxBytes / 2),
  }));
}

/** Removes the differing tables and rows of older validations, which repeated retries would otherwise accumulate. */
export function withRecentDifferences(validations: readonly Validation[]): Validation[] {
  const recent = fitting(validations.map((v) => v.differing).reverse(), maxMismatchBytes);
  const firstKept = validations.length - Math.max(1, recent.length);
  return validations.map((v, i) => (i < firstKept ? { ...v, differing: [] } : v));
}
