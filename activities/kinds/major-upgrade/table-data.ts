import {
  type Cut,
  type EffectContext,
  type MigrationFacet,
  RollgateError,
  type Side,
  type TableHash,
  type TableRange,
  type TableSize,
} from '../../../core/index.js';
import type {
  MigrationChangingActivities,
  MigrationReadingActivities,
  PairTarget,
} from '../../../core/kinds/major-upgrade/activities.js';
import {
  compareHashes,
  type Comparison,
  mergeComparisons,
} from '../../../core/kinds/major-upgrade/comparison.js';
import { groupIntoBatches, splitIntoRanges } from '../../../core/kinds/major-upgrade/ranges.js';
import {
  groupTables,
  partition,
  sliceTables,
  sortedByName,
  type TableGroup,
  tablesIn,
} from '../../../core/kinds/major-upgrade/table-groups.js';

type Activities = MigrationReadingActivities & MigrationChangingActivities;
type Body<N extends keyof Activities> = (
  facet: MigrationFacet,
  input: Parameters<Activities[N]>[0],
  ctx: EffectContext,
) => ReturnType<Activities[N]>;

/** Temporal warns about a payload of 512 KB. Pages are large, because each one lists all tables again. */
const pageBytes = 480_000;

export const listTables: Body<'listTables'> = async (facet, input, ctx) => {
  const { pair, side, direction, cut, from, streams, onlyTables } = input;
  const all = await facet.tables(pair, side, direction, ctx, cut);
  const listing = streams === undefined ? undefined : groupTables(all, streams);
  if (listing?.groups) return listing;
  const tables = onlyTables ? all.filter(({ table }) => onlyTables.includes(table)) : all;
  let next = from;
  for (let bytes = 0; next < tables.length && bytes < pageBytes; next++)
    bytes += Buffer.byteLength(JSON.stringify(tables[next]));
  return { tables: tables.slice(from, next), ...(next < tables.length && { next }) };
};

/** Listing 100,000 tables takes seconds, so the activities that read one snapshot share the list for a while. */
const listings = new Map<string, readonly TableSize[]>();
const listingLifetimeMs = 10 * 60_000;

async function cachedListing(
  { runId, cut }: PairTarget & { readonly cut: object },
  side: Side,
  list: () => Promise<readonly TableSize[]>,
): Promise<readonly TableSize[]> {
  const key = JSON.stringify([runId, cut, side]);
  const cached = listings.get(key);
  if (cached) return cached;
  const tables = sortedByName(await list());
  listings.set(key, tables);
  setTimeout(() => listings.delete(key), listingLifetimeMs).unref();
  return tables;
}

/** Fails if the source no longer lists the tables from which the group was formed, because some would be skipped. */
function requireWholeGroup(
  group: TableGroup,
  tables: readonly TableSize[],
  code: 'MIGRATION_RESTART' | 'CUT_LOST',
): void {
  if (tables.length === group.tables) return;
  throw new RollgateError(
    code,
    `the list of tables in the source snapshot has changed: found ${tables.length} in a group of ${group.tables}`,
    'Retry the step to use a new snapshot.',
  );
}

const wholeTables = (ranges: readonly TableRange[]): string[] =>
  ranges.filter(({ from, below }) => from === 0 && below === undefined).map(({ table }) => table);

export const copyRanges: Body<'copyRanges'> = async (facet, input, ctx) => {
  const { pair, cut, tableGroup } = input;
  let batches = [input.ranges ?? []];
  if (tableGroup) {
    const all = await cachedListing(input, 'source', () => facet.tables(pair, 'source', undefined, ctx));
    const tables = tablesIn(tableGroup, all);
    requireWholeGroup(tableGroup, tables, 'MIGRATION_RESTART');
    batches = groupIntoBatches(splitIntoRanges(tables, 1, tableGroup.rangePages));
  }
  const total = { rows: 0, bytes: 0 };
  for (const ranges of batches) {
    const small = await facet.copySmallTables?.(pair, cut, wholeTables(ranges), ctx);
    for (const range of ranges) {
      const { rows, bytes } = small?.get(range.table) ?? (await facet.copyRange(pair, cut, range, ctx));
      total.rows += rows;
      total.bytes += bytes;
      ctx.heartbeat(total);
    }
  }
  return total;
};

/**
 * Adds up the row counts and hashes of each table's ranges. `void` marks a result as invalid because the table was
 * truncated or rewritten after the cut.
 */
export async function hashRanges(
  facet: MigrationFacet,
  { pair, cut, side, ranges }: PairTarget & { cut: Cut; side: Side; ranges: readonly TableRange[] },
  ctx: EffectContext,
): Promise<TableHash[]> {
  const resumed = parseHashProgress(ctx.resumed);
  const sums = new Map<string, TableHash>(resumed.sums.map((s) => [s.table, s]));
  let { done } = resumed;
  // Heartbeats sent while hashing must preserve the progress from which a retry resumes.
  const hashing = { ...ctx, heartbeat: () => ctx.heartbeat({ done, sums: [...sums.values()] }) };
  const small = await facet.hashSmallTables?.(pair, cut, side, wholeTables(ranges.slice(done)), hashing);
  for (const range of ranges.slice(done)) {
    const hash = small?.get(range.table) ?? (await facet.hashRange(pair, cut, side, range, hashing));
    const before = sums.get(range.table);
    sums.set(range.table, {
      table: range.table,
      side,
      rows: (before?.rows ?? 0) + hash.rows,
      sum: (BigInt(before?.sum ?? '0') + BigInt(hash.sum)).toString(),
      void: before?.void === true || hash.void === true,
      ...((before?.dropped ?? hash.dropped) === true && { dropped: true }),
    });
    done++;
    hashing.heartbeat();
  }
  return [...sums.values()];
}

interface HashProgress {
  readonly done: number;
  readonly sums: readonly TableHash[];
}

function parseHashProgress(details: unknown): HashProgress {
  if (typeof details !== 'object' || details === null || !('done' in details) || !('sums' in details)) {
    return { done: 0, sums: [] };
  }
  return details as HashProgress;
}

/** `comparison` covers the tables of a group up to the name `last`. */
interface GroupProgress {
  readonly last?: string;
  readonly comparison: Comparison;
}

const isGroupProgress = (details: unknown): details is GroupProgress =>
  typeof details === 'object' && details !== null && 'comparison' in details;

export const compareTables: Body<'compareTables'> = async (facet, input, ctx) => {
  const { pair, cut, direction, tableGroup } = input;
  let progress: GroupProgress = isGroupProgress(ctx.resumed)
    ? ctx.resumed
    : { comparison: compareHashes({ source: [], destination: [] }, []) };
  // A retry resumes after a whole table, because the ranges depend on sizes that may have changed since.
  // The activity's periodic heartbeats repeat the last details.
  const inner = { ...ctx, resumed: undefined, heartbeat: () => undefined };
  const sizes = await onBothSides(async (side) => {
    const list = () => facet.tables(pair, side, direction, inner, direction && cut);
    return tablesIn(tableGroup, await cachedListing(input, side, list));
  });
  requireWholeGroup(tableGroup, sizes.source, 'CUT_LOST');
  const pages = new Map([...sizes.destination, ...sizes.source].map((t) => [t.table, t.pages]));
  const remaining = [...pages.keys()].filter((name) => name > (progress.last ?? '')).sort();
  const { rangePages } = tableGroup;
  for (const names of partition(remaining, (name) => pages.get(name) ?? 0, rangePages, sliceTables)) {
    const wanted = new Set(names);
    const inSlice = ({ table }: TableSize): boolean => wanted.has(table);
    const slice = { source: sizes.source.filter(inSlice), destination: sizes.destination.filter(inSlice) };
    const hashes = await onBothSides((side) =>
      hashRanges(facet, { ...input, side, ranges: splitIntoRanges(slice[side], 1, rangePages) }, inner),
    );
    const compared = compareHashes(slice, [...hashes.source, ...hashes.destination]);
    progress = { last: names.at(-1), comparison: mergeComparisons(progress.comparison, compared) };
    ctx.heartbeat(progress);
  }
  return progress.comparison;
};

/** Waits for both clusters even if one fails, so that no query outlives the activity. */
async function onBothSides<T>(body: (side: Side) => Promise<T>): Promise<Record<Side, T>> {
  const [source, destination] = [body('source'), body('destination')];
  await Promise.allSettled([source, destination]);
  return { source: await source, destination: await destination };
}
