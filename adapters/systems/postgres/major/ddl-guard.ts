import { type ClientBase, escapeIdentifier, escapeLiteral } from 'pg';
import { type ClusterSpec, type EffectContext, RollgateError } from '../../../../core/index.js';
import { bookkeeping, guardBypassSetting, bypassDdlGuard } from '../server/objects.js';
import { locatePrimary, onPrimary } from '../server/primary.js';
import { queryRows } from '../server/query.js';
import type { Sessions } from '../server/sessions.js';
import { ddlGuard, exclusiveTransaction, createBookkeeping } from './bookkeeping.js';
import { isUnguarded } from './ddl/adopt.js';
import { checkCommand, checkDrops, droppedObjects } from './ddl/commands.js';
import { createRoutines } from './ddl/install.js';
import { catalogScan, refreshBaseline } from './ddl/journal.js';
import { baselineTable, entrySettings, reject, rejectedState } from './ddl/routines.js';
import { limitLocking, restoreLockTimeout } from './ddl/locks.js';
import { grantDumpAccess } from './dumps/access.js';
import { cleanupFunctionSql, logicalCopyCondition } from './dumps/restored-copy.js';

/* A superuser can bypass the DDL guard with a session setting. In a restored dump, the guard does nothing. */

/**
 * Installs the DDL guard in the database. Idempotent.
 *
 * The triggers are ENABLE ALWAYS, so `session_replication_role` does not bypass them. TRUNCATE, REINDEX,
 * REFRESH MATERIALIZED VIEW and changes to the owners and privileges of large objects remain allowed, as is
 * DDL on temporary objects (except CONCURRENTLY).
 * https://www.postgresql.org/docs/18/event-trigger-definition.html
 *
 * Event triggers do not fire for roles, databases, tablespaces, ALTER SYSTEM, other event triggers, VACUUM
 * FULL or CLUSTER. They also miss transactions that were already open, and superusers who set `event_triggers
 * = off` (PostgreSQL 17). The schema comparison detects the resulting differences.
 * @throws SYSTEM_REFUSED if the triggers are missing afterward
 */
export async function setDdlGuard(
  sessions: Sessions,
  cluster: ClusterSpec,
  ctx: EffectContext,
): Promise<void> {
  ctx.signal.throwIfAborted();
  await createBookkeeping(sessions, cluster);
  const { withClient } = await locatePrimary(sessions, cluster);
  await withClient(async (client) => {
    if (await isInstalled(client, ctx.runId)) return;
    await changeGuard(client, async () => {
      await dropTriggers(client);
      await createRoutines(client);
      await refreshBaseline(client, ctx);
      const isCopy = await logicalCopyCondition(client);
      await client.query(cleanupFunctionSql(isCopy));
      await grantDumpAccess(client);
      for (const { name, event, check } of triggers) {
        await client.query(
          `CREATE FUNCTION ${functionName(name)}() RETURNS event_trigger LANGUAGE plpgsql
                 SECURITY ${event === 'ddl_command_start' ? 'INVOKER' : 'DEFINER'} ${entrySettings} AS ${escapeLiteral(functionBody(ctx.runId, isCopy, check))};
               CREATE EVENT TRIGGER ${escapeIdentifier(name)} ON ${event} EXECUTE FUNCTION ${functionName(name)}();
               ALTER EVENT TRIGGER ${escapeIdentifier(name)} ENABLE ALWAYS`,
        );
      }
    });
    if (!(await isInstalled(client, ctx.runId))) throw guardError('install');
  }, catalogScan);
}

/** Idempotent. */
export async function removeDdlGuard(
  sessions: Sessions,
  cluster: ClusterSpec,
  ctx: EffectContext,
): Promise<void> {
  ctx.signal.throwIfAborted();
  await onPrimary(sessions, cluster, async (client) => {
    await changeGuard(client, () => dropTriggers(client));
    if ((await readTriggers(client)).length > 0) throw guardError('remove');
  });
}

const guardError = (action: string): RollgateError =>
  new RollgateError(
    'SYSTEM_REFUSED',
    `could not ${action} the event trigger ${ddlGuard}, which blocks DDL during the upgrade`,
    'Check whether another session is changing event triggers in this database, then retry.',
  );

interface Trigger {
  readonly name: string;
  readonly event: 'ddl_command_start' | 'ddl_command_end' | 'sql_drop' | 'table_rewrite';
  /** PL/pgSQL that rejects a command by raising `rejectedState`. */
  readonly check: string;
}

const functionName = (name: string): string => `${bookkeeping}.${escapeIdentifier(name)}`;

/** The commands whose effects are reported when they end, and can then be rolled back. */
const deferredTags =
  '^((CREATE|DROP) (?!SUBSCRIPTION).*|ALTER (TABLE|INDEX|SEQUENCE|(MATERIALIZED )?VIEW|FUNCTION|PROCEDURE|ROUTINE|TYPE|DOMAIN|SCHEMA|EXTENSION|PUBLICATION|DEFAULT PRIVILEGES)|SELECT INTO|COMMENT|GRANT|REVOKE)$';

/** Matches whitespace, a semicolon or an SQL comment. */
const gap = String.raw`(\s|;|--[^\n\r]*[\n\r]|/\*.*\*/)`;
/**
 * Matches concurrent index commands, which must be rejected at the start because their intermediate commits
 * cannot be rolled back. They cannot run in a function, a transaction block or a multi-statement query, so
 * the query text starts with the command.
 */
const concurrently = String.raw`^${gap}*(CREATE${gap}+(UNIQUE${gap}+)?INDEX|DROP${gap}+INDEX)${gap}*\yCONCURRENTLY\y`;

/** Matches a run of identifiers, including a one-character UESCAPE literal but no other string. */
const names = String.raw`(${gap}|"[^"]*"|'.'|[^-/'"])*`;
/** Without a journal, the same applies to a concurrent detach. */
const concurrentDetach = String.raw`^${gap}*ALTER${gap}+TABLE\y${names}\yDETACH${gap}+PARTITION\y${names}\yCONCURRENTLY\y`;
const lacksJournal = `NOT EXISTS (SELECT FROM pg_class WHERE relname = 'ddl_journal' AND relnamespace = '${bookkeeping}'::regnamespace)`;

const identifier = '(?:"[^"]+"|[a-z_][a-z_0-9]*)';
const relation = String.raw`(?:${identifier}\.)?(${identifier})`;
const matchQuery = (pattern: string): string =>
  `regexp_matches(current_query(), ${escapeLiteral(pattern)}, 'i') m`;

/** Matches the concurrent commands that have nothing to do, whichever schema their names resolve to. */
const isIdle = `(
  (SELECT bool_and(EXISTS (SELECT FROM pg_class x WHERE x.relname = (parse_ident(m[1]))[1]::name AND x.relnamespace = c.relnamespace))
     FROM ${matchQuery(String.raw`^\s*CREATE\s+(?:UNIQUE\s+)?INDEX\s+CONCURRENTLY\s+IF\s+NOT\s+EXISTS\s+(${identifier})\s+ON\s+${relation}(?:\s*\(|\s+USING\s)`)}
     JOIN pg_class c ON c.relname = (parse_ident(m[2]))[1]::name AND lower(m[2]) <> 'only') IS TRUE
  OR EXISTS (SELECT FROM ${matchQuery(String.raw`^\s*DROP\s+INDEX\s+CONCURRENTLY\s+IF\s+EXISTS\s+${relation}[\s;]*$`)}
              WHERE NOT EXISTS (SELECT FROM pg_class WHERE relname = (parse_ident(m[1]))[1]::name)))`;

/** Excludes the commands that leave the schema unchanged. The cutover copies the data that they change. */
const mayChangeSchema = "tg_tag NOT IN ('REINDEX', 'REFRESH MATERIALIZED VIEW', 'ALTER LARGE OBJECT')";

/** Matches the call stack of the ALTER TABLE that a concurrent refresh runs internally, in any language. */
const internalAlter = String.raw`^[^\n]*\n[^\n"\u00ab\u00bb]*["\u00ab\u00bb]\s?ALTER TABLE pg_temp(_\d+)?\.pg_temp_\d+_2 ADD COLUMN newdata pg_temp(_\d+)?\.pg_temp_\d+\s?["\u00ab\u00bb]`;

/**
 * Rejects the commands of a function that runs in a security-restricted operation, such as a refresh, in which
 * UNLISTEN fails. Except for drops, those commands are not reported when they end.
 */
const rejectIfRestricted = `
  BEGIN
    UNLISTEN ${ddlGuard};
  EXCEPTION WHEN insufficient_privilege THEN
    GET DIAGNOSTICS stack = PG_CONTEXT;
    IF stack !~ ${escapeLiteral(internalAlter)} THEN ${reject('The command runs in a security-restricted operation.')} END IF;
  END;`;

/** A command that drops the bookkeeping schema leaves nothing to update. */
const skipOwnCommands = `
  IF is_bypassed AND (tg_tag ~ 'PUBLICATION|SUBSCRIPTION' OR to_regclass('${baselineTable}') IS NULL) THEN RETURN; END IF;
  IF ${isUnguarded} THEN RETURN; END IF;`;

/**
 * Only the first trigger runs as the current user. An owner's function can run in rollgate's session, so that
 * trigger denies it the bypass on behalf of the others. rollgate itself assumes another role only as a grantor.
 */
const triggers: readonly Trigger[] = [
  {
    name: ddlGuard,
    event: 'ddl_command_start',
    check: `
      IF is_bypassed THEN
        IF (SELECT rolsuper FROM pg_roles WHERE rolname = current_user) THEN RETURN; END IF;
        IF tg_tag NOT IN ('GRANT', 'REVOKE') THEN ${reject('Only a superuser can bypass the DDL guard.')} END IF;
      END IF;
      IF tg_tag !~ '${deferredTags}' THEN ${reject('This type of command is not replicated.')} END IF;
      IF tg_tag !~ '^DROP' THEN ${rejectIfRestricted} END IF;
      IF tg_tag = 'ALTER TABLE' AND ${lacksJournal} AND current_query() ~* ${escapeLiteral(concurrentDetach)} THEN
        ${reject('This upgrade does not replicate DDL.')}
      END IF;
      IF tg_tag ~ 'INDEX' AND current_query() ~* ${escapeLiteral(concurrently)} THEN
        IF NOT ${isIdle} THEN ${reject('Indexes cannot be created or dropped concurrently.')} END IF;
      ELSE ${limitLocking}
      END IF;`,
  },
  {
    name: `${ddlGuard}_end`,
    event: 'ddl_command_end',
    check: `${restoreLockTimeout} ${skipOwnCommands} ${checkCommand}`,
  },
  {
    name: `${ddlGuard}_drop`,
    event: 'sql_drop',
    check: `
      IF NOT EXISTS (SELECT FROM ${droppedObjects}) THEN RETURN; END IF;
      ${restoreLockTimeout} ${skipOwnCommands}
      IF NOT is_bypassed THEN ${rejectIfRestricted} END IF;
      ${checkDrops}`,
  },
  {
    // A rewrite can change rows without changing the catalog, and is not decoded.
    name: `${ddlGuard}_rewrite`,
    event: 'table_rewrite',
    check: `
      IF NOT is_bypassed AND (SELECT relpersistence FROM pg_class WHERE oid = pg_event_trigger_table_rewrite_oid()) IS DISTINCT FROM 't' THEN
        ${reject('The command would rewrite %.', 'pg_event_trigger_table_rewrite_oid()::regclass')}
      END IF;`,
  },
];

const functionBody = (runId: string, isCopy: string, check: string): string => `
DECLARE
  is_bypassed boolean := coalesce(current_setting('${guardBypassSetting}', true) = 'on', false)
                         AND (SELECT rolsuper FROM pg_roles WHERE rolname = session_user);
  stack text;
  item record;
BEGIN
  IF ${mayChangeSchema} AND NOT ${isCopy} THEN ${check}
  END IF;
EXCEPTION WHEN SQLSTATE '${rejectedState}' THEN
  RAISE EXCEPTION USING
    ERRCODE = 'object_not_in_prerequisite_state',
    MESSAGE = format('%s is not allowed until the major upgrade of this database (rollgate run %s) is finalized or discarded',
                     tg_tag, ${escapeLiteral(runId)}),
    DETAIL = SQLERRM,
    HINT = 'Commands that change nothing, changes to partitions, privileges and roles, temporary tables, TRUNCATE, REINDEX and REFRESH MATERIALIZED VIEW are still allowed.';
END`;

/** Runs `body` past the guard, and serializes callers because concurrent catalog updates would conflict. */
const changeGuard = (client: ClientBase, body: () => Promise<void>): Promise<void> =>
  exclusiveTransaction(client, async () => {
    await client.query(bypassDdlGuard);
    await body();
  });

async function dropTriggers(client: ClientBase): Promise<void> {
  for (const { name } of await readTriggers(client)) {
    await client.query(`DROP EVENT TRIGGER IF EXISTS ${escapeIdentifier(name)}`);
  }
  for (const { name } of triggers) await client.query(`DROP FUNCTION IF EXISTS ${functionName(name)}()`);
}

interface InstalledTrigger {
  readonly name: string;
  readonly event: string;
  readonly enabled: string;
  readonly body: string;
}

const readTriggers = (client: ClientBase): Promise<InstalledTrigger[]> =>
  queryRows(
    client,
    `SELECT t.evtname AS name, t.evtevent AS event, t.evtenabled AS enabled, p.prosrc AS body
       FROM pg_event_trigger t JOIN pg_proc p ON p.oid = t.evtfoid WHERE starts_with(t.evtname, $1)`,
    [ddlGuard],
  );

async function isInstalled(client: ClientBase, runId: string): Promise<boolean> {
  const installed = await readTriggers(client);
  const isCopy = await logicalCopyCondition(client);
  return triggers.every(({ name, event, check }) => {
    const actual = installed.find((trigger) => trigger.name === name);
    // `A` stands for ENABLE ALWAYS.
    return (
      actual?.event === event && actual.enabled === 'A' && actual.body === functionBody(runId, isCopy, check)
    );
  });
}
