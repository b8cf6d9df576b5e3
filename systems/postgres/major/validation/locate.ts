import type { MigrationFacet, Mismatch, Side } from '../../../../core/index.js';
import { RollgateError } from '../../../../core/index.js';
import { columnOf, queryRows } from '../../server/query.js';
import type { Sessions } from '../../server/sessions.js';
import { otherSide, pairPrimaries } from '../servers.js';
import {
  columnsOf,
  isReadable,
  readSnapshot,
  rowHash,
  type TableColumn,
  type TableScan,
} from './row-hash.js';
import { cutShort, rowsAt, rowsByKey, type ShownRow, tellApart } from './shown-row.js';

/** How many rows of one side are taken into memory at once, unless one bucket has more. */
const rowsAtOnce = 200_000;

/**
 * The rows that differ: both sides are hashed into buckets by their key, the rows of buckets that differ are compared by
 * their hash, and what is left over on either side is paired by its key, in the whole table and not in its bucket alone.
 */
export function createLocate({ sessions }: { sessions: Sessions }): MigrationFacet['locate'] {
  return async (pair, cut, table, { limit, values }, ctx) => {
    const servers = await pairPrimaries(sessions, pair);
    const read: TableReader = (side, body) =>
      readSnapshot(servers[side], cut.snapshots[side].id, ctx, async (client) => {
        if (await isReadable(client, table))
          return body({ client, table, columns: await columnsOf(client, table) });
        throw new RollgateError(
          'CUT_LOST',
          `cannot read table ${table} on ${servers[side].node} in validation snapshot ${cut.name}, because the table was truncated, rewritten or created after the snapshot was taken`,
          'Retry the validation to compare the table using a new snapshot.',
        );
      });
    const onBoth = async <T>(body: (scan: TableScan) => Promise<T>): Promise<Record<Side, T>> => {
      const [source, destination] = await Promise.all([read('source', body), read('destination', body)]);
      return { source, destination };
    };
    const key = await read('source', keyOf);
    const by = keyedBy(key, await onBoth(({ columns }) => Promise.resolve(columns)));
    const buckets = await onBoth((scan) => bucketsOf(scan, by(scan.columns)));
    const differ = differing(buckets.source, buckets.destination);
    const found: Mismatch[] = [];
    const seen: Record<Side, Set<string>> = { source: new Set(), destination: new Set() };
    const step = bucketsAtOnce(buckets, limit);
    for (let at = 0; at < differ.length && found.length < limit; at += step) {
      const batch = differ.slice(at, at + step);
      const rows = await onBoth((scan) => rowsOf(scan, by(scan.columns), batch));
      const left = {
        source: surplus(rows.source, rows.destination),
        destination: surplus(rows.destination, rows.source),
      };
      found.push(
        ...(await pairRows(read, { table, key, values }, left, { limit: limit - found.length, seen })),
      );
    }
    return found;
  };
}

/** By which columns rows are in buckets: those of the key, or all of them where not both sides have it. */
function keyedBy(
  key: readonly string[],
  columns: Record<Side, readonly TableColumn[]>,
): (columns: readonly TableColumn[]) => readonly TableColumn[] {
  const has = (side: Side): boolean => key.every((name) => columns[side].some((c) => c.name === name));
  if (key.length === 0 || !has('source') || !has('destination')) return (all) => all;
  return (all) => all.filter((column) => key.includes(column.name));
}

/** No more than can be shown: a row that differs is in two of them, one by each of its hashes. */
function bucketsAtOnce(buckets: Record<Side, ReadonlyMap<number, Bucket>>, limit: number): number {
  const rows = Math.max(
    1,
    ...[...buckets.source.values(), ...buckets.destination.values()].map((b) => b.rows),
  );
  return Math.max(1, Math.min(2 * limit, Math.floor(rowsAtOnce / rows)));
}

/** Reads one table of one side, each time in a transaction of its own. */
type TableReader = <T>(side: Side, body: (scan: TableScan) => Promise<T>) => Promise<T>;

interface Comparison {
  readonly table: string;
  readonly key: readonly string[];
  /** Whether mismatches include column values. */
  readonly values: boolean;
}

/**
 * Rows that one side has and the other has not, each reported as what it is: `differs` when the other one has a row of the
 * same key, wherever that is. `seen` has the places of rows that have been reported already, and is added to.
 */
async function pairRows(
  read: TableReader,
  comparison: Comparison,
  left: Readonly<Record<Side, readonly PlacedRow[]>>,
  { limit, seen }: { limit: number; seen: Readonly<Record<Side, Set<string>>> },
): Promise<Mismatch[]> {
  const found: Mismatch[] = [];
  for (const side of ['source', 'destination'] as const) {
    const places = left[side]
      .map((row) => row.place)
      .filter((place) => !seen[side].has(place))
      .slice(0, limit - found.length);
    if (places.length === 0) continue;
    const rows = await read(side, (scan) => rowsAt(scan, comparison.key, places));
    const partners = await read(otherSide(side), (scan) => rowsByKey(scan, comparison.key, rows));
    for (const row of rows) {
      const partner = partners.get(row);
      seen[side].add(row.place);
      if (partner) seen[otherSide(side)].add(partner.place);
      found.push(describe({ ...comparison, [side]: row, [otherSide(side)]: partner }));
    }
  }
  return found;
}

/**
 * Columns of the replica identity where it is an index, else of the primary key; none: rows have no key.
 * https://www.postgresql.org/docs/17/sql-altertable.html#SQL-ALTERTABLE-REPLICA-IDENTITY
 */
const keyOf = ({ client, table }: TableScan): Promise<string[]> =>
  columnOf(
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

function describe(pair: Comparison & Partial<Record<Side, ShownRow>>): Mismatch {
  const { table, source, destination, values } = pair;
  const row = source ?? destination;
  const names = [...(row?.values.keys() ?? [])];
  const key = pair.key.length > 0 || !values ? pair.key : names;
  const others = names.filter((name) => !key.includes(name));
  const kind = source === undefined ? 'extra' : destination === undefined ? 'missing' : 'differs';
  return {
    table,
    kind,
    key: Object.fromEntries(key.map((name) => [name, cutShort(row?.values.get(name)?.text ?? null)])),
    columns:
      kind === 'differs'
        ? names.flatMap((name) => {
            const [one, other] = [source?.values.get(name), destination?.values.get(name)];
            if (one?.hash === other?.hash) return [];
            if (!values) return [{ name }];
            const [a, b] = tellApart(one, other);
            return [{ name, source: a, destination: b }];
          })
        : others.map((name) => ({
            name,
            ...(values && {
              source: cutShort(source?.values.get(name)?.text ?? null),
              destination: cutShort(destination?.values.get(name)?.text ?? null),
            }),
          })),
  };
}

/** Rows of a bucket and the sum of their hashes. */
interface Bucket {
  readonly rows: number;
  readonly sum: string;
}

/** One row by what it hashes to and where it is in storage, which holds as long as its snapshot. */
interface PlacedRow {
  readonly hash: string;
  readonly place: string;
}

const bucketCount = 1024;

const bucketOf = (columns: readonly TableColumn[]): string =>
  `(${rowHash(columns)} & ${bucketCount - 1})::int`;

/**
 * All rows of a table in buckets, in one pass.
 * @param by the columns that say in which bucket a row is: few are hashed faster than all when its rows are fetched
 */
async function bucketsOf(
  { client, table, columns }: TableScan,
  by: readonly TableColumn[],
): Promise<ReadonlyMap<number, Bucket>> {
  // Without OFFSET the inner select is merged into the outer one, and every row is hashed twice.
  const { rows } = await client.query<{ bucket: number; rows: string; sum: string }>(
    `SELECT bucket, count(*)::text AS rows, sum(h)::text AS sum
       FROM (SELECT ${rowHash(columns)} AS h, ${bucketOf(by)} AS bucket FROM ONLY ${table} AS t OFFSET 0) AS hashed
      GROUP BY 1`,
  );
  return new Map(rows.map(({ bucket, rows: count, sum }) => [bucket, { rows: Number(count), sum }]));
}

/** The rows of some buckets, made by the same columns. */
const rowsOf = (
  { client, table, columns }: TableScan,
  by: readonly TableColumn[],
  buckets: readonly number[],
): Promise<PlacedRow[]> =>
  queryRows(
    client,
    `SELECT ${rowHash(columns)}::text AS hash, t.ctid::text AS place
       FROM ONLY ${table} AS t WHERE ${bucketOf(by)} = ANY ($1::int[])`,
    [buckets],
  );

/** Buckets that are not the same on both sides, in their order. */
function differing(one: ReadonlyMap<number, Bucket>, other: ReadonlyMap<number, Bucket>): readonly number[] {
  const all = new Set([...one.keys(), ...other.keys()]);
  return [...all]
    .filter((bucket) => {
      const [a, b] = [one.get(bucket), other.get(bucket)];
      return a?.rows !== b?.rows || a?.sum !== b?.sum;
    })
    .sort((a, b) => a - b);
}

/** Rows of one side that the other one has not, or has fewer times. */
function surplus(of: readonly PlacedRow[], over: readonly PlacedRow[]): PlacedRow[] {
  const left = new Map<string, number>();
  for (const { hash } of over) left.set(hash, (left.get(hash) ?? 0) + 1);
  return of.filter(({ hash }) => {
    const count = left.get(hash) ?? 0;
    left.set(hash, count - 1);
    return count <= 0;
  });
}
