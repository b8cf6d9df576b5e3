import { type ClientBase, escapeIdentifier, escapeLiteral, type QueryResult } from 'pg';
import {
  type EffectContext,
  type MigrationFacet,
  type RangeHash,
  RollgateError,
} from '../../../../../core/index.js';
import { sleep } from '../../../../util/poll.js';
import { bookkeeping } from '../../server/objects.js';
import { locatePrimary, type Server } from '../../server/primary.js';
import { queryValues, queryRows } from '../../server/query.js';
import type { Sessions } from '../../server/sessions.js';
import { holdPrefix, quotedName } from '../bookkeeping.js';
import { importSnapshot } from '../held-snapshot.js';
import { backendExists } from '../long-session.js';
import { rangeScanSql, wasRewritten } from '../pages.js';
import { lockAtSnapshot, type SnapshotTable } from '../ddl/snapshot.js';

/*
 * Each server hashes its own rows at a held snapshot, in a way that gives equal results across PostgreSQL
 * versions.
 */

export interface TableColumn {
  readonly name: string;
  /** The type name, for casting text to a value of this column. */
  readonly type: string;
  /**
   * Whether the column is hashed as text, because its binary format is missing or differs between servers.
   */
  readonly byText: boolean;
}

/** A table and its columns, in a session that has imported a validation snapshot. */
export interface TableScan {
  readonly client: ClientBase;
  readonly table: string;
  readonly columns: readonly TableColumn[];
}

/**
 * Lower OIDs are fixed in the PostgreSQL source code. Higher ones can differ between clusters.
 * https://www.postgresql.org/docs/17/system-catalog-initial-data.html#SYSTEM-CATALOG-OID-ASSIGNMENT
 */
const firstUnstableOid = 10_000;

/**
 * Returns the columns to compare, sorted by name. Generated columns are included, except `tsvector` ones,
 * because text search dictionaries change between versions.
 */
export const readColumns = (client: ClientBase, table: string): Promise<TableColumn[]> =>
  queryRows(client, columnsQuery('$1'), [table]);

/** @param table an SQL expression for the table's name */
export const columnsQuery = (table: string): string =>
  `SELECT a.attname AS name, format_type(a.atttypid, -1) AS type,
            bool_or(t.oid >= ${firstUnstableOid} OR t.typtype NOT IN ('b', 'r', 'm') OR t.typsend = 0 OR t.typname LIKE 'reg%')
              AS "byText"
       FROM pg_attribute a
       JOIN pg_type own ON own.oid = a.atttypid
       JOIN pg_type t ON t.oid = ANY (ARRAY[own.oid, CASE own.typcategory WHEN 'A' THEN own.typelem END])
      WHERE a.attrelid = to_regclass(${table}) AND a.attnum > 0 AND NOT a.attisdropped
        AND NOT (a.attgenerated <> '' AND a.atttypid = 'tsvector'::regtype)
      GROUP BY a.attname, a.atttypid
      ORDER BY a.attname`;

/**
 * Returns SQL that prints a column with its type's output function. A cast to text could be user-defined, and
 * trims `character` values.
 */
export const asText = (column: TableColumn): string => {
  const value = columnRef(column);
  return `CASE WHEN num_nulls(${value}) = 0 THEN concat(${value}) END`;
};

/**
 * Returns SQL for the 64-bit hash of row `t`. It hashes the binary format of the columns in name order, so it
 * does not depend on their physical order or display format. Equal rows have equal hashes on servers with the
 * same byte order, and different rows collide with a probability of 2⁻⁶⁴. It requires the settings of
 * {@link readSnapshot}.
 * https://www.postgresql.org/docs/17/functions-comparisons.html#COMPOSITE-TYPE-COMPARISON
 */
export const rowHash = (columns: readonly TableColumn[]): string => {
  const values = columns.map((column) => (column.byText ? asText(column) : columnRef(column)));
  // PostgreSQL 13 cannot hash a record, so an array is used. That adds 31, which is subtracted to match the
  // hashes of earlier rollgate releases.
  return `(hash_array_extended(ARRAY[record_send(ROW(${values.join(', ')}))], 0) - 31)`;
};

const columnRef = (column: TableColumn): string => `t.${escapeIdentifier(column.name)}`;

/**
 * Transaction-local settings that make the text of a value independent of the server and the role.
 * https://www.postgresql.org/docs/17/runtime-config-client.html
 */
export const readSettings: Readonly<Record<string, string>> = {
  bytea_output: 'hex',
  datestyle: 'ISO',
  extra_float_digits: '1',
  intervalstyle: 'postgres',
  // A bitmap scan can evaluate the predicate of a partial index, which may call a user's function.
  enable_bitmapscan: 'off',
  jit: 'off',
  lc_monetary: 'C',
  quote_all_identifiers: 'off',
  row_security: 'off',
  search_path: 'pg_catalog',
  standard_conforming_strings: 'on',
  timezone: 'UTC',
  xmlbinary: 'base64',
  idle_in_transaction_session_timeout: '60s',
  lock_timeout: '0',
};

/** The timeout must allow a scan of the largest table. `watchBackend` detects a lost session much sooner. */
const scanTimeoutMs = 24 * 3_600_000;
const watchMs = 2000;

/**
 * Runs `body` in a read-only transaction at a held snapshot, with fixed output settings.
 * @param snapshot the ID of the held snapshot
 * @throws CUT_LOST if the snapshot is no longer held
 * @throws SYSTEM_UNREACHABLE
 */
export async function readSnapshot<T>(
  server: Server,
  snapshot: string,
  ctx: EffectContext,
  body: (client: ClientBase) => Promise<T>,
): Promise<T> {
  ctx.signal.throwIfAborted();
  return server.withClient(
    async (client) => {
      const pid = await beginRead(client, server.node, snapshot);
      const done = new AbortController();
      try {
        const result = await Promise.race([body(client), watchBackend(server, pid, ctx, done.signal)]);
        await client.query('COMMIT');
        return result;
      } catch (error) {
        // If the activity was canceled, report the cancellation instead of the error that it caused.
        ctx.signal.throwIfAborted();
        throw error;
      } finally {
        done.abort();
      }
    },
    { statementTimeoutMs: scanTimeoutMs },
  );
}

/** Imports the snapshot, applies the settings and returns the backend's PID. */
async function beginRead(client: ClientBase, node: string, snapshot: string): Promise<number> {
  await importSnapshot(client, snapshot, (cause) => snapshotLost(node, snapshot, cause));
  const settings = Object.entries(readSettings).map(
    ([name, value]) => `SET LOCAL ${name} = ${escapeLiteral(value)};`,
  );
  // The connection check stops an abandoned query, which would block TRUNCATE. PostgreSQL 13 lacks it and
  // finishes the range.
  // SQL_ASCII text is not converted, because it may be invalid as UTF-8.
  const results = (await client.query(
    `${settings.join(' ')}
     SELECT set_config('client_encoding', CASE current_setting('server_encoding')
                         WHEN 'SQL_ASCII' THEN 'SQL_ASCII' ELSE 'UTF8' END, true);
     SELECT set_config('client_connection_check_interval', '1s', true)
      WHERE current_setting('server_version_num')::int >= 140000;
     SELECT set_config('transaction_timeout', '0', true)
      WHERE current_setting('server_version_num')::int >= 170000;
     SELECT pg_backend_pid() AS pid, EXISTS (
              SELECT FROM pg_stat_activity
               WHERE starts_with(application_name, ${escapeLiteral(holdPrefix)})
                 AND right(application_name, ${snapshot.length + 1}) = ' ' || ${escapeLiteral(snapshot)}) AS held`,
  )) as unknown as QueryResult<{ pid: number; held: boolean }>[];
  const row = results.at(-1)?.rows[0];
  // Snapshot IDs are reused after a restart, so verify that a rollgate session holds this one.
  if (row?.held !== true) throw snapshotLost(node, snapshot);
  return row.pid;
}

function snapshotLost(node: string, snapshot: string, cause?: unknown): RollgateError {
  return new RollgateError(
    'CUT_LOST',
    `snapshot ${snapshot} no longer exists on ${node}`,
    'Retry the run. Validation then starts over with a new snapshot.',
    { cause },
  );
}

/** Sends heartbeats, and rejects if the backend disappears or the activity is canceled. Never resolves. */
async function watchBackend(
  { node, withClient }: Server,
  pid: number,
  ctx: EffectContext,
  done: AbortSignal,
): Promise<never> {
  const signal = AbortSignal.any([ctx.signal, done]);
  for (;;) {
    ctx.heartbeat();
    await sleep(watchMs, signal);
    if (await withClient((client) => backendExists(client, pid))) continue;
    throw new RollgateError(
      'SYSTEM_UNREACHABLE',
      `the validation session on ${node} (pid ${pid}) ended unexpectedly`,
      `Check the server log on ${node} for the cause. rollgate retries automatically.`,
    );
  }
}

/** `void` tells the workflow that the table must be compared at a later snapshot. */
const unreadableRange: RangeHash = { rows: 0, sum: '0', void: true };

/**
 * Implements the checksum of a page range: its row count and the sum of its row hashes. With XOR, duplicate
 * rows would cancel out. Each range has its own short transaction, because it blocks the user's TRUNCATE.
 */
export function createHashRange({ sessions }: { sessions: Sessions }): MigrationFacet['hashRange'] {
  return async (pair, cut, side, range, ctx) => {
    const server = await locatePrimary(sessions, pair[side]);
    return readSnapshot(server, cut.snapshots[side].id, ctx, async (client) => {
      const found = await lockIfReadable(client, range.table);
      if (found.kind !== 'locked')
        return { ...unreadableRange, ...(found.kind === 'dropped' && { dropped: true }) };
      const columns = await readColumns(client, found.name);
      const { rows } = await client.query<{ rows: string; sum: string }>(
        `SELECT count(*)::text AS rows, coalesce(sum(${rowHash(columns)}), 0)::text AS sum
           FROM ${await rangeScanSql(client, { ...range, table: found.name })}`,
      );
      return { rows: Number(rows[0]?.rows), sum: rows[0]?.sum ?? '' };
    });
  };
}

/**
 * Locks a table against TRUNCATE and rewrites until the transaction ends, and reports it as `missing` if the
 * snapshot can no longer read it. These commands are not MVCC-safe, so they hide rows from older snapshots.
 * https://www.postgresql.org/docs/17/mvcc-caveats.html
 * @param table the quoted, qualified name
 */
export async function lockIfReadable(client: ClientBase, table: string): Promise<SnapshotTable> {
  const found = await lockAtSnapshot(client, table);
  return found.kind === 'locked' && (await wasRewritten(client, found.name)) ? { kind: 'missing' } : found;
}

/** Returns the quoted names of the user tables in a publication, as of the transaction's snapshot. */
export const publishedTables = (client: ClientBase, publication: string): Promise<string[]> =>
  queryValues(
    client,
    `SELECT ${quotedName()} FROM pg_publication p JOIN pg_publication_rel r ON r.prpubid = p.oid
       JOIN pg_class c ON c.oid = r.prrelid JOIN pg_namespace n ON n.oid = c.relnamespace
      WHERE p.pubname = $1 AND n.nspname <> $2 ORDER BY 1`,
    [publication, bookkeeping],
  );
