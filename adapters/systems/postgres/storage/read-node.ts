import type { ClientBase } from 'pg';
import { messageOf, type Position } from '../../../../core/index.js';
import { sleep, waitUntil } from '../../../util/poll.js';
import { queryLsn } from '../server/primary.js';
import { queryValues, yieldsRows, majorVersion, scalar, sqlState } from '../server/query.js';
import {
  applicationName,
  isManaged,
  keepalives,
  nameWithToken,
  type DedicatedSession,
} from '../server/sessions.js';
import { writeSettings, queryAutoSetting } from '../server/system-setting.js';
import type { StorageServer } from './disks.js';
import { isChecksummed, fromDatabases, readerSettings, rowsRead, sumStatements } from './sums.js';
import { whileMeasuring } from '../server/measure.js';

/*
 * Computes the table checksums of a live replica at one exact LSN, to which the inactive storage is then
 * replayed for comparison. One control session pauses and resumes replay, and one reader session per database
 * computes the checksums.
 */

type Reading =
  | { readonly kind: 'read'; readonly position: Position; readonly sums: readonly string[] }
  | { readonly kind: 'unread'; readonly position: Position; readonly reason: string };

/** The node could not be read at this LSN, but an attempt at a later LSN may succeed. */
class SnapshotError extends Error {}

/** Retries continue until both limits are reached. */
const retryLimits = { tries: 3, ms: 30_000 };

/**
 * Computes the checksums of all relations at one LSN, at or after `minLsn`. Replay is paused in the meantime,
 * while the replica still receives and acknowledges WAL. If replay cannot stay paused, it resumes as soon as
 * every database has a snapshot, and `hot_standby_feedback` protects the rows.
 */
export async function readTableChecksums(server: StorageServer, minLsn: Position): Promise<Reading> {
  const { ctx } = server;
  // A newer activity terminates this session by its name. Cancellation leaves it open, so that it can restore
  // the node.
  const control = await server.open({ name: nameWithToken(applicationName, ctx), settings: readerSettings });
  const heartbeat = setInterval(() => ctx.heartbeat({ node: server.node, reading: true }), 500);
  try {
    // A crashed attempt may have left replay paused or `hot_standby_feedback` changed.
    await server.withClient((client) => restoreReplay(server, client));
    try {
      return await readWithRetries(server, control.client, minLsn);
    } finally {
      if (!control.lost()) await restoreReplay(server, control.client);
    }
  } finally {
    clearInterval(heartbeat);
    await control.end();
  }
}

/**
 * Patroni resumes replay in every cycle (handle_parameter_change in patroni/postgresql/__init__.py), and with
 * `remote_apply`, a pause would block commits.
 */
const canStayPaused = async ({ cluster }: StorageServer, client: ClientBase): Promise<boolean> =>
  !isManaged(cluster) &&
  !(await yieldsRows(
    client,
    `SELECT WHERE current_setting('synchronous_commit') = 'remote_apply'
         OR EXISTS (SELECT FROM pg_db_role_setting WHERE 'synchronous_commit=remote_apply' ILIKE ANY (setconfig))`,
  ));

/** Returns the databases in batches whose sessions must be open concurrently. */
export async function listDatabaseBatches(server: StorageServer, client: ClientBase): Promise<string[][]> {
  const names = await queryValues<string>(client, `SELECT datname ${fromDatabases}`);
  return (await canStayPaused(server, client)) ? names.map((name) => [name]) : [names];
}

export async function withReaders<T>(
  { open, ctx }: StorageServer,
  databases: readonly string[],
  body: (clients: readonly ClientBase[]) => Promise<T>,
): Promise<T> {
  const settings = { ...readerSettings, ...keepalives, client_connection_check_interval: '1s' };
  const options = { name: nameWithToken(applicationName, ctx), settings, signal: ctx.signal };
  const readers: DedicatedSession[] = [];
  try {
    for (const database of databases) readers.push(await open({ ...options, config: { database } }));
    return await body(readers.map((r) => r.client));
  } catch (error) {
    // If the server terminated a waiting session, its error is the actual cause.
    throw readers.map((r) => r.lost()).find((lost) => lost?.code !== undefined) ?? error;
  } finally {
    await Promise.all(readers.map((r) => r.end()));
  }
}

const queryReplayLsn = (client: ClientBase): Promise<Position> =>
  queryLsn(client, 'SELECT pg_last_wal_replay_lsn()::text');

async function readWithRetries(
  server: StorageServer,
  control: ClientBase,
  minLsn: Position,
): Promise<Reading> {
  const { ctx } = server;
  const staysPaused = await canStayPaused(server, control);
  if (!staysPaused) await enableFeedback(server, control);
  const hasCaughtUp = async (): Promise<boolean> => (await queryReplayLsn(control)).offset >= minLsn.offset;
  if (!(await waitUntil(hasCaughtUp, { timeoutMs: 600_000, pollMs: 100 }, ctx)))
    return {
      kind: 'unread',
      position: minLsn,
      reason: `WAL replay did not reach LSN ${minLsn.text} within ten minutes`,
    };
  const total = await estimateRows(server, control);
  const deadline = performance.now() + retryLimits.ms;
  for (let tries = 1; ; tries++) {
    let position = minLsn;
    try {
      position = await pause(server, control);
      ctx.heartbeat({ node: server.node, kind: 'read' });
      const sums: string[] = [];
      await whileMeasuring(
        ctx,
        () => Promise.resolve([rowsRead(server, 'active', countRows(sums), total)]),
        () => checksumDatabases(server, control, position, staysPaused, sums),
      );
      return { kind: 'read', position, sums };
    } catch (error) {
      ctx.signal.throwIfAborted();
      if (!(error instanceof SnapshotError)) throw error;
      if (tries >= retryLimits.tries && performance.now() >= deadline)
        return { kind: 'unread', position, reason: error.message };
    }
    await resume(control);
    await sleep(300, ctx.signal);
  }
}

const countRows = (sums: readonly string[]): number =>
  sums.reduce((rows, sum) => rows + Number(sum.split('\t')[1]), 0);

/** Estimates the number of rows from the planner statistics, which needs no table locks. */
async function estimateRows(server: StorageServer, control: ClientBase): Promise<number | undefined> {
  const statement = `SELECT sum(greatest(reltuples, 0)::bigint)::float8 FROM pg_class c WHERE ${isChecksummed}`;
  let rows = 0;
  try {
    for (const database of await queryValues<string>(control, `SELECT datname ${fromDatabases}`))
      await withReaders(server, [database], async (clients) => {
        for (const client of clients) rows += (await scalar<number>(client, statement)) ?? 0;
      });
    return rows;
  } catch (error) {
    server.ctx.signal.throwIfAborted();
    server.ctx.warn?.(`could not estimate the number of rows on ${server.node}: ${messageOf(error)}`);
    return undefined;
  }
}

async function pause({ ctx }: StorageServer, client: ClientBase): Promise<Position> {
  const hasPauseState = (await majorVersion(client)) >= 14;
  const isPaused = async (): Promise<boolean> => {
    await client.query('SELECT pg_wal_replay_pause()');
    if (hasPauseState) return yieldsRows(client, "SELECT WHERE pg_get_wal_replay_pause_state() = 'paused'");
    // Before version 14, the only evidence of a pause is that the replay LSN stops advancing.
    const before = await queryReplayLsn(client);
    await sleep(200);
    return (await queryReplayLsn(client)).text === before.text;
  };
  if (await waitUntil(isPaused, { timeoutMs: 10_000, pollMs: 5 }, ctx)) return queryReplayLsn(client);
  throw new SnapshotError('WAL replay did not pause');
}

const resume = (client: ClientBase): Promise<unknown> =>
  client.query('SELECT pg_wal_replay_resume() WHERE pg_is_in_recovery()');

/**
 * Finds relations with a replayed exclusive lock. Reading one would block, because paused replay cannot
 * release the lock.
 */
const lockedRelationsSql = `SELECT format('%I.%s', current_database(), c.oid::regclass) FROM pg_locks l JOIN pg_class c ON c.oid = l.relation
  WHERE l.mode = 'AccessExclusiveLock' AND ${isChecksummed} AND l.database = (SELECT oid FROM pg_database WHERE datname = current_database())`;

/** Appends the checksum of each relation to `sums` as soon as it is known. */
async function checksumDatabases(
  server: StorageServer,
  control: ClientBase,
  lsn: Position,
  staysPaused: boolean,
  sums: string[],
): Promise<void> {
  for (const group of await listDatabaseBatches(server, control)) {
    await withReaders(server, group, async (clients) => {
      for (const client of clients) {
        await client.query('BEGIN ISOLATION LEVEL REPEATABLE READ');
        const name = await scalar<string>(client, lockedRelationsSql);
        if (name !== undefined) throw new SnapshotError(`a transaction on the primary has locked ${name}`);
        // Sequences ignore snapshots, so read them while replay is paused.
        await checksumRelations(client, "c.relkind = 'S'", sums);
      }
      if ((await queryReplayLsn(control)).text !== lsn.text)
        throw new SnapshotError('another session resumed WAL replay');
      if (!staysPaused) await resume(control);
      for (const client of clients) await checksumRelations(client, "c.relkind <> 'S'", sums);
    }).catch((error: unknown) => {
      throw toSnapshotError(error, group.join(', '));
    });
  }
}

async function checksumRelations(client: ClientBase, filter: string, sums: string[]): Promise<void> {
  const statements = await queryValues<string>(client, sumStatements(filter));
  await client.query('SAVEPOINT unlocked');
  for (const statement of statements) {
    const name = / FROM ONLY (.*) t$/s.exec(statement)?.[1] ?? '';
    const sum = await scalar<string | null>(client, statement).catch((error: unknown) => {
      throw toSnapshotError(error, name);
    });
    if (typeof sum !== 'string')
      throw new SnapshotError(`${name} was truncated or rewritten during validation`);
    sums.push(sum);
    // Release the table's lock, which could block replay. There may also be more tables than lock slots.
    await client.query('ROLLBACK TO unlocked');
  }
}

/**
 * Converts a server error to a retryable one. Only the SQLSTATE is kept, because the message may contain row
 * data.
 */
const toSnapshotError = (error: unknown, subject: string): unknown =>
  // The first character distinguishes a SQLSTATE from a Node.js code such as EPIPE.
  /^[0-9FHPX][0-9A-Z]{4}$/.test(sqlState(error))
    ? new SnapshotError(`reading ${subject} failed with SQLSTATE ${sqlState(error)}`)
    : error;

const feedback = 'hot_standby_feedback';
/**
 * PostgreSQL reads both values as `on`. Their unusual spelling records the original value for an attempt
 * after a crash.
 */
const markers = { wasUnset: 'yES', wasOff: 'tRUE' };

async function enableFeedback({ ctx }: StorageServer, client: ClientBase): Promise<void> {
  if ((await scalar<string>(client, `SHOW ${feedback}`)) === 'on') return;
  const value = (await queryAutoSetting(client, feedback)) === undefined ? markers.wasUnset : markers.wasOff;
  await client.query(`ALTER SYSTEM SET ${feedback} = '${value}'`);
  await client.query('SELECT pg_reload_conf()');
  // Allow time for cleanup records that the upstream wrote before it received the feedback.
  await sleep(1000, ctx.signal);
}

/** Resumes replay and restores `hot_standby_feedback`, also after an interrupted read. */
export async function restoreReplay({ node, ctx }: StorageServer, client: ClientBase): Promise<void> {
  await resume(client);
  const value = await queryAutoSetting(client, feedback);
  if (value !== markers.wasUnset && value !== markers.wasOff) return;
  await writeSettings(client, node, { [feedback]: value === markers.wasOff ? 'off' : undefined }, ctx);
}
