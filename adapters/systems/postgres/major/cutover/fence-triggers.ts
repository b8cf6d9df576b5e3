import type { ClientBase } from 'pg';
import { type EffectContext, listed, RollgateError } from '../../../../../core/index.js';
import { fencedSetting, fenceSchema, guardBypassSetting, bypassDdlGuard } from '../../server/objects.js';
import type { Server } from '../../server/primary.js';
import { hasRollgateSchema } from '../../server/query.js';
import { isExtensionMember, isUserSchema, ownerComment, relationName } from '../bookkeeping.js';
import { longSession } from '../long-session.js';
import { alterEachTable, alteringSession } from '../alter-tables.js';
import { whileDdlPaused } from '../ddl/journal.js';

/*
 * These triggers do nothing until the database has the setting `rollgate.fenced`, so they can be created
 * before the write pause. rollgate's own sessions pass by setting it to `off`. The trigger function has its
 * own schema, which stays on a retired source.
 */

/** A set-returning SQL expression for the `name=value` entries of ALTER DATABASE ... SET. */
export const settingsOfDatabase = (
  name: string,
): string => `unnest((SELECT s.setconfig FROM pg_db_role_setting s JOIN pg_database d ON d.oid = s.setdatabase
  WHERE s.setrole = 0 AND d.datname = ${name}))`;
export const databaseSettings = settingsOfDatabase('current_database()');

const trigger = 'rollgate_fence';
const routine = `${fenceSchema}.reject_write()`;

export const hasFenceFunction = `to_regprocedure('${routine}') IS NOT NULL`;

export const isFenceTrigger = `t.tgfoid IS NOT DISTINCT FROM (SELECT to_regprocedure('${routine}')::oid)`;

/**
 * PL/pgSQL that creates the trigger function. Apply workers fire statement triggers only for TRUNCATE, which
 * must pass.
 */
const createFunction = `
  IF to_regprocedure('${routine}') IS NULL THEN
    CREATE SCHEMA ${fenceSchema};
    COMMENT ON SCHEMA ${fenceSchema} IS '${ownerComment}';
    CREATE FUNCTION ${routine} RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $body$
      BEGIN
        IF current_setting('${fencedSetting}', true) IS DISTINCT FROM 'off'
           AND EXISTS (SELECT FROM ${databaseSettings} entry WHERE starts_with(entry, '${fencedSetting}=')) THEN
          IF NOT EXISTS (SELECT FROM pg_stat_subscription WHERE pid = pg_backend_pid()) THEN
            RAISE read_only_sql_transaction USING MESSAGE = 'database is fenced by rollgate',
              HINT = 'Connect to the cluster that accepts writes.';
          END IF;
        END IF;
        RETURN NULL;
      END $body$;
  END IF;`;

/** Selects the tables without an enabled fence trigger, each with the statement that provides it. */
export const unfencedTables = `
  SELECT ${relationName} AS name,
         format(CASE WHEN t.oid IS NULL THEN 'CREATE TRIGGER ${trigger} BEFORE INSERT OR UPDATE OR DELETE OR TRUNCATE ON %1$s EXECUTE FUNCTION ${routine}; ' ELSE '' END
                || 'ALTER TABLE ONLY %1$s ENABLE ALWAYS TRIGGER ${trigger};', ${relationName}) AS statement
    FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
    LEFT JOIN pg_trigger t ON t.tgrelid = c.oid AND t.tgname = '${trigger}' AND ${isFenceTrigger}
   WHERE c.relkind IN ('r', 'p') AND c.relpersistence <> 't' AND ${isUserSchema('n.nspname')}
     AND NOT ${isExtensionMember('pg_class', 'c.oid')} AND t.tgenabled IS DISTINCT FROM 'A'`;

const fencedTables = `
  SELECT t.tgrelid::regclass::text AS name, format('DROP TRIGGER IF EXISTS %I ON %s', t.tgname, t.tgrelid::regclass) AS statement
    FROM pg_trigger t WHERE ${isFenceTrigger}`;

/** SQL that creates all missing triggers in one transaction. The replica role keeps the user's event triggers from firing. */
export const createTriggersStatement = `DO $$
  DECLARE pending record;
  BEGIN
    ${bypassDdlGuard}; SET LOCAL session_replication_role = replica;
    ${createFunction}
    FOR pending IN ${unfencedTables} LOOP EXECUTE pending.statement; END LOOP;
  END $$`;

const session = alteringSession('fence triggers');

/** Creates the triggers while the database serves clients. Idempotent. @throws FENCE_LATE */
export const createFenceTriggers = (server: Server, timeoutMs: number, ctx: EffectContext): Promise<void> =>
  longSession(server, ctx, session, async (client) => {
    // Called only for its error if a user schema has the same name.
    await hasFenceSchema(client);
    await client.query(`SET ${guardBypassSetting} = on`);
    // Partitions that are created after this commit get their triggers from the DDL guard.
    await whileDdlPaused(client, 'create the fence triggers', () =>
      client.query(`DO $$ BEGIN ${createFunction} END $$`),
    );
    const locked = await alterEachTable(client, unfencedTables, timeoutMs, ctx);
    if (locked.length === 0) return;
    throw new RollgateError(
      'FENCE_LATE',
      `could not create the fence triggers on ${server.node}: long-running transactions hold locks on ${listed(locked)}`,
      'The cluster is still accepting writes. Wait for the blocking transactions to finish or terminate them, then retry.',
    );
  });

/** Drops the triggers and their schema while the database serves clients. Idempotent. @throws SYSTEM_REFUSED */
export async function dropFenceTriggers(server: Server, ctx: EffectContext): Promise<void> {
  if (!(await server.withClient(hasFenceSchema))) return;
  await longSession(server, ctx, session, async (client) => {
    await client.query(`SET ${guardBypassSetting} = on`);
    const locked = await alterEachTable(client, fencedTables, 60_000, ctx);
    if (locked.length > 0) {
      throw new RollgateError(
        'SYSTEM_REFUSED',
        `could not drop the inactive fence triggers on ${server.node}: long-running transactions hold locks on ${listed(locked)}`,
        'Wait for the blocking transactions (pg_dump, for example) to finish or terminate them, then retry.',
      );
    }
    await client.query(`DROP SCHEMA IF EXISTS ${fenceSchema} CASCADE`);
  });
}

const hasFenceSchema = (client: ClientBase): Promise<boolean> =>
  hasRollgateSchema(
    client,
    fenceSchema,
    ownerComment,
    `Rename the schema ${fenceSchema}. rollgate needs this name for its fence triggers.`,
  );
