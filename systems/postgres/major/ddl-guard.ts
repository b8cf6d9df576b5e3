import { type ClientBase, escapeIdentifier, escapeLiteral } from 'pg';
import { type ClusterSpec, type EffectContext, RollgateError } from '../../../core/index.js';
import { bookkeeping, guardBypassSetting, bypassDdlGuard } from '../server/objects.js';
import { onPrimary } from '../server/primary.js';
import { queryRows } from '../server/query.js';
import type { Sessions } from '../server/sessions.js';
import { ddlGuard, exclusiveTransaction, createBookkeeping } from './bookkeeping.js';

/*
 * Logical replication does not replicate schema changes, so a major upgrade blocks them with the DDL guard, a
 * set of event triggers. A superuser can bypass the guard with a session setting.
 */

/**
 * Blocks DDL in the database. Idempotent.
 *
 * The triggers are ENABLE ALWAYS, so `session_replication_role` does not bypass them. TRUNCATE, REINDEX,
 * REFRESH MATERIALIZED VIEW and changes to the owners and privileges of large objects remain allowed, as is
 * DDL on temporary objects (except triggers, rules, policies and CONCURRENTLY).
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
  await onPrimary(sessions, cluster, async (client) => {
    if (await isInstalled(client, ctx.runId)) return;
    await changeGuard(client, async () => {
      await dropTriggers(client);
      for (const { name, event, forbidden } of triggers) {
        await client.query(
          `CREATE FUNCTION ${functionName(name)}() RETURNS event_trigger LANGUAGE plpgsql
                 SET search_path = pg_catalog, pg_temp AS ${escapeLiteral(functionBody(ctx.runId, forbidden))};
               CREATE EVENT TRIGGER ${escapeIdentifier(name)} ON ${event} EXECUTE FUNCTION ${functionName(name)}();
               ALTER EVENT TRIGGER ${escapeIdentifier(name)} ENABLE ALWAYS`,
        );
      }
    });
    if (!(await isInstalled(client, ctx.runId))) throw guardError('install');
  });
}

/**
 * Allows DDL again. Idempotent.
 * @throws SYSTEM_REFUSED if an event trigger remains
 */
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
  readonly event: 'ddl_command_start' | 'ddl_command_end' | 'sql_drop';
  /** The SQL condition under which the trigger rejects a command. */
  readonly forbidden: string;
}

const functionName = (name: string): string => `${bookkeeping}.${escapeIdentifier(name)}`;

/**
 * The command tags that applications use on temporary objects. Whether an object is temporary is unknown when
 * a command starts, so these commands are checked when they end.
 */
const deferredTags =
  '^((CREATE|ALTER|DROP) (TABLE|INDEX|SEQUENCE|VIEW)|(CREATE|DROP) (FUNCTION|PROCEDURE|TYPE|DOMAIN)|CREATE TABLE AS|SELECT INTO|COMMENT|GRANT|REVOKE)$';

/**
 * Matches commands on an existing object in a session that has no temporary objects. They are rejected at the
 * start, before they wait for a lock and block other sessions.
 */
const nothingTemporary = `tg_tag ~ '^(ALTER|COMMENT)' AND NOT EXISTS (SELECT FROM pg_depend
  WHERE refclassid = 'pg_namespace'::regclass AND refobjid = pg_my_temp_schema())`;

/** Matches whitespace, a semicolon or an SQL comment. */
const gap = String.raw`(\s|;|--[^\n\r]*[\n\r]|/\*.*\*/)`;
/** Matches a run of identifiers, including a one-character UESCAPE literal but no other string. */
const names = String.raw`(${gap}|"[^"]*"|'.'|[^-/'"])*`;
/**
 * Matches CONCURRENTLY commands, which must be rejected at the start because their intermediate commits
 * cannot be rolled back. They cannot run in a function, a transaction block or a multi-statement query, so
 * the query text starts with the command.
 */
const concurrently = String.raw`^${gap}*(CREATE${gap}+(UNIQUE${gap}+)?INDEX|DROP${gap}+INDEX|ALTER${gap}+TABLE\y${names}\yDETACH${gap}+PARTITION\y${names})${gap}*\yCONCURRENTLY\y`;

/**
 * `pg_event_trigger_ddl_commands` reports neither the tables of a GRANT nor implicitly created types. This
 * condition finds them as catalog rows of permanent objects that are as new as the current transaction.
 */
const hasUnlistedChanges = `CASE
  WHEN tg_tag IN ('GRANT', 'REVOKE') THEN EXISTS (
    SELECT FROM pg_class c JOIN pg_attribute a ON a.attrelid = c.oid
     WHERE c.relpersistence <> 't' AND least(age(c.xmin), age(a.xmin)) <= 0)
  WHEN tg_tag IN ('CREATE FUNCTION', 'CREATE TYPE') THEN EXISTS (
    SELECT FROM pg_type
     WHERE age(xmin) <= 0 AND typnamespace <> pg_my_temp_schema() AND NOT pg_is_other_temp_schema(typnamespace))
  ELSE false END`;

/** Excludes the commands that leave the schema unchanged. The cutover copies the data that they change. */
const mayChangeSchema = "tg_tag NOT IN ('REINDEX', 'REFRESH MATERIALIZED VIEW', 'ALTER LARGE OBJECT')";

/** Matches the call stack of the ALTER TABLE that a concurrent refresh runs internally, in any language. */
const internalAlter = String.raw`^[^\n]*\n[^\n"\u00ab\u00bb]*["\u00ab\u00bb]\s?ALTER TABLE pg_temp(_\d+)?\.pg_temp_\d+_2 ADD COLUMN newdata pg_temp(_\d+)?\.pg_temp_\d+\s?["\u00ab\u00bb]`;

/**
 * The commands of a function that runs during a refresh are not reported when they end, so they are rejected
 * at the start. A refresh is a security-restricted operation, in which UNLISTEN fails. Drops are reported.
 */
const detectUnreported = `
  IF tg_event = 'ddl_command_start' AND tg_tag !~ '^DROP' THEN
    BEGIN
      UNLISTEN ${ddlGuard};
    EXCEPTION WHEN insufficient_privilege THEN
      GET DIAGNOSTICS stack = PG_CONTEXT;
      is_unreported := stack !~ ${escapeLiteral(internalAlter)};
    END;
  END IF;`;

/** https://www.postgresql.org/docs/18/functions-event-triggers.html */
const triggers: readonly Trigger[] = [
  {
    name: ddlGuard,
    event: 'ddl_command_start',
    forbidden: `${mayChangeSchema} AND (tg_tag !~ '${deferredTags}' OR is_unreported OR ${nothingTemporary}
           OR current_query() ~* ${escapeLiteral(concurrently)})`,
  },
  {
    name: `${ddlGuard}_end`,
    event: 'ddl_command_end',
    // GRANT and REVOKE report an uppercase `object_type` and no schema.
    forbidden: `${mayChangeSchema} AND NOT EXISTS (SELECT FROM pg_event_trigger_ddl_commands() WHERE object_type = 'LARGE OBJECT')
           AND (${hasUnlistedChanges} OR EXISTS (SELECT FROM pg_event_trigger_ddl_commands()
           WHERE schema_name IS DISTINCT FROM 'pg_temp' AND object_type NOT IN ('TABLE', 'SEQUENCE')))`,
  },
  {
    name: `${ddlGuard}_drop`,
    event: 'sql_drop',
    // PostgreSQL does not flag the rule of a temporary view or the cast of a temporary range type as
    // temporary.
    forbidden: `${mayChangeSchema} AND EXISTS (SELECT FROM pg_event_trigger_dropped_objects()
           WHERE (is_temporary OR address_names[1] ~ '^pg_temp([.]|$)') IS NOT TRUE)`,
  },
];

/** An owner's function can run in rollgate's session, so the bypass also requires a superuser as `current_user`. */
const functionBody = (runId: string, forbidden: string): string => `
DECLARE
  stack text;
  is_unreported boolean := false;
BEGIN
  IF current_setting('${guardBypassSetting}', true) = 'on'
     AND (SELECT bool_and(rolsuper) FROM pg_roles WHERE rolname IN (session_user, current_user)) THEN
    RETURN;
  END IF;${detectUnreported}
  IF ${forbidden} THEN
    RAISE EXCEPTION USING
      ERRCODE = 'object_not_in_prerequisite_state',
      MESSAGE = format('%s is not allowed until the major upgrade of this database (rollgate run %s) is finalized or discarded',
                       tg_tag, ${escapeLiteral(runId)}),
      HINT = 'Logical replication does not replicate schema changes. Temporary tables, TRUNCATE, REINDEX and REFRESH MATERIALIZED VIEW are still allowed.';
  END IF;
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
  return triggers.every(({ name, event, forbidden }) => {
    const actual = installed.find((trigger) => trigger.name === name);
    // `A` stands for ENABLE ALWAYS.
    return (
      actual?.event === event && actual.enabled === 'A' && actual.body === functionBody(runId, forbidden)
    );
  });
}
