import { type ClientBase, escapeLiteral } from 'pg';
import type { EffectContext } from '../../../../core/index.js';
import {
  commentPrefix,
  renamed,
  restoreAllTablesSql,
  substitutes,
  triggerFunction,
} from '../server/substitutes.js';
import { exclusiveTransaction, isUserSchema } from '../major/bookkeeping.js';
import { bypassDdlGuard } from '../server/objects.js';
import type { Server } from '../server/primary.js';
import { yieldsRows } from '../server/query.js';
import { settingsOf } from '../server/sessions.js';
import { publicationOptions } from './publications.js';

/*
 * A FOR ALL TABLES publication would publish rollgate's tables, and a subscription stops at a table that it lacks.
 * During a blue/green upgrade, such a publication is therefore renamed, and a substitute with its name lists the
 * user's tables. WAL senders look publications up by name as of each change, so consumers do not notice.
 */

const alterQuietly = `${bypassDdlGuard}; SET LOCAL session_replication_role = replica`;

/** PL/pgSQL that adds the missing tables to each substitute. */
const addTables = (scratch: string): string => `DECLARE p record; BEGIN
  FOR p IN SELECT s.pubname, string_agg('ONLY ' || c.oid::regclass, ', ') AS tables
             FROM (${substitutes}) s, pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
            WHERE c.relkind IN ('r', 'p') AND c.relpersistence = 'p' AND ${isUserSchema('n.nspname')} AND n.nspname <> '${scratch}'
              AND NOT EXISTS (SELECT FROM pg_publication_rel r WHERE r.prpubid = s.oid AND r.prrelid = c.oid) GROUP BY 1 LOOP
    EXECUTE format('ALTER PUBLICATION %I ADD TABLE %s', p.pubname, p.tables);
  END LOOP; END`;

/** Creates the substitutes, or completes their table lists. */
export const substituteAllTables = (
  { cluster, withClient }: Server,
  { runId }: EffectContext,
): Promise<void> =>
  withClient(
    async (client) => {
      if (!(await yieldsRows(client, 'SELECT FROM pg_publication WHERE puballtables'))) return;
      const { scratchSchema } = settingsOf(cluster);
      const create = `DECLARE p record; BEGIN
        FOR p IN SELECT o.pubname, o.pubowner::regrole, ${publicationOptions} AS options FROM pg_publication o
                  WHERE o.puballtables AND NOT starts_with(o.pubname, 'rollgate_') LOOP
          EXECUTE format('ALTER PUBLICATION %1$I RENAME TO %2$I; CREATE PUBLICATION %1$I %3$s;
                          ALTER PUBLICATION %1$I OWNER TO %4$s; COMMENT ON PUBLICATION %1$I IS %5$L',
            p.pubname, ${renamed('p.pubname')}, p.options, p.pubowner, ${escapeLiteral(commentPrefix + runId)});
        END LOOP; END`;
      await exclusiveTransaction(client, () =>
        client.query(`${alterQuietly}; DROP FUNCTION IF EXISTS ${triggerFunction(scratchSchema)} CASCADE;
          DO ${escapeLiteral(create)}; DO $$ ${addTables(scratchSchema)} $$`),
      );
    },
    { statementTimeoutMs: 60_000 },
  );

/**
 * Ends the substitution after the bookkeeping schema was dropped. The run's write probe is still running then, so the
 * substitutes remain until its scratch schema is dropped, and an event trigger adds any new tables.
 */
export async function endSubstitution(client: ClientBase, scratch: string, runId: string): Promise<void> {
  const isProbed = await yieldsRows(
    client,
    `${substitutes} AND obj_description(s.oid, 'pg_publication') = $1 AND to_regclass($2) IS NOT NULL`,
    [commentPrefix + runId, `${scratch}.ledger`],
  );
  const routine = triggerFunction(scratch);
  const keepComplete = `DROP FUNCTION IF EXISTS ${routine} CASCADE;
    CREATE FUNCTION ${routine} RETURNS event_trigger LANGUAGE plpgsql SECURITY DEFINER
      SET search_path = pg_catalog, pg_temp SET session_replication_role = replica AS $$ ${addTables(scratch)} $$;
    CREATE EVENT TRIGGER rollgate_publish_new_tables ON ddl_command_end
      WHEN TAG IN ('CREATE TABLE', 'CREATE TABLE AS', 'SELECT INTO', 'CREATE SCHEMA', 'ALTER TABLE') EXECUTE FUNCTION ${routine};
    DO $$ ${addTables(scratch)} $$`;
  await exclusiveTransaction(client, () =>
    client.query(`${alterQuietly}; ${isProbed ? keepComplete : restoreAllTablesSql}`),
  );
}
