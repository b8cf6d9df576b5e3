import type { ClientBase } from 'pg';
import { type ClusterSpec, type EffectContext, RollgateError } from '../../../../../core/index.js';
import { waitUntil } from '../../../../util/poll.js';
import {
  queryValues,
  currentDatabaseOid,
  hasSqlState,
  pollUntilEmpty,
  yieldsRows,
} from '../../server/query.js';
import { isManaged } from '../../server/sessions.js';
import { factTable } from '../bookkeeping.js';
import type { FenceFact } from './side-state.js';
import { shareLockSql } from '../ddl/journal.js';
import { applyRole } from '../../server/objects.js';

/**
 * An SQL condition that matches Patroni's sessions (`a`), as named in `patroni/postgresql/connection.py`.
 * Without these sessions, Patroni would restart the server or fail over.
 */
export const isPatroniSession = "a.application_name IN ('Patroni', 'Patroni heartbeat', 'Patroni restapi')";

/**
 * An SQL condition that matches client sessions in `pg_stat_activity a`. The write probe and logical WAL
 * senders, which can run SQL, count as clients. Physical WAL senders, those that stream a slot, and the
 * sessions that rollgate or Patroni opens with rollgate's role do not.
 * https://www.postgresql.org/docs/17/monitoring-stats.html#MONITORING-PG-STAT-ACTIVITY-VIEW
 */
export const isClientSession = `
  a.pid <> pg_backend_pid() AND a.usesysid IS NOT NULL
  AND (a.backend_type = 'client backend' OR (a.backend_type = 'walsender' AND a.datid IS NOT NULL))
  AND NOT (a.usename IS NOT DISTINCT FROM current_user
           AND (a.application_name LIKE 'rollgate%' AND a.application_name NOT LIKE 'rollgate probe%' OR ${isPatroniSession}))
  AND NOT EXISTS (SELECT FROM pg_replication_slots s
                   WHERE s.active_pid = a.pid AND a.backend_type = 'walsender' AND NOT s.temporary)`;

/**
 * Selects the logins in progress. A backend locks its database from before it reads the database's settings
 * until it appears in `pg_stat_activity`.
 */
const loggingIn = "SELECT pid FROM pg_locks WHERE locktype = 'object' AND classid = 'pg_database'::regclass";

/** The fact in the main database that lists the {@link sessionKey} of each session that survives the fence. */
export const sparedFact = 'cdc/spared-sessions';
export const sessionKey = "concat(a.pid, ' ', extract(epoch FROM a.backend_start))";
export const isSparedSession = `EXISTS (SELECT FROM ${factTable} f, pg_roles login
  WHERE f.name = '${sparedFact}' AND f.value ? ${sessionKey} AND login.oid = a.usesysid AND login.rolcanlogin)`;

const describeSession = `format('%s (pid %s, %s)', coalesce(a.usename, 'an unknown role'), a.pid,
  coalesce(nullif(a.application_name, ''), a.backend_type))`;

/**
 * Terminates the client sessions that may have logged in before the fence was committed. Later logins are subject to the fence
 * and are ignored, so clients that reconnect in a loop cannot prolong this.
 * @returns the sessions that were still there at the timeout
 */
export async function endEarlierClients(
  client: ClientBase,
  scope: 'server' | 'database',
  timeoutMs: number,
  ctx: EffectContext,
): Promise<string[]> {
  const { rows } = await client.query<{ at: string; pids: number[] }>(
    `SELECT now()::text AS at, ARRAY(${loggingIn}) AS pids`,
  );
  // The first branch terminates and lists the sessions that started before $1, in all databases if $3. The
  // second lists the logins $2 that are still incomplete, so that a later poll can terminate them. There
  // are usually none, which avoids reading `pg_locks`, where the fence has a row for every table.
  const terminate = `
    SELECT ${describeSession}, pg_terminate_backend(a.pid) FROM pg_stat_activity a
     WHERE ${isClientSession} AND a.backend_start <= $1 AND ($3 OR a.datname = current_database())
       ${scope === 'server' ? `AND NOT ${isSparedSession}` : ''}
    UNION ALL
    SELECT format('a login in progress (pid %s)', l.pid), false FROM (${loggingIn}) l
     WHERE cardinality($2::int[]) > 0 AND l.pid = ANY ($2)
       AND NOT EXISTS (SELECT FROM pg_stat_activity a WHERE a.pid = l.pid AND a.usesysid IS NOT NULL)`;
  const remaining = (): Promise<string[]> =>
    queryValues(client, terminate, [rows[0]?.at, rows[0]?.pids, scope === 'server']);
  // Query twice: a login that completes between the reads of the two views appears in neither.
  const confirmed = async (): Promise<string[]> => {
    const survivors = await remaining();
    return survivors.length > 0 ? survivors : remaining();
  };
  return pollUntilEmpty(confirmed, { timeoutMs, pollMs: 2 }, ctx);
}

export async function endDatabaseClients(
  client: ClientBase,
  node: string,
  ctx: EffectContext,
): Promise<void> {
  const survivors = await endEarlierClients(client, 'database', 30_000, ctx);
  if (survivors.length === 0) return;
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `could not fence ${node}, because these sessions did not terminate: ${survivors.join(', ')}`,
    'Stop these clients, then retry.',
  );
}

/** The database fence and its audit cover the roles that have `LOGIN`. */
export const sessionsWithoutLogin = (client: ClientBase): Promise<string[]> =>
  queryValues(
    client,
    `SELECT ${describeSession} FROM pg_stat_activity a LEFT JOIN pg_roles r ON r.oid = a.usesysid
      WHERE ${isClientSession} AND r.rolcanlogin IS NOT TRUE ORDER BY a.pid LIMIT 10`,
  );

/**
 * An SQL condition that matches roles (`r`) set up for `pg_rewind`. They are recognized by a grant on
 * `pg_read_binary_file` in any database. https://www.postgresql.org/docs/18/app-pgrewind.html
 */
export const isRewindRole = `(NOT r.rolsuper AND EXISTS (
  SELECT FROM pg_shdepend d
   WHERE d.refclassid = 'pg_authid'::regclass AND d.refobjid = r.oid AND d.deptype = 'a' AND d.classid = 'pg_proc'::regclass
     AND d.objid = 'pg_catalog.pg_read_binary_file(text, bigint, bigint, boolean)'::regprocedure))`;

/** An SQL condition: role `r` can write to a relation of this database, directly or through a membership. */
export const canWrite = `EXISTS (
  SELECT FROM pg_roles g JOIN pg_class c ON pg_has_role(r.oid, g.oid, 'MEMBER') JOIN pg_namespace n ON n.oid = c.relnamespace
   WHERE c.relkind IN ('r', 'p', 'v', 'f', 'S') AND n.nspname NOT IN ('pg_catalog', 'information_schema')
     AND n.nspname NOT LIKE 'pg\\_toast%' AND n.nspname NOT LIKE 'pg\\_temp%'
     AND CASE c.relkind WHEN 'S' THEN has_sequence_privilege(g.oid, c.oid, 'USAGE, UPDATE')
              ELSE has_table_privilege(g.oid, c.oid, 'DELETE, TRUNCATE')
                   OR has_any_column_privilege(g.oid, c.oid, 'INSERT, UPDATE') END)`;

/**
 * Returns the roles that keep `LOGIN` on a fenced cluster because physical standbys use them. Otherwise, a
 * restarted standby could not reconnect and synchronous commits would hang. A standby may be disconnected
 * right now, so every replication role qualifies, and under Patroni every rewind role. A role that can write to the
 * database, directly or through a membership, never qualifies.
 */
export const standbyRoles = (client: ClientBase, cluster: ClusterSpec): Promise<string[]> =>
  queryValues(
    client,
    `SELECT r.rolname::text AS role FROM pg_roles r
      WHERE NOT r.rolsuper
        AND (r.rolreplication ${isManaged(cluster) ? `OR ${isRewindRole}` : ''})
        AND NOT ${canWrite}`,
  );

export const loginRoles = (client: ClientBase, except: readonly string[]): Promise<string[]> =>
  queryValues(
    client,
    `SELECT rolname::text AS role FROM pg_roles
      WHERE rolcanlogin AND rolname NOT IN (current_user, '${applyRole}') AND rolname <> ALL ($1) ORDER BY rolname`,
    [except],
  );

/** https://www.postgresql.org/docs/17/sql-alterrole.html */
export async function setLogIn(
  client: ClientBase,
  roles: readonly string[],
  option: 'LOGIN' | 'NOLOGIN',
): Promise<void> {
  const changing = await queryValues<string>(
    client,
    'SELECT rolname::text FROM pg_roles WHERE rolname = ANY ($1) AND rolcanlogin <> $2',
    [roles, option === 'LOGIN'],
  );
  if (changing.length === 0) return;
  await client.query(
    changing.map((role) => `ALTER ROLE ${client.escapeIdentifier(role)} ${option}`).join('; '),
  );
}

/** The application roles that could and could not log in just before a cluster was fenced. */
export interface ClientRoles {
  readonly allowed: readonly string[];
  readonly refused: readonly string[];
}

/** An SQL condition that excludes superusers, replication roles, predefined roles and rollgate's role. */
const isClientRole = "NOT rolsuper AND NOT rolreplication AND rolname !~ '^pg_' AND rolname <> current_user";

/**
 * Classifies the application roles of a fenced cluster by its fence record, because they are all `NOLOGIN` by
 * now.
 */
export async function readClientRoles(
  client: ClientBase,
  { logins, stay }: Pick<FenceFact, 'logins' | 'stay'>,
): Promise<ClientRoles> {
  const roles = await queryValues<string>(
    client,
    `SELECT rolname::text FROM pg_roles WHERE ${isClientRole} AND rolname <> ALL ($1)`,
    [stay],
  );
  return {
    allowed: roles.filter((role) => logins.includes(role)),
    refused: roles.filter((role) => !logins.includes(role)),
  };
}

/**
 * Returns the roles that get `LOGIN` on the cluster being activated. Its `saved` list is updated from the
 * fenced cluster, where `LOGIN` may have been granted or revoked since the list was saved.
 */
export async function rolesToEnable(
  client: ClientBase,
  saved: readonly string[],
  { allowed, refused }: ClientRoles,
): Promise<string[]> {
  const existing = await queryValues<string>(
    client,
    `SELECT rolname::text FROM pg_roles WHERE ${isClientRole} AND rolname = ANY ($1)`,
    [allowed],
  );
  return [...new Set([...saved, ...existing])].filter((role) => !refused.includes(role));
}

/**
 * Locks are not requested while a write transaction is older than this, because all writers would queue
 * behind it.
 */
const oldWriterMs = 20;

/**
 * The margin by which server-side timeouts exceed the worker's, so that they fire only if the worker is gone.
 */
export const graceMs = 200;

/** An SQL condition: row `l` of `pg_locks` has a mode that conflicts with a SHARE lock. */
export const blocksShareLock = `l.mode IN ('RowExclusiveLock', 'ShareUpdateExclusiveLock', 'ShareRowExclusiveLock',
  'ExclusiveLock', 'AccessExclusiveLock')`;

/** Loads the tables into the session's catalog caches, without locks, so that {@link blockWriters} is fast. */
export async function preloadTables(client: ClientBase, tables: readonly string[]): Promise<void> {
  await client.query('SELECT count(pg_relation_filenode(to_regclass(name))) FROM unnest($1::text[]) name', [
    tables,
  ]);
}

/**
 * Takes a SHARE lock on every table, which lets running write transactions finish and blocks new ones. It
 * first waits for long transactions, so that no writer queues behind them. The locking transaction stays
 * open. https://www.postgresql.org/docs/17/explicit-locking.html#LOCKING-TABLES
 * @param databases a session and the quoted table names for each database. Either all are locked, or none.
 * @returns the time at which writes were first blocked, in milliseconds since the epoch
 * @throws FENCE_LATE if the locks are not granted by `limits.deadline`
 */
export async function blockWriters(
  databases: readonly { readonly locker: ClientBase; readonly tables: readonly string[] }[],
  limits: { pauseMs: number; deadline: number },
  ctx: EffectContext,
): Promise<number> {
  // Writers queue behind a pending lock, so each attempt gets only a fraction of the allowed write pause.
  // Locking thousands of tables takes time even if no lock is contended.
  const count = databases.reduce((sum, { tables }) => sum + tables.length, 0);
  const timeoutMs = Math.max(10, Math.floor(Math.min(100 + count / 50, limits.pauseMs / 4)));
  const runInAll = (sql: string) => Promise.all(databases.map(({ locker }) => locker.query(sql)));
  let requestedAt = 0;
  const tryLock = async (): Promise<boolean> => {
    await Promise.all(
      databases.map(({ locker, tables }) => waitForOldWriters(locker, tables, limits.deadline, ctx)),
    );
    // Check the deadline even if no writer was found, because this process may have been suspended.
    if (Date.now() >= limits.deadline) throw lockTimeoutError('timed out waiting for table locks');
    await runInAll(
      // If the worker loses its connection, the idle timeout releases the locks.
      `BEGIN; SET LOCAL idle_in_transaction_session_timeout = ${Math.ceil(limits.pauseMs) + graceMs};
       SET LOCAL lock_timeout = ${timeoutMs}; SET LOCAL statement_timeout = ${timeoutMs}`,
    );
    requestedAt = Date.now();
    const locked = await Promise.all(databases.map(({ locker, tables }) => tryLockTables(locker, tables)));
    if (locked.every(Boolean)) return true;
    await runInAll('ROLLBACK');
    return false;
  };
  await waitUntil(tryLock, { pollMs: timeoutMs }, ctx);
  return requestedAt;
}

async function tryLockTables(client: ClientBase, tables: readonly string[]): Promise<boolean> {
  try {
    if (tables.length > 0) await client.query(shareLockSql(tables));
    await client.query('SET LOCAL statement_timeout = 0');
    return true;
  } catch (error) {
    if (hasSqlState(error, 'lock_not_available', 'query_canceled', 'deadlock_detected')) return false;
    throw error;
  }
}

export async function waitForOldWriters(
  client: ClientBase,
  tables: readonly string[],
  deadline: number,
  ctx: EffectContext,
): Promise<void> {
  const timeoutMs = deadline - Date.now();
  const writers = await pollUntilEmpty(() => oldWriters(client, tables), { timeoutMs, pollMs: 5 }, ctx);
  if (writers.length > 0) throw lockTimeoutError(`table locks are held by ${writers.join(', ')}`);
}

/**
 * Lists the long transactions that would block a SHARE lock, and terminates the autovacuum workers among
 * them, except anti-wraparound ones. PostgreSQL itself cancels them only after `deadlock_timeout`, and a
 * function of the table owner can ignore a cancellation.
 * https://www.postgresql.org/docs/17/routine-vacuuming.html#AUTOVACUUM
 */
async function oldWriters(client: ClientBase, tables: readonly string[]): Promise<string[]> {
  const query = `SELECT DISTINCT a.pid, format('%s (pid %s)', coalesce(a.usename, a.backend_type), a.pid) AS who,
            a.backend_type = 'autovacuum worker' AND a.query NOT LIKE '%to prevent wraparound%' AS yields
       FROM pg_locks l JOIN pg_stat_activity a ON a.pid = l.pid
      WHERE l.locktype = 'relation' AND l.granted AND a.pid <> pg_backend_pid()
        AND l.database = ${currentDatabaseOid}
        AND ($1::text[] IS NULL OR l.relation IN (SELECT to_regclass(name)::oid FROM unnest($1) AS name))
        AND ${blocksShareLock}
        AND a.xact_start < clock_timestamp() - make_interval(secs => ${oldWriterMs / 1000})`;
  // Clients may be paused, so thousands of names are sent and looked up only if there is a candidate.
  if (tables.length > 1000 && !(await yieldsRows(client, query, [null]))) return [];
  const { rows } = await client.query<{ who: string; yields: boolean; pid: number }>(query, [tables]);
  const yielding = rows.filter((row) => row.yields).map((row) => row.pid);
  if (yielding.length > 0)
    await client.query('SELECT pg_terminate_backend(pid) FROM unnest($1::int[]) AS pid', [yielding]);
  return rows.map((row) => row.who);
}

const lockTimeoutError = (reason: string): RollgateError =>
  new RollgateError(
    'FENCE_LATE',
    `could not switch writes to the other cluster: ${reason}`,
    'The active cluster is still accepting writes. Wait for long-running transactions to finish or terminate them, then retry.',
  );
