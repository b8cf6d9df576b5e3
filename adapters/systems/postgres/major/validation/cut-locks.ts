import { type ClientBase, escapeLiteral } from 'pg';
import { bookkeeping, bypassDdlGuard } from '../../server/objects.js';
import type { Server } from '../../server/primary.js';
import { yieldsRows, hasSqlState, queryRow, sqlState } from '../../server/query.js';
import { applicationName, keepalives, type DedicatedSession } from '../../server/sessions.js';
import { shareLockSql } from '../ddl/journal.js';

/* The locking primitives of exact-cut.ts. */

/** A snapshot whose exporting transaction is still open. */
export interface ExportedSnapshot {
  readonly id: string;
  /** The value of `pg_current_snapshot()`. Snapshots with the same value see the same rows. */
  readonly sees: string;
}

export interface SnapshotAtLsn extends ExportedSnapshot {
  readonly position: string;
}

export interface LockOptions {
  readonly tables: readonly string[];
  /** The table into which the marker is inserted. */
  readonly markers: string;
  readonly lockTimeoutMs: number;
}

/**
 * Locks all tables against writes, exports a snapshot, inserts the marker and commits. Writes are blocked
 * only during this call. `exporter` must be in a transaction that has not taken its snapshot yet.
 * @returns `undefined` if the locks were not granted in time
 */
export async function lockAndMark(
  { locker, exporter }: { locker: DedicatedSession; exporter: DedicatedSession },
  marker: string,
  { tables, markers, lockTimeoutMs }: LockOptions,
): Promise<SnapshotAtLsn | undefined> {
  const { client } = locker;
  try {
    // Commit asynchronously, so that blocked writers do not wait for a flush. The marker is useless after a
    // crash.
    await client.query(
      `BEGIN; SET LOCAL synchronous_commit = off; SET LOCAL lock_timeout = ${Math.ceil(lockTimeoutMs)};
       ${shareLockSql(tables)}`,
    );
    const snapshot = await exportSnapshot(exporter);
    await client.query(
      `INSERT INTO ${markers} (name, at) VALUES (${escapeLiteral(marker)}, clock_timestamp()); COMMIT`,
    );
    return snapshot;
  } catch (error) {
    // If the server terminated the session, `lost()` has the SQLSTATE of the cause, which the query's error
    // may lack.
    if (isLockFailure(sqlState(locker.lost()) ? locker.lost() : error)) return undefined;
    throw error;
  }
}

/** Each of these errors aborts the transaction or the session, so writers are no longer blocked. */
const isLockFailure = (error: unknown): boolean =>
  hasSqlState(error, 'lock_not_available', 'query_canceled', 'deadlock_detected') ||
  hasSqlState(error, 'idle_in_transaction_session_timeout', 'transaction_timeout');

export const exportSnapshot = ({ client }: DedicatedSession): Promise<SnapshotAtLsn> =>
  queryRow(
    client,
    `SELECT pg_export_snapshot() AS id, pg_current_snapshot()::text AS sees,
            pg_current_wal_insert_lsn()::text AS position`,
  );

/** Flushes the WAL, because a marker is not replicated until it is on disk. */
export async function flushWal({ client }: DedicatedSession): Promise<void> {
  await client.query("SET synchronous_commit = local; SELECT pg_logical_emit_message(true, 'rollgate', '')");
}

/** The client-side timeout, for a server that disappears without closing the connection. */
const queryTimeoutMs = 15_000;

/**
 * @param timeouts the server's timeout settings in milliseconds, which release the locks of a stalled worker
 * @throws SYSTEM_UNREACHABLE
 */
export function openCutSession(server: Server, timeouts: Record<string, number>): Promise<DedicatedSession> {
  const settings = { ...keepalives };
  for (const [name, ms] of Object.entries(timeouts)) settings[name] = `${Math.ceil(ms)}ms`;
  return server.open({ name: `${applicationName} cut`, config: { query_timeout: queryTimeoutMs }, settings });
}

/**
 * Opens a session for advisory locks, which the server terminates after `idleMs` of inactivity. It stays in a
 * transaction, because PostgreSQL 13 has no `idle_session_timeout`.
 */
export async function openLockSession(server: Server, idleMs: number): Promise<DedicatedSession> {
  const session = await openCutSession(server, {
    idle_in_transaction_session_timeout: idleMs,
    transaction_timeout: 0,
  });
  try {
    await session.client.query('BEGIN');
    return session;
  } catch (error) {
    await session.end();
    throw error;
  }
}

/**
 * The arbitrary first key of the advisory locks for cuts. The second is the `hashtext` of a marker's name.
 */
export const cutLock = 1_919_708_263;

const trigger = 'rollgate_stand_at_marker';
const body = `BEGIN PERFORM pg_advisory_xact_lock_shared(${cutLock}, hashtext(NEW.name)); RETURN NEW; END`;

/**
 * Creates the subscriber's trigger on the marker table, if it is missing. The trigger makes the apply worker
 * wait at a marker for as long as another session holds the advisory lock for its name. It fires only for
 * replicated rows.
 * https://www.postgresql.org/docs/17/sql-altertable.html#SQL-ALTERTABLE-DESC-DISABLE-ENABLE-TRIGGER
 */
export async function ensureCutTrigger(client: ClientBase, markers: string): Promise<void> {
  const exists = await yieldsRows(
    client,
    `SELECT FROM pg_trigger g JOIN pg_proc p ON p.oid = g.tgfoid
      WHERE g.tgrelid = to_regclass($1) AND g.tgname = $2 AND g.tgenabled = 'R' AND p.prosrc = $3`,
    [markers, trigger, body],
  );
  if (exists) return;
  const routine = `${bookkeeping}.stand_at_marker`;
  await client.query(`
    BEGIN;
    ${bypassDdlGuard};
    SELECT pg_advisory_xact_lock(${cutLock}, 0);
    CREATE OR REPLACE FUNCTION ${routine}() RETURNS trigger LANGUAGE plpgsql AS ${escapeLiteral(body)};
    DROP TRIGGER IF EXISTS ${trigger} ON ${markers};
    CREATE TRIGGER ${trigger} BEFORE INSERT ON ${markers}
      FOR EACH ROW EXECUTE FUNCTION ${routine}();
    ALTER TABLE ${markers} ENABLE REPLICA TRIGGER ${trigger};
    COMMIT`);
}
