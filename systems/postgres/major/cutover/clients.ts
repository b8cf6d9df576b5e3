import type { ClientBase } from 'pg';
import { type ClusterSpec, type EffectContext, RollgateError } from '../../../../core/index.js';
import { waitUntil } from '../../../../util/poll.js';
import { columnOf, currentDatabaseOid, hasSqlState, pollUntilEmpty } from '../../server/query.js';
import { isManaged } from '../../server/sessions.js';
import type { FenceFact } from './side-state.js';

/**
 * SQL: sessions `a` by which Patroni looks after its server, as `patroni/postgresql/connection.py` names them. Without them it
 * would restart the server, or let another one lead.
 */
export const ofPatroni = "a.application_name IN ('Patroni', 'Patroni heartbeat', 'Patroni restapi')";

/**
 * SQL: sessions of clients, `a` of pg_stat_activity, that are neither rollgate's nor Patroni's by the same role. The probe of
 * rollgate is a client like any other. A walsender that is connected to a database takes SQL too; those of physical standbys do not, and the
 * one of our own stream reads for the receiver.
 * https://www.postgresql.org/docs/17/monitoring-stats.html#MONITORING-PG-STAT-ACTIVITY-VIEW
 */
export const isClientSession = `
  a.pid <> pg_backend_pid() AND a.usesysid IS NOT NULL
  AND (a.backend_type = 'client backend' OR (a.backend_type = 'walsender' AND a.datid IS NOT NULL))
  AND NOT (a.usename IS NOT DISTINCT FROM current_user
           AND (a.application_name LIKE 'rollgate%' AND a.application_name NOT LIKE 'rollgate probe%' OR ${ofPatroni}))
  AND NOT EXISTS (SELECT FROM pg_replication_slots s
                   WHERE s.active_pid = a.pid AND s.slot_name IN ('rollgate_forward', 'rollgate_back'))`;

/** SQL: a backend locks its database before it reads the database's settings, and until it appears in pg_stat_activity. */
const loggingIn = "SELECT pid FROM pg_locks WHERE locktype = 'object' AND classid = 'pg_database'::regclass";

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
  const terminate = `
    SELECT ${describeSession}, pg_terminate_backend(a.pid) FROM pg_stat_activity a
     WHERE ${isClientSession} AND a.backend_start <= $1 AND ($3 OR a.datname = current_database())
    UNION ALL
    SELECT format('a login in progress (pid %s)', l.pid), false FROM (${loggingIn}) l
     WHERE l.pid = ANY ($2) AND NOT EXISTS (SELECT FROM pg_stat_activity a WHERE a.pid = l.pid AND a.usesysid IS NOT NULL)`;
  const remaining = (): Promise<string[]> =>
    columnOf(client, terminate, [rows[0]?.at, rows[0]?.pids, scope === 'server']);
  // Query twice: a login that completes between the reads of the two views appears in neither.
  const confirmed = async (): Promise<string[]> => {
    const left = await remaining();
    return left.length > 0 ? left : remaining();
  };
  return pollUntilEmpty(confirmed, { timeoutMs, pollMs: 2 }, ctx);
}

/** The same for a database that has just been fenced and is not expected to have clients. @throws SYSTEM_REFUSED */
export async function endDatabaseClients(
  client: ClientBase,
  node: string,
  ctx: EffectContext,
): Promise<void> {
  const left = await endEarlierClients(client, 'database', 30_000, ctx);
  if (left.length === 0) return;
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `could not fence ${node}, because these sessions did not terminate: ${left.join(', ')}`,
    'Stop these clients, then retry.',
  );
}

/** At most ten sessions of roles that have no `LOGIN`. The database fence and its audit cover the other roles. */
export const sessionsWithoutLogin = (client: ClientBase): Promise<string[]> =>
  columnOf(
    client,
    `SELECT ${describeSession} FROM pg_stat_activity a LEFT JOIN pg_roles r ON r.oid = a.usesysid
      WHERE ${isClientSession} AND r.rolcanlogin IS NOT TRUE ORDER BY a.pid LIMIT 10`,
  );

/**
 * SQL: role `r` is there for pg_rewind, which makes a replica of a former primary: nobody else has been given the right to this
 * function, in whichever database. https://www.postgresql.org/docs/18/app-pgrewind.html
 */
export const isForRewind = `(NOT r.rolsuper AND EXISTS (
  SELECT FROM pg_shdepend d
   WHERE d.refclassid = 'pg_authid'::regclass AND d.refobjid = r.oid AND d.deptype = 'a' AND d.classid = 'pg_proc'::regclass
     AND d.objid = 'pg_catalog.pg_read_binary_file(text, bigint, bigint, boolean)'::regprocedure))`;

/**
 * Roles that physical standbys stream with now and that cannot write a table of this database, nor become one that can: closed, a standby
 * could not come back after a restart, and commits that wait for it would hang. Patroni makes standbys anew at any time, so there
 * it is each role that may be for that.
 */
export const standbyRoles = (client: ClientBase, cluster: ClusterSpec): Promise<string[]> =>
  columnOf(
    client,
    `SELECT r.rolname::text AS role FROM pg_roles r
      WHERE NOT r.rolsuper
        AND (EXISTS (SELECT FROM pg_stat_activity a
                      WHERE a.usesysid = r.oid AND a.backend_type = 'walsender' AND a.datid IS NULL)
             ${isManaged(cluster) ? `OR r.rolreplication OR ${isForRewind}` : ''})
        AND NOT EXISTS (
          SELECT FROM pg_roles g JOIN pg_class c ON pg_has_role(r.oid, g.oid, 'MEMBER') JOIN pg_namespace n ON n.oid = c.relnamespace
           WHERE c.relkind IN ('r', 'p', 'v', 'f', 'S') AND n.nspname NOT IN ('pg_catalog', 'information_schema')
             AND n.nspname NOT LIKE 'pg\\_toast%' AND n.nspname NOT LIKE 'pg\\_temp%'
             AND CASE c.relkind WHEN 'S' THEN has_sequence_privilege(g.oid, c.oid, 'USAGE, UPDATE')
                      ELSE has_table_privilege(g.oid, c.oid, 'DELETE, TRUNCATE')
                           OR has_any_column_privilege(g.oid, c.oid, 'INSERT, UPDATE') END)`,
  );

/** Every role that may log in, other than ours and those of `except`. */
export const mayLogIn = (client: ClientBase, except: readonly string[]): Promise<string[]> =>
  columnOf(
    client,
    `SELECT rolname::text AS role FROM pg_roles
      WHERE rolcanlogin AND rolname <> current_user AND rolname <> ALL ($1) ORDER BY rolname`,
    [except],
  );

/**
 * `NOLOGIN` or `LOGIN` for every role of `roles` that is still there, and nothing else of them.
 * https://www.postgresql.org/docs/17/sql-alterrole.html
 */
export async function setLogIn(
  client: ClientBase,
  roles: readonly string[],
  option: 'LOGIN' | 'NOLOGIN',
): Promise<void> {
  const changing = await columnOf<string>(
    client,
    'SELECT rolname::text FROM pg_roles WHERE rolname = ANY ($1) AND rolcanlogin <> $2',
    [roles, option === 'LOGIN'],
  );
  if (changing.length === 0) return;
  await client.query(
    changing.map((role) => `ALTER ROLE ${client.escapeIdentifier(role)} ${option}`).join('; '),
  );
}

/** Whom a side let in when it was closed, and whom not, of its clients: a server's own roles are its own matter. */
export interface Clients {
  readonly allowed: readonly string[];
  readonly refused: readonly string[];
}

/** SQL: roles that are neither for standbys nor superusers; names that begin with pg_ come with the server. */
const ofClients = "NOT rolsuper AND NOT rolreplication AND rolname !~ '^pg_' AND rolname <> current_user";

export async function clientsOf(
  client: ClientBase,
  { logins, stay }: Pick<FenceFact, 'logins' | 'stay'>,
): Promise<Clients> {
  const roles = await columnOf<string>(
    client,
    `SELECT rolname::text FROM pg_roles WHERE ${ofClients} AND rolname <> ALL ($1)`,
    [stay],
  );
  return {
    allowed: roles.filter((role) => logins.includes(role)),
    refused: roles.filter((role) => !logins.includes(role)),
  };
}

/**
 * Who may log in on the side that opens: whom it knew as such, but of the clients as it was on the side that was
 * closed. Whose right was given or taken there since has or has not it here.
 */
export async function letIn(
  client: ClientBase,
  known: readonly string[],
  { allowed, refused }: Clients,
): Promise<string[]> {
  const there = await columnOf<string>(
    client,
    `SELECT rolname::text FROM pg_roles WHERE ${ofClients} AND rolname = ANY ($1)`,
    [allowed],
  );
  return [...new Set([...known, ...there])].filter((role) => !refused.includes(role));
}

/** A transaction of this age would make everybody who comes behind our lock wait for it, ms. */
const oldWriterMs = 20;

/** What the server waits beyond our own bound before it acts in our place, ms. */
export const graceMs = 200;

/** An SQL condition: row `l` of `pg_locks` has a mode that conflicts with a SHARE lock. */
export const blocksShareLock = `l.mode IN ('RowExclusiveLock', 'ShareUpdateExclusiveLock', 'ShareRowExclusiveLock',
  'ExclusiveLock', 'AccessExclusiveLock')`;

/**
 * Let the transactions that write now end, and those that come wait: SHARE locks on every table. Nobody waits
 * behind a transaction that takes long: such a one is waited for beforehand.
 * https://www.postgresql.org/docs/17/explicit-locking.html#LOCKING-TABLES
 *
 * @param tables quoted names
 * @returns when writers began to wait, ms since the epoch; the transaction with the locks is open
 * @throws FENCE_LATE when the locks cannot be had until `end`
 */
export async function lockOut(
  client: ClientBase,
  tables: readonly string[],
  limits: { pauseMs: number; end: number },
  ctx: EffectContext,
): Promise<number> {
  const wait = Math.max(10, Math.min(100, Math.floor(limits.pauseMs / 4)));
  const list = tables.map((table) => `ONLY ${table}`).join(', ');
  let requestedAt = 0;
  const tryLock = async (): Promise<boolean> => {
    await waitForOldWriters(client, tables, limits.end, ctx);
    // Also when nobody is in the way: we may have been frozen meanwhile.
    if (Date.now() >= limits.end) throw tooLong('timed out waiting for table locks');
    await client.query(
      // Should we be cut off with the locks, the server lets go of them by itself.
      `BEGIN; SET LOCAL idle_in_transaction_session_timeout = ${Math.ceil(limits.pauseMs) + graceMs};
       SET LOCAL lock_timeout = ${wait}; SET LOCAL statement_timeout = ${wait}`,
    );
    requestedAt = Date.now();
    try {
      if (tables.length > 0) await client.query(`LOCK TABLE ${list} IN SHARE MODE`);
      await client.query('SET LOCAL statement_timeout = 0');
      return true;
    } catch (error) {
      await client.query('ROLLBACK');
      if (hasSqlState(error, 'lock_not_available', 'query_canceled', 'deadlock_detected')) return false;
      throw error;
    }
  };
  await waitUntil(tryLock, { pollMs: wait }, ctx);
  return requestedAt;
}

/** @throws FENCE_LATE */
export async function waitForOldWriters(
  client: ClientBase,
  tables: readonly string[],
  end: number,
  ctx: EffectContext,
): Promise<void> {
  const timeoutMs = end - Date.now();
  const who = await pollUntilEmpty(() => oldWriters(client, tables), { timeoutMs, pollMs: 5 }, ctx);
  if (who.length > 0) throw tooLong(`table locks are held by ${who.join(', ')}`);
}

/**
 * Who holds a lock that ours would wait for, for longer than a moment. Autovacuum gives way, as it does by itself to
 * whoever has waited for deadlock_timeout; one against wraparound does not. It runs functions of the table's owner, which
 * may go on after a request to cancel, but not after one to end.
 * https://www.postgresql.org/docs/17/routine-vacuuming.html#AUTOVACUUM
 */
async function oldWriters(client: ClientBase, tables: readonly string[]): Promise<string[]> {
  const { rows } = await client.query<{ who: string; yields: boolean; pid: number }>(
    `SELECT DISTINCT a.pid, format('%s (pid %s)', coalesce(a.usename, a.backend_type), a.pid) AS who,
            a.backend_type = 'autovacuum worker' AND a.query NOT LIKE '%to prevent wraparound%' AS yields
       FROM pg_locks l JOIN pg_stat_activity a ON a.pid = l.pid
      WHERE l.locktype = 'relation' AND l.granted AND a.pid <> pg_backend_pid()
        AND l.database = ${currentDatabaseOid}
        AND l.relation IN (SELECT to_regclass(name)::oid FROM unnest($1::text[]) AS name)
        AND ${blocksShareLock}
        AND a.xact_start < clock_timestamp() - make_interval(secs => $2)`,
    [tables, oldWriterMs / 1000],
  );
  const yielding = rows.filter((row) => row.yields).map((row) => row.pid);
  if (yielding.length > 0)
    await client.query('SELECT pg_terminate_backend(pid) FROM unnest($1::int[]) AS pid', [yielding]);
  return rows.map((row) => row.who);
}

const tooLong = (seen: string): RollgateError =>
  new RollgateError(
    'FENCE_LATE',
    `could not switch writes to the other cluster: ${seen}`,
    'The active cluster is still accepting writes. Wait for long-running transactions to finish or terminate them, then retry.',
  );
