import { type ClientBase, escapeLiteral } from 'pg';
import { bookkeeping, passGuard } from '../../server/objects.js';
import type { Server } from '../../server/primary.js';
import { finds, hasSqlState, queryRow, sqlState } from '../../server/query.js';
import { applicationName, keepalives, type OwnSession } from '../../server/sessions.js';

/** A snapshot that a session of ours has exported and still holds. */
export interface Exported {
  readonly id: string;
  /** Which transactions it sees, by `pg_current_snapshot`: the same text, the same rows. */
  readonly sees: string;
}

/** A moment at which nobody was writing: the sender's snapshot of it, and the marker that comes right after it. */
export interface LockedMoment extends Exported {
  readonly position: string;
}

export interface LockOptions {
  readonly tables: readonly string[];
  /** The table into which the marker is inserted. */
  readonly markers: string;
  readonly lockTimeoutMs: number;
}

/**
 * Lock all tables against writers, have the exporter take its snapshot, write the marker, and let go. What writers wait
 * for is in between; `exporter` is in a transaction already and has taken no snapshot.
 * @returns `undefined` when the locks were not to be had in time
 */
export async function lockAndMark(
  { locker, exporter }: { locker: OwnSession; exporter: OwnSession },
  marker: string,
  { tables, markers, lockTimeoutMs }: LockOptions,
): Promise<LockedMoment | undefined> {
  const { client } = locker;
  try {
    // Nobody may wait for the disk or for a standby: the marker need not outlive a crash, after which it means nothing.
    await client.query(
      `BEGIN; SET LOCAL synchronous_commit = off; SET LOCAL lock_timeout = ${Math.ceil(lockTimeoutMs)};
       LOCK TABLE ${tables.map((table) => `ONLY ${table}`).join(', ')} IN SHARE MODE`,
    );
    const moment = await exportSnapshot(exporter);
    await client.query(
      `INSERT INTO ${markers} (name, at) VALUES (${escapeLiteral(marker)}, clock_timestamp()); COMMIT`,
    );
    return moment;
  } catch (error) {
    if (isLockFailure(sqlState(locker.lost()) ? locker.lost() : error)) return undefined;
    throw error;
  }
}

/** Each of these errors aborts the transaction or the session, so writers are no longer blocked. */
const isLockFailure = (error: unknown): boolean =>
  hasSqlState(error, 'lock_not_available', 'query_canceled', 'deadlock_detected') ||
  hasSqlState(error, 'idle_in_transaction_session_timeout', 'transaction_timeout');

/** One with the snapshot that its transaction takes now. */
export const exportSnapshot = ({ client }: OwnSession): Promise<LockedMoment> =>
  queryRow(
    client,
    `SELECT pg_export_snapshot() AS id, pg_current_snapshot()::text AS sees,
            pg_current_wal_insert_lsn()::text AS position`,
  );

/** Have the log written to disk up to here: until then a marker is not sent. */
export async function flushLog({ client }: OwnSession): Promise<void> {
  await client.query("SET synchronous_commit = local; SELECT pg_logical_emit_message(true, 'rollgate', '')");
}

/** A server that vanishes without a word must not be waited for longer than this, ms. */
const answerMs = 15_000;

/**
 * @param timeouts the server's timeout settings in milliseconds, which release the locks of a stalled worker
 * @throws SYSTEM_UNREACHABLE
 */
export function openCutSession(server: Server, timeouts: Record<string, number>): Promise<OwnSession> {
  const settings = { ...keepalives };
  for (const [name, ms] of Object.entries(timeouts)) settings[name] = `${Math.ceil(ms)}ms`;
  return server.open({ name: `${applicationName} cut`, config: { query_timeout: answerMs }, settings });
}

/**
 * A session for advisory locks, which the server ends when we have not used it for so long. It is in a transaction: for a session
 * outside of one 13 has no such bound.
 */
export async function openLockSession(server: Server, idleMs: number): Promise<OwnSession> {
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

/** First key of our advisory locks; the second one is `hashtext` of a marker's name. */
export const cutLock = 1_919_708_263;

const trigger = 'rollgate_stand_at_marker';
const body = `BEGIN PERFORM pg_advisory_xact_lock_shared(${cutLock}, hashtext(NEW.name)); RETURN NEW; END`;

/**
 * On the receiver: whoever applies a marker waits while somebody holds the lock of its name, so that the receiver
 * stands exactly there. Markers that nobody waits for pass. Made if it is not there.
 * It fires for the changes that replication applies and for nobody else:
 * https://www.postgresql.org/docs/17/sql-altertable.html#SQL-ALTERTABLE-DESC-DISABLE-ENABLE-TRIGGER
 */
export async function ensureCutTrigger(client: ClientBase, markers: string): Promise<void> {
  const there = await finds(
    client,
    `SELECT FROM pg_trigger g JOIN pg_proc p ON p.oid = g.tgfoid
      WHERE g.tgrelid = to_regclass($1) AND g.tgname = $2 AND g.tgenabled = 'R' AND p.prosrc = $3`,
    [markers, trigger, body],
  );
  if (there) return;
  const routine = `${bookkeeping}.stand_at_marker`;
  await client.query(`
    BEGIN;
    ${passGuard};
    SELECT pg_advisory_xact_lock(${cutLock}, 0);
    CREATE OR REPLACE FUNCTION ${routine}() RETURNS trigger LANGUAGE plpgsql AS ${escapeLiteral(body)};
    DROP TRIGGER IF EXISTS ${trigger} ON ${markers};
    CREATE TRIGGER ${trigger} BEFORE INSERT ON ${markers}
      FOR EACH ROW EXECUTE FUNCTION ${routine}();
    ALTER TABLE ${markers} ENABLE REPLICA TRIGGER ${trigger};
    COMMIT`);
}
