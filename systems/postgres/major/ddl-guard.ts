import { type ClientBase, escapeIdentifier, escapeLiteral } from 'pg';
import { type ClusterSpec, type EffectContext, RollgateError } from '../../../core/index.js';
import { bookkeeping, guardPass, passGuard } from '../server/objects.js';
import { onPrimary } from '../server/primary.js';
import { queryRows } from '../server/query.js';
import type { Sessions } from '../server/sessions.js';
import { ddlGuard, inTurn, makeBookkeeping } from './bookkeeping.js';

/**
 * Blocks DDL in the database. Idempotent. Throws SYSTEM_REFUSED if the triggers are missing afterward.
 *
 * Event triggers that are ENABLE ALWAYS, so that `session_replication_role` is no way around them:
 * https://www.postgresql.org/docs/18/event-trigger-definition.html. Temporary objects go on as before (except triggers,
 * rules and policies on them, and CONCURRENTLY), TRUNCATE is no DDL, and REINDEX changes no definition.
 *
 * They do not see: roles, databases, tablespaces, settings (ALTER SYSTEM) and other event triggers, which are shared or
 * not supported; VACUUM FULL and CLUSTER; a superuser with `event_triggers = off` (17); DDL of a transaction that was
 * open when the guard was set. A comparison of definitions finds what these have changed.
 */
export async function setDdlGuard(
  sessions: Sessions,
  cluster: ClusterSpec,
  ctx: EffectContext,
): Promise<void> {
  ctx.signal.throwIfAborted();
  await makeBookkeeping(sessions, cluster);
  await onPrimary(sessions, cluster, async (client) => {
    if (await isSet(client, ctx.runId)) return;
    await changing(client, async () => {
      await drop(client);
      for (const { name, event, forbidden } of triggers) {
        await client.query(
          `CREATE FUNCTION ${functionOf(name)}() RETURNS event_trigger LANGUAGE plpgsql
                 SET search_path = pg_catalog, pg_temp AS ${escapeLiteral(bodyOf(ctx.runId, forbidden))};
               CREATE EVENT TRIGGER ${escapeIdentifier(name)} ON ${event} EXECUTE FUNCTION ${functionOf(name)}();
               ALTER EVENT TRIGGER ${escapeIdentifier(name)} ENABLE ALWAYS`,
        );
      }
    });
    if (!(await isSet(client, ctx.runId))) throw refused('install');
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
    await changing(client, () => drop(client));
    if ((await guards(client)).length > 0) throw refused('remove');
  });
}

const refused = (what: string): RollgateError =>
  new RollgateError(
    'SYSTEM_REFUSED',
    `could not ${what} the event trigger ${ddlGuard}, which blocks DDL during the upgrade`,
    'Check whether another session is changing event triggers in this database, then retry.',
  );

interface Trigger {
  readonly name: string;
  readonly event: 'ddl_command_start' | 'ddl_command_end' | 'sql_drop';
  /** The SQL condition under which the trigger rejects a command. */
  readonly forbidden: string;
}

const functionOf = (name: string): string => `${bookkeeping}.${escapeIdentifier(name)}`;

/**
 * Before a command nobody knows whether its object is temporary. Those that applications use on temporary objects are
 * let begin and are judged by what they did.
 */
const judgedLater =
  '^((CREATE|ALTER|DROP) (TABLE|INDEX|SEQUENCE|VIEW)|(CREATE|DROP) (FUNCTION|PROCEDURE|TYPE|DOMAIN)|CREATE TABLE AS|SELECT INTO|COMMENT|GRANT|REVOKE)$';

/** These need an object. A session without a temporary one is refused before it waits for a lock, and others behind it. */
const nothingTemporary = `tg_tag ~ '^(ALTER|COMMENT|GRANT|REVOKE)' AND NOT EXISTS (SELECT FROM pg_depend
  WHERE refclassid = 'pg_namespace'::regclass AND refobjid = pg_my_temp_schema())`;

const gap = String.raw`(\s|;|--[^\n\r]*[\n\r]|/\*.*\*/)`;
/** Names, with the character after UESCAPE, but no other string. */
const names = String.raw`(${gap}|"[^"]*"|'.'|[^-/'"])*`;
/**
 * CONCURRENTLY commits on the way and cannot be taken back, so it is refused at once. Such a command cannot be part of a
 * function, of a transaction or of a query with others, so the text of the query begins with it.
 */
const concurrently = String.raw`^${gap}*(CREATE${gap}+(UNIQUE${gap}+)?INDEX|DROP${gap}+INDEX|ALTER${gap}+TABLE\y${names}\yDETACH${gap}+PARTITION\y${names})${gap}*\yCONCURRENTLY\y`;

/**
 * The list of commands tells neither which tables a GRANT was on nor which type a function or another type has brought
 * along. The catalog does: no row of something lasting may be as young as this transaction.
 */
const unlisted = `CASE
  WHEN tg_tag IN ('GRANT', 'REVOKE') THEN EXISTS (
    SELECT FROM pg_class c JOIN pg_attribute a ON a.attrelid = c.oid
     WHERE c.relpersistence <> 't' AND least(age(c.xmin), age(a.xmin)) <= 0)
  WHEN tg_tag IN ('CREATE FUNCTION', 'CREATE TYPE') THEN EXISTS (
    SELECT FROM pg_type
     WHERE age(xmin) <= 0 AND typnamespace <> pg_my_temp_schema() AND NOT pg_is_other_temp_schema(typnamespace))
  ELSE false END`;

/** https://www.postgresql.org/docs/18/functions-event-triggers.html */
const triggers: readonly Trigger[] = [
  {
    name: ddlGuard,
    event: 'ddl_command_start',
    forbidden: `tg_tag <> 'REINDEX' AND (tg_tag !~ '${judgedLater}' OR ${nothingTemporary}
           OR current_query() ~* ${escapeLiteral(concurrently)})`,
  },
  {
    name: `${ddlGuard}_end`,
    event: 'ddl_command_end',
    // GRANT and REVOKE have their object_type in capitals, and no schema.
    forbidden: `tg_tag <> 'REINDEX' AND (${unlisted} OR EXISTS (SELECT FROM pg_event_trigger_ddl_commands()
           WHERE schema_name IS DISTINCT FROM 'pg_temp' AND object_type NOT IN ('TABLE', 'SEQUENCE')))`,
  },
  {
    name: `${ddlGuard}_drop`,
    event: 'sql_drop',
    // The rule of a temporary view and the cast of a temporary range do not count as temporary.
    forbidden: `EXISTS (SELECT FROM pg_event_trigger_dropped_objects()
           WHERE (is_temporary OR address_names[1] ~ '^pg_temp([.]|$)') IS NOT TRUE)`,
  },
];

const bodyOf = (runId: string, forbidden: string): string => `
BEGIN
  IF current_setting('${guardPass}', true) = 'on'
     AND (SELECT rolsuper FROM pg_roles WHERE rolname = session_user) THEN
    RETURN;
  END IF;
  IF ${forbidden} THEN
    RAISE EXCEPTION USING
      ERRCODE = 'object_not_in_prerequisite_state',
      MESSAGE = format('%s is not allowed until the major upgrade of this database (rollgate run %s) is finalized or discarded',
                       tg_tag, ${escapeLiteral(runId)}),
      HINT = 'Logical replication does not replicate schema changes. Temporary tables, TRUNCATE and REINDEX are still allowed.';
  END IF;
END`;

/** Two at the same time would meet in the catalog. */
const changing = (client: ClientBase, body: () => Promise<void>): Promise<void> =>
  inTurn(client, async () => {
    await client.query(passGuard);
    await body();
  });

async function drop(client: ClientBase): Promise<void> {
  for (const { name } of await guards(client)) {
    await client.query(`DROP EVENT TRIGGER IF EXISTS ${escapeIdentifier(name)}`);
  }
  for (const { name } of triggers) await client.query(`DROP FUNCTION IF EXISTS ${functionOf(name)}()`);
}

interface Guard {
  readonly name: string;
  readonly event: string;
  readonly enabled: string;
  readonly body: string;
}

const guards = (client: ClientBase): Promise<Guard[]> =>
  queryRows(
    client,
    `SELECT t.evtname AS name, t.evtevent AS event, t.evtenabled AS enabled, p.prosrc AS body
       FROM pg_event_trigger t JOIN pg_proc p ON p.oid = t.evtfoid WHERE starts_with(t.evtname, $1)`,
    [ddlGuard],
  );

async function isSet(client: ClientBase, runId: string): Promise<boolean> {
  const there = await guards(client);
  return triggers.every(({ name, event, forbidden }) =>
    there.some(
      (g) => g.name === name && g.event === event && g.enabled === 'A' && g.body === bodyOf(runId, forbidden),
    ),
  );
}
