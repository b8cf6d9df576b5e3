import { type ClientBase, escapeLiteral } from 'pg';
import type { ClusterSpec } from '../../../../../core/index.js';
import { isUserSlot } from '../../cdc/slots.js';
import { fencedSetting } from '../../server/objects.js';
import { currentDatabaseOid, yieldsRows, scalar } from '../../server/query.js';
import { isManaged } from '../../server/sessions.js';
import { factTable, hasBookkeeping, readFact } from '../bookkeeping.js';
import { isClientSession, isPatroniSession, isSparedSession } from './clients.js';
import {
  createTriggersStatement,
  databaseSettings,
  unfencedTables,
  settingsOfDatabase,
} from './fence-triggers.js';
import { selectMigrated } from '../databases/record.js';

/*
 * NOLOGIN cannot stop the roles that rollgate, Patroni and the standbys use, and applications may share those
 * roles. The database fence stops them. It consists of ALTER DATABASE settings, so it changes atomically with
 * the roles, survives restarts and failovers, and does not depend on pg_hba.conf. rollgate's sessions
 * override the settings with the startup options in `fenceBypass`. There are two methods:
 *
 * - `login`: `local_preload_libraries` names a missing library, so every login to the database fails. Any
 *   role may override this setting, unlike `session_preload_libraries`, so the unprivileged roles that copy
 *   the data can pass and audit libraries stay loaded.
 * - `triggers`: logins succeed, and a trigger on each table rejects writes while `fencedSetting` is set.
 *   Sessions are also read-only by default. That is no fence by itself, but it makes multi-host clients try
 *   their next host.
 *
 * Settings apply at login, so the caller must terminate existing sessions after the commit.
 */
export type FenceMethod = 'login' | 'triggers';

/**
 * Holds the method of the active fence, or `lifted` while read-only sessions may be left. Releases before
 * 0.2.0 do not write it.
 */
export const methodFact = 'database-fence';

/** Rejected clients see this name in their error message. */
const library = 'database is fenced by rollgate';
const loginEntry = `'local_preload_libraries="${library}"'`;
/** Records that rollgate, not the user, has set `default_transaction_read_only`. */
const readOnlyMark = `${fencedSetting}_read_only`;
const readOnlyEntry = `'${readOnlyMark}=on'`;

/** Returns an SQL expression for the entries of a `setconfig` array that are not part of the fence. */
export const withoutFenceSettings = (config: string): string => `ARRAY(
  SELECT entry FROM unnest(${config}) entry
   WHERE entry <> ${loginEntry} AND NOT starts_with(entry, '${fencedSetting}')
     AND NOT (starts_with(entry, 'default_transaction_read_only=') AND ${readOnlyEntry} = ANY (${config})))`;

export const isFenced = `EXISTS (SELECT FROM ${databaseSettings} entry
  WHERE entry = ${loginEntry} OR starts_with(entry, '${fencedSetting}='))`;

/**
 * An SQL condition that is true if the `login` method would overwrite a user's setting, or be overridden by
 * it.
 */
const hasUserLibraries = `EXISTS (SELECT FROM pg_db_role_setting s, unnest(s.setconfig) entry
  WHERE s.setdatabase IN (0, ${currentDatabaseOid})
    AND starts_with(entry, 'local_preload_libraries=') AND entry <> ${loginEntry})`;

/**
 * Walsenders of 13 and 14 load the library too, and older subscribers (17.5, for example) discard the `options` of their connection
 * string. These are the earliest minor releases that were verified to send them.
 */
const sendsOptionsFrom: Readonly<Record<number, number>> = { 16: 14, 17: 10, 18: 4 };

export const versionNumber = async (client: ClientBase): Promise<number> =>
  (await scalar<number>(client, "SELECT current_setting('server_version_num')::int")) ?? 0;

/**
 * Prefers `login`, which locks no table, unless it would lock out Patroni or replication.
 * @param subscriber `server_version_num` of the server that subscribes to this one; only needed for a source
 */
export async function chooseFenceMethod(
  client: ClientBase,
  cluster: ClusterSpec,
  subscriber?: number,
): Promise<FenceMethod> {
  // A version number is major * 10000 + minor. A subscriber that drops `options` cannot bypass the fence.
  const dropsOptions =
    subscriber !== undefined &&
    subscriber % 10_000 < (sendsOptionsFrom[Math.floor(subscriber / 10_000)] ?? 0);
  // Triggers are needed if the user sets the same parameter, if the subscriber could not log in ($1), or if
  // Patroni manages the cluster ($2) and connects to this database. A `pgoutput` consumer must log in too.
  const needsTriggers = await yieldsRows(
    client,
    `SELECT WHERE ${hasUserLibraries} OR $1 AND current_setting('server_version_num')::int < 150000
        OR EXISTS (SELECT FROM pg_replication_slots s WHERE ${isUserSlot} AND s.plugin = 'pgoutput' AND s.database = current_database())
        OR $2 AND (current_database() = 'postgres'
                   OR EXISTS (SELECT FROM pg_stat_activity a WHERE a.datname = current_database() AND ${isPatroniSession}))`,
    [dropsOptions, isManaged(cluster)],
  );
  return needsTriggers ? 'triggers' : 'login';
}

// These two refer to the database in the PL/pgSQL variable `fenced`.
const alterDatabase = (action: string): string => `EXECUTE format('ALTER DATABASE %I ${action}', fenced);`;
const fencedSettings = settingsOfDatabase('fenced');

/** SQL that activates the fence of a database, by default the current one. Idempotent. */
export function fenceStatement(method: FenceMethod, database?: string): string {
  const name = database === undefined ? 'current_database()' : escapeLiteral(database);
  const body =
    method === 'login'
      ? alterDatabase(`SET local_preload_libraries = "${library}"`)
      : `IF NOT EXISTS (SELECT FROM ${fencedSettings} entry WHERE starts_with(entry, 'default_transaction_read_only=')) THEN
           ${alterDatabase('SET default_transaction_read_only = on')} ${alterDatabase(`SET ${readOnlyMark} = on`)}
         END IF;
         ${alterDatabase(`SET ${fencedSetting} = on`)}`;
  return `DO ${escapeLiteral(`DECLARE fenced text := ${name}; BEGIN ${body} END`)}`;
}

/** Activates and records the fence in the caller's transaction. The triggers of the method `triggers` must exist. */
export async function fenceDatabase(
  client: ClientBase,
  method: FenceMethod,
  additional: readonly { readonly database: string; readonly method: FenceMethod }[] = [],
): Promise<void> {
  await client.query(
    `${[fenceStatement(method), ...additional.map((other) => fenceStatement(other.method, other.database))].join('; ')};
     INSERT INTO ${factTable} VALUES ('${methodFact}', '"${method}"') ON CONFLICT (name) DO UPDATE SET value = excluded.value`,
  );
}

/** Fences a database that serves no clients, so that waiting for table locks is harmless. Runs in the caller's transaction. */
export async function fenceIdleDatabase(client: ClientBase, cluster: ClusterSpec): Promise<void> {
  const method = (await recordedFenceMethod(client)) ?? (await chooseFenceMethod(client, cluster));
  if (method === 'triggers') await client.query(createTriggersStatement);
  await fenceDatabase(client, method);
}

/**
 * PL/pgSQL that lifts the fence. In the main database, it lifts those of all migrated databases.
 * {@link endReadOnlySessionsBlock} must follow after the commit.
 */
export const unfenceBlock = `
  DECLARE fenced text;
  BEGIN
    DELETE FROM ${factTable} WHERE name = '${methodFact}';
    FOR fenced IN ${selectMigrated} LOOP
      IF ${loginEntry} IN (SELECT ${fencedSettings}) THEN ${alterDatabase('RESET local_preload_libraries')} END IF;
      IF ${readOnlyEntry} IN (SELECT ${fencedSettings}) THEN
        ${alterDatabase('RESET default_transaction_read_only')} ${alterDatabase(`RESET ${readOnlyMark}`)}
        INSERT INTO ${factTable} VALUES ('${methodFact}', '"lifted"') ON CONFLICT DO NOTHING;
      END IF;
      IF EXISTS (SELECT FROM ${fencedSettings} entry WHERE starts_with(entry, '${fencedSetting}=')) THEN
        ${alterDatabase(`RESET ${fencedSetting}`)}
      END IF;
    END LOOP;
  END;`;

/**
 * PL/pgSQL that terminates the sessions that logged in behind the fence, which would stay read-only. It
 * targets superusers and replication roles, since application roles were NOLOGIN. The sleep lets logins in
 * progress become visible.
 */
export const endReadOnlySessionsBlock = `
  DELETE FROM ${factTable} WHERE name = '${methodFact}' AND value = '"lifted"';
  IF FOUND THEN
    PERFORM pg_sleep(0.02);
    PERFORM pg_terminate_backend(a.pid) FROM pg_stat_activity a JOIN pg_roles r ON r.oid = a.usesysid
      WHERE ${isClientSession} AND a.datname IN (${selectMigrated}) AND a.backend_start < now() AND (r.rolsuper OR r.rolreplication)
        AND NOT ${isSparedSession};
  END IF;`;

/** Runs in the caller's transaction. Call {@link endReadOnlySessions} after the commit. */
export async function unfenceDatabase(client: ClientBase): Promise<void> {
  await client.query(`DO $$ BEGIN ${unfenceBlock} END $$`);
}

/** Idempotent: sessions are terminated once for each lifted fence. */
export async function endReadOnlySessions(client: ClientBase): Promise<void> {
  if (await hasBookkeeping(client)) await client.query(`DO $$ BEGIN ${endReadOnlySessionsBlock} END $$`);
}

/** The method of the fence that should be active; `undefined` if there should be none. */
export async function recordedFenceMethod(client: ClientBase): Promise<FenceMethod | undefined> {
  const method = await readFact<FenceMethod | 'lifted'>(client, methodFact);
  return method === 'lifted' ? undefined : method;
}

/** @returns the statements that would restore a fence that a superuser has lifted; `undefined` if the fence is intact */
export async function fenceRepairSql(client: ClientBase): Promise<string | undefined> {
  const method = await recordedFenceMethod(client);
  if (method === undefined) return undefined;
  const repairs =
    method === 'login'
      ? `SELECT format('ALTER DATABASE %I SET local_preload_libraries = %L;', current_database(), '${library}') WHERE NOT ${isFenced}
         UNION ALL
         SELECT format('ALTER ROLE %s%s RESET local_preload_libraries;', s.setrole::regrole, ' IN DATABASE ' || quote_ident(d.datname))
           FROM pg_db_role_setting s LEFT JOIN pg_database d ON d.oid = s.setdatabase, unnest(s.setconfig) entry
          WHERE s.setrole <> 0 AND (s.setdatabase = 0 OR d.datname = current_database()) AND starts_with(entry, 'local_preload_libraries=')`
      : `SELECT format('ALTER DATABASE %I SET ${fencedSetting} = on;', current_database()) WHERE NOT ${isFenced}
         UNION ALL (SELECT statement FROM (${unfencedTables}) t LIMIT 3)`;
  const query = `SELECT string_agg(sql, ' ') FROM (${repairs}) r (sql)`;
  return (await scalar<string | null>(client, query)) ?? undefined;
}
