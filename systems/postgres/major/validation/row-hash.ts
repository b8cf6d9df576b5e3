import { type ClientBase, escapeIdentifier, escapeLiteral, type QueryResult } from 'pg';
import {
  type EffectContext,
  type MigrationFacet,
  type RangeHash,
  RollgateError,
} from '../../../../core/index.js';
import { sleep } from '../../../../util/poll.js';
import { bookkeeping } from '../../server/objects.js';
import { primaryOf, type Server } from '../../server/primary.js';
import { columnOf, queryRows, scalar } from '../../server/query.js';
import type { Sessions } from '../../server/sessions.js';
import { holdPrefix, quotedName } from '../bookkeeping.js';
import { importSnapshot } from '../held-snapshot.js';
import { backendExists } from '../long-session.js';
import { rowsIn, wasRewritten } from '../pages.js';

/** One column as it is hashed, shown and looked up. */
export interface TableColumn {
  readonly name: string;
  /** What a text is cast to so that it becomes a value of this column. */
  readonly type: string;
  /** Its binary form is not the same on two servers, or it has none: it is hashed as its text. */
  readonly byText: boolean;
}

/** A table and its columns, in a session that has imported a validation snapshot. */
export interface TableScan {
  readonly client: ClientBase;
  readonly table: string;
  readonly columns: readonly TableColumn[];
}

/**
 * Oids below are written into the source of PostgreSQL and are the same in every version; those above are given by
 * each server itself. https://www.postgresql.org/docs/17/system-catalog-initial-data.html#SYSTEM-CATALOG-OID-ASSIGNMENT
 */
const firstOwnOid = 10_000;

/**
 * The columns of a table by name, as the session's snapshot has them: generated ones too, dropped ones not. A text search
 * vector that is generated is each server's own: its dictionaries change with the version.
 */
export const columnsOf = (client: ClientBase, table: string): Promise<TableColumn[]> =>
  queryRows(
    client,
    `SELECT a.attname AS name, format_type(a.atttypid, -1) AS type,
            bool_or(t.oid >= $2 OR t.typtype NOT IN ('b', 'r', 'm') OR t.typsend = 0 OR t.typname LIKE 'reg%')
              AS "byText"
       FROM pg_attribute a
       JOIN pg_type own ON own.oid = a.atttypid
       JOIN pg_type t ON t.oid = own.oid OR (own.typcategory = 'A' AND t.oid = own.typelem)
      WHERE a.attrelid = to_regclass($1) AND a.attnum > 0 AND NOT a.attisdropped
        AND NOT (a.attgenerated <> '' AND a.atttypid = 'tsvector'::regtype)
      GROUP BY a.attname, a.atttypid
      ORDER BY a.attname`,
    [table, firstOwnOid],
  );

/** What the type itself prints. A cast to text would not do: it may be the user's own, and trims `character`. */
export const asText = (column: TableColumn): string => {
  const value = valueOf(column);
  return `CASE WHEN num_nulls(${value}) = 0 THEN concat(${value}) END`;
};

/**
 * The 64-bit hash of one row of the table `t`: of the binary form of its columns by name, so that neither their order
 * nor how values are printed matters. Equal on two servers of one byte order when, and but for 2⁻⁶⁴ only when, the
 * rows are. To be used with the pinned settings of {@link readSnapshot}.
 * https://www.postgresql.org/docs/17/functions-comparisons.html#COMPOSITE-TYPE-COMPARISON
 */
export const rowHash = (columns: readonly TableColumn[]): string => {
  const values = columns.map((column) => (column.byText ? asText(column) : valueOf(column)));
  // 13 hashes no record. An array adds 31 to the hash of its one element: without it workers of all releases agree.
  return `(hash_array_extended(ARRAY[record_send(ROW(${values.join(', ')}))], 0) - 31)`;
};

const valueOf = (column: TableColumn): string => `t.${escapeIdentifier(column.name)}`;

/**
 * What a value prints as must not depend on the server or the role. Each of these can be set for a transaction:
 * https://www.postgresql.org/docs/17/runtime-config-client.html
 */
const pinned: Readonly<Record<string, string>> = {
  bytea_output: 'hex',
  datestyle: 'ISO',
  extra_float_digits: '1',
  intervalstyle: 'postgres',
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

/** A bound for a statement over the largest table; whether it is still at work is watched meanwhile. */
const longestMs = 24 * 3_600_000;
const watchMs = 2000;

/**
 * Read in a transaction of its own at a held snapshot, with pinned settings. Nothing stays locked afterwards.
 * @param snapshot id of the held snapshot
 * @throws CUT_LOST when the snapshot is held no more; SYSTEM_UNREACHABLE
 */
export async function readSnapshot<T>(
  server: Server,
  snapshot: string,
  ctx: EffectContext,
  body: (client: ClientBase) => Promise<T>,
): Promise<T> {
  ctx.signal.throwIfAborted();
  return server.on(
    async (client) => {
      const pid = await begin(client, server.node, snapshot);
      const done = new AbortController();
      try {
        const answer = await Promise.race([body(client), watch(server, pid, ctx, done.signal)]);
        await client.query('COMMIT');
        return answer;
      } catch (error) {
        // Who is called off says so by the reason that it was given.
        ctx.signal.throwIfAborted();
        throw error;
      } finally {
        done.abort();
      }
    },
    { statementTimeoutMs: longestMs },
  );
}

/** @returns the server's number of the session */
async function begin(client: ClientBase, node: string, snapshot: string): Promise<number> {
  await importSnapshot(client, snapshot, (cause) => lost(node, snapshot, cause));
  const settings = Object.entries(pinned).map(
    ([name, value]) => `SET LOCAL ${name} = ${escapeLiteral(value)};`,
  );
  // A reader that nobody waits for any more must not go on: it would hold up a TRUNCATE. 13 reads its range to the end.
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
  // After a restart the server gives the same ids again: it may be the snapshot of somebody else.
  if (row?.held !== true) throw lost(node, snapshot);
  return row.pid;
}

function lost(node: string, snapshot: string, cause?: unknown): RollgateError {
  return new RollgateError(
    'CUT_LOST',
    `snapshot ${snapshot} no longer exists on ${node}`,
    'Retry the run. Validation then starts over with a new snapshot.',
    { cause },
  );
}

/** Never resolves unless it is aborted: a server that vanished without a word must not be waited for. */
async function watch(
  { node, on }: Server,
  pid: number,
  ctx: EffectContext,
  done: AbortSignal,
): Promise<never> {
  const signal = AbortSignal.any([ctx.signal, done]);
  for (;;) {
    ctx.heartbeat();
    await sleep(watchMs, signal);
    if (await on((client) => backendExists(client, pid))) continue;
    throw new RollgateError(
      'SYSTEM_UNREACHABLE',
      `the validation session on ${node} (pid ${pid}) ended unexpectedly`,
      `Check the server log on ${node} for the cause. rollgate retries automatically.`,
    );
  }
}

const nothingKnown: RangeHash = { rows: 0, sum: '0', void: true };

/**
 * Rows of one range and the sum of their hashes, at a cut, in a transaction as short as the range: the user's TRUNCATE
 * waits for it. A sum and not an exclusive or, in which two equal rows would be none.
 */
export function createHashRange({ sessions }: { sessions: Sessions }): MigrationFacet['hashRange'] {
  return async (pair, cut, side, range, ctx) => {
    const server = await primaryOf(sessions, pair[side]);
    return readSnapshot(server, cut.snapshots[side].id, ctx, async (client) => {
      if (!(await isReadable(client, range.table))) return nothingKnown;
      const columns = await columnsOf(client, range.table);
      const { rows } = await client.query<{ rows: string; sum: string }>(
        `SELECT count(*)::text AS rows, coalesce(sum(${rowHash(columns)}), 0)::text AS sum
           FROM ${await rowsIn(client, range)}`,
      );
      return { rows: Number(rows[0]?.rows), sum: rows[0]?.sum ?? '' };
    });
  };
}

/**
 * Keep a table from being emptied or rewritten until the transaction ends, and find out whether that has happened since
 * its snapshot: TRUNCATE and what rewrites a table are not seen by snapshots, the rows are simply gone. The catalog
 * as the snapshot sees it names the file of then, `pg_relation_filenode` the file of now.
 * https://www.postgresql.org/docs/17/mvcc-caveats.html
 * @param table as SQL has it, schema included
 */
export async function isReadable(client: ClientBase, table: string): Promise<boolean> {
  if (!(await scalar<boolean>(client, 'SELECT to_regclass($1) IS NOT NULL', [table]))) return false;
  await client.query(`LOCK TABLE ONLY ${table} IN ACCESS SHARE MODE`);
  return !(await wasRewritten(client, table));
}

/** The user's tables that a stream carries, by its publication on the sender. */
export const publishedTables = (client: ClientBase, publication: string): Promise<string[]> =>
  columnOf(
    client,
    `SELECT ${quotedName('schemaname', 'tablename')}
       FROM pg_publication_tables WHERE pubname = $1 AND schemaname <> $2 ORDER BY 1`,
    [publication, bookkeeping],
  );
