import type { MigrationFacet, Mismatch, Side } from '../../../../../core/index.js';
import { RollgateError } from '../../../../../core/index.js';
import { queryValues, queryRows } from '../../server/query.js';
import type { Sessions } from '../../server/sessions.js';
import { onBothSides, otherSide, pairPrimaries } from '../servers.js';
import {
  readColumns,
  lockIfReadable,
  readSnapshot,
  rowHash,
  type TableColumn,
  type TableScan,
} from './row-hash.js';
import { truncateValue, rowsByCtid, rowsByKey, type ShownRow, formatDifference } from './shown-row.js';

/** The most rows to load from one cluster at a time, unless a single bucket has more. */
const maxBatchRows = 200_000;

/**
 * Both clusters hash their rows into buckets by key. The rows of differing buckets are then compared by hash,
 * and each unmatched row is looked up by key in the other cluster's whole table.
 */
export function createLocate({ sessions }: { sessions: Sessions }): MigrationFacet['locate'] {
  return async (pair, cut, table, { limit, values }, ctx) => {
    const servers = await pairPrimaries(sessions, pair);
    const read: TableReader = (side, body) =>
      readSnapshot(servers[side], cut.snapshots[side].id, ctx, async (client) => {
        const found = await lockIfReadable(client, table);
        if (found.kind === 'locked')
          return body({ client, table: found.name, columns: await readColumns(client, found.name) });
        throw new RollgateError(
          'CUT_LOST',
          `cannot read table ${table} on ${servers[side].node} in validation snapshot ${cut.name}, because the table was truncated, rewritten or created after the snapshot was taken`,
          'Retry the validation to compare the table using a new snapshot.',
        );
      });
    const onBoth = <T>(body: (scan: TableScan) => Promise<T>): Promise<Record<Side, T>> =>
      onBothSides((side) => read(side, body));
    const key = await read('source', readKey);
    const pickKey = keySelector(key, await onBoth(({ columns }) => Promise.resolve(columns)));
    const buckets = await onBoth((scan) => readBuckets(scan, pickKey(scan.columns)));
    const changed = diffBuckets(buckets.source, buckets.destination);
    const mismatches: Mismatch[] = [];
    const reported: Record<Side, Set<string>> = { source: new Set(), destination: new Set() };
    const step = batchSize(buckets, limit);
    for (let start = 0; start < changed.length && mismatches.length < limit; start += step) {
      const batch = changed.slice(start, start + step);
      const rows = await onBoth((scan) => readBucketRows(scan, pickKey(scan.columns), batch));
      const unmatched = {
        source: surplus(rows.source, rows.destination),
        destination: surplus(rows.destination, rows.source),
      };
      const remaining = { limit: limit - mismatches.length, reported };
      mismatches.push(...(await pairRows(read, { table, key, values }, unmatched, remaining)));
    }
    return mismatches;
  };
}

/**
 * Returns a selector for the columns that determine a row's bucket: the key, or all columns if a cluster
 * lacks it.
 */
function keySelector(
  key: readonly string[],
  columns: Record<Side, readonly TableColumn[]>,
): (columns: readonly TableColumn[]) => readonly TableColumn[] {
  const has = (side: Side): boolean => key.every((name) => columns[side].some((c) => c.name === name));
  if (key.length === 0 || !has('source') || !has('destination')) return (all) => all;
  return (all) => all.filter((column) => key.includes(column.name));
}

/**
 * Returns how many buckets to fetch at a time. A mismatch affects at most two, so `2 * limit` buckets are
 * enough.
 */
function batchSize(buckets: Record<Side, Buckets>, limit: number): number {
  const all = [...buckets.source.values(), ...buckets.destination.values()];
  const rows = Math.max(1, ...all.map((bucket) => bucket.rows));
  return Math.max(1, Math.min(2 * limit, Math.floor(maxBatchRows / rows)));
}

/** Reads the table on one cluster, in a new transaction for each call. */
type TableReader = <T>(side: Side, body: (scan: TableScan) => Promise<T>) => Promise<T>;

interface Comparison {
  readonly table: string;
  readonly key: readonly string[];
  /** Whether mismatches include column values. */
  readonly values: boolean;
}

/**
 * Converts unmatched rows into mismatches. A row whose key exists on the other cluster `differs`, and any
 * other is `missing` or `extra`. `reported` holds the CTIDs of the rows already reported, and is updated.
 */
async function pairRows(
  read: TableReader,
  comparison: Comparison,
  unmatched: Readonly<Record<Side, readonly HashedRow[]>>,
  { limit, reported }: { limit: number; reported: Readonly<Record<Side, Set<string>>> },
): Promise<Mismatch[]> {
  const mismatches: Mismatch[] = [];
  for (const side of ['source', 'destination'] as const) {
    const ctids = unmatched[side]
      .map((row) => row.place)
      .filter((ctid) => !reported[side].has(ctid))
      .slice(0, limit - mismatches.length);
    if (ctids.length === 0) continue;
    const rows = await read(side, (scan) => rowsByCtid(scan, comparison.key, ctids));
    const partners = await read(otherSide(side), (scan) => rowsByKey(scan, comparison.key, rows));
    for (const row of rows) {
      const partner = partners.get(row);
      reported[side].add(row.place);
      if (partner) reported[otherSide(side)].add(partner.place);
      mismatches.push(toMismatch({ ...comparison, [side]: row, [otherSide(side)]: partner }));
    }
  }
  return mismatches;
}

/**
 * Returns the columns of the replica identity index, or else of the primary key. The list is empty if there
 * is neither. https://www.postgresql.org/docs/17/sql-altertable.html#SQL-ALTERTABLE-REPLICA-IDENTITY
 */
const readKey = ({ client, table }: TableScan): Promise<string[]> =>
  queryValues(
    client,
    `SELECT a.attname
       FROM (SELECT * FROM pg_index
              WHERE indrelid = to_regclass($1) AND (indisreplident OR indisprimary)
              ORDER BY indisreplident DESC LIMIT 1) AS i
       CROSS JOIN unnest(i.indkey) WITH ORDINALITY AS k (attnum, place)
       JOIN pg_attribute a ON a.attrelid = i.indrelid AND a.attnum = k.attnum
      WHERE k.place <= i.indnkeyatts
      ORDER BY k.place`,
    [table],
  );

function toMismatch(pair: Comparison & Partial<Record<Side, ShownRow>>): Mismatch {
  const { table, source, destination, values } = pair;
  const row = source ?? destination;
  const names = [...(row?.values.keys() ?? [])];
  // A row without a key is identified by all of its columns, unless values must not be shown.
  const key = pair.key.length > 0 || !values ? pair.key : names;
  const others = names.filter((name) => !key.includes(name));
  const kind = source === undefined ? 'extra' : destination === undefined ? 'missing' : 'differs';
  return {
    table,
    kind,
    key: Object.fromEntries(key.map((name) => [name, truncateValue(row?.values.get(name)?.text ?? null)])),
    columns:
      kind === 'differs'
        ? names.flatMap((name) => {
            const [first, second] = [source?.values.get(name), destination?.values.get(name)];
            if (first?.hash === second?.hash) return [];
            if (!values) return [{ name }];
            const [a, b] = formatDifference(first, second);
            return [{ name, source: a, destination: b }];
          })
        : others.map((name) => ({
            name,
            ...(values && {
              source: truncateValue(source?.values.get(name)?.text ?? null),
              destination: truncateValue(destination?.values.get(name)?.text ?? null),
            }),
          })),
  };
}

/** The row count of a bucket and the sum of its row hashes. */
interface Bucket {
  readonly rows: number;
  readonly sum: string;
}

/** A row's hash and its CTID (`place`), which is stable while the snapshot is held. */
interface HashedRow {
  readonly hash: string;
  readonly place: string;
}

/** The buckets of a table, by number. */
type Buckets = ReadonlyMap<number, Bucket>;

/** The count must be a power of two, because {@link bucketSql} masks the hash. */
const bucketCount = 1024;

const bucketSql = (columns: readonly TableColumn[]): string =>
  `(${rowHash(columns)} & ${bucketCount - 1})::int`;

/** @param keyColumns the columns that determine the bucket. Using few makes fetching a bucket's rows faster. */
async function readBuckets(
  { client, table, columns }: TableScan,
  keyColumns: readonly TableColumn[],
): Promise<Buckets> {
  // OFFSET 0 keeps the planner from flattening the subquery, which would hash every row twice.
  const { rows } = await client.query<{ bucket: number; rows: string; sum: string }>(
    `SELECT bucket, count(*)::text AS rows, sum(h)::text AS sum
       FROM (SELECT ${rowHash(columns)} AS h, ${bucketSql(keyColumns)} AS bucket FROM ONLY ${table} AS t OFFSET 0) AS hashed
      GROUP BY 1`,
  );
  return new Map(rows.map(({ bucket, rows: count, sum }) => [bucket, { rows: Number(count), sum }]));
}

/** `keyColumns` must be the same as for {@link readBuckets}. */
const readBucketRows = (
  { client, table, columns }: TableScan,
  keyColumns: readonly TableColumn[],
  buckets: readonly number[],
): Promise<HashedRow[]> =>
  queryRows(
    client,
    `SELECT ${rowHash(columns)}::text AS hash, t.ctid::text AS place
       FROM ONLY ${table} AS t WHERE ${bucketSql(keyColumns)} = ANY ($1::int[])`,
    [buckets],
  );

function diffBuckets(first: Buckets, second: Buckets): readonly number[] {
  const all = new Set([...first.keys(), ...second.keys()]);
  return [...all]
    .filter((bucket) => {
      const [a, b] = [first.get(bucket), second.get(bucket)];
      return a?.rows !== b?.rows || a?.sum !== b?.sum;
    })
    .sort((a, b) => a - b);
}

/** Returns the `rows` that have no counterpart in `others`, counting duplicates. */
function surplus(rows: readonly HashedRow[], others: readonly HashedRow[]): HashedRow[] {
  const counts = new Map<string, number>();
  for (const { hash } of others) counts.set(hash, (counts.get(hash) ?? 0) + 1);
  return rows.filter(({ hash }) => {
    const count = counts.get(hash) ?? 0;
    counts.set(hash, count - 1);
    return count <= 0;
  });
}
