import type { ClientBase } from 'pg';
import { bookkeeping, bypassDdlGuard, guardBypassSetting } from '../../server/objects.js';
import type { Server } from '../../server/primary.js';
import { relationExists } from '../../server/query.js';
import { exclusiveTransaction, factTable, ownerComment, writeFact } from '../bookkeeping.js';
import { isFenced } from '../cutover/database-fence.js';
import { adoptSql } from './adopt.js';
import { baselineSql } from './baseline.js';
import { commandsSql } from './commands.js';
import { catalogScan, failureFact, hasJournal } from './journal.js';
import { ownerAccessSql } from './owner-access.js';
import { partitionsSql } from './partitions.js';
import { privilegesSql } from './privileges.js';
import {
  baselineTable,
  entrySettings,
  journalFact,
  journalTable,
  reject,
  requireSuperuser,
  restrictToSuperusers,
  roleIdsFact,
  routine,
} from './routines.js';
import { trustedCodeSql } from './trusted-code.js';
import { grantDumpAccess } from '../dumps/access.js';

/* The DDL journal and its routines are dropped with the bookkeeping schema. */

/** If there are `role_ids`, the statement is a `format` string for their names. The third role is the grantor. */
const writeJournal = routine(
  `write_journal(text, is_required boolean DEFAULT false, role_ids oid[] DEFAULT '{}', since int DEFAULT NULL) RETURNS void`,
  `BEGIN
     IF to_regclass('${journalTable}') IS NULL THEN
       ${reject('This upgrade was started by a release of rollgate that does not replicate DDL.')}
     END IF;
     INSERT INTO ${journalTable} VALUES (DEFAULT, $1, is_required,
       ARRAY(SELECT (SELECT rolname FROM pg_authid WHERE oid = role_id) FROM unnest(role_ids) role_id), role_ids, since);
     IF ${isFenced} THEN ${reject('This cluster is fenced. Connect to the cluster that accepts writes.')} END IF;
   END`,
);

/**
 * Runs a replicated entry in the apply worker's transaction. A missing role is created without privileges, and
 * role-sync.ts completes it.
 *
 * An error stops replication, and with it synchronous commits. That is right only if a retry can help
 * (SQLSTATE classes 40, 53, 57 and 58, or a lock timeout), or if later rows depend on the entry. Other failures
 * are recorded, and the schema comparison reports them.
 */
const applyEntry = routine(
  `apply_entry() RETURNS trigger ${entrySettings} SET ${guardBypassSetting} = on SET default_tablespace = ''
     SET enable_bitmapscan = off SET max_parallel_maintenance_workers = 0 SET max_parallel_workers_per_gather = 0`,
  `DECLARE
     role_name name; statement text;
     roles text[] := ARRAY(
       SELECT coalesce((SELECT rolname::text FROM ${factTable} JOIN pg_authid ON oid::text = value ->> peer_id::text WHERE name = '${roleIdsFact}'), peer_name)
         FROM unnest(NEW.role_ids, NEW.roles) r (peer_id, peer_name));
   BEGIN
     -- A restarted copy identifies entries by number, so this cluster must not reuse the numbers that it receives.
     PERFORM setval('${journalTable}_id_seq', NEW.id) FROM ${journalTable}_id_seq WHERE last_value <= NEW.id;
     IF NEW.min_version > current_setting('server_version_num')::int / 10000 THEN RETURN NEW; END IF;
     statement := CASE roles WHEN '{}' THEN NEW.statement ELSE format(NEW.statement, VARIADIC roles) END;
     BEGIN
       FOREACH role_name IN ARRAY roles LOOP
         CONTINUE WHEN role_name IS NULL OR to_regrole(quote_ident(role_name)) IS NOT NULL;
         BEGIN
           EXECUTE format('CREATE ROLE %1$I; COMMENT ON ROLE %1$I IS %L', role_name, '${ownerComment}');
         EXCEPTION WHEN duplicate_object OR unique_violation THEN
           RAISE DEBUG 'role % was created concurrently', role_name;
         END;
       END LOOP;
       IF roles[3] IS NOT NULL THEN PERFORM set_config('role', roles[3], true); END IF;
       EXECUTE statement;
       IF roles[3] IS NOT NULL THEN PERFORM set_config('role', 'none', true); END IF;
     EXCEPTION WHEN OTHERS THEN
       IF NEW.is_essential OR SQLSTATE ~ '^(40|53|57|58|55P03)' THEN RAISE; END IF;
       RAISE WARNING 'rollgate could not apply %: %', statement, SQLERRM;
       INSERT INTO ${factTable} VALUES ('${failureFact}' || clock_timestamp(), to_jsonb(statement || ': ' || SQLERRM)) ON CONFLICT DO NOTHING;
     END;
     RETURN NEW;
   END`,
);

/** Runs in the caller's exclusive transaction. Idempotent. */
export async function createRoutines(client: ClientBase): Promise<void> {
  await client.query(`${bypassDdlGuard}; SET LOCAL session_replication_role = replica`);
  if (await relationExists(client, baselineTable)) return;
  await client.query(
    [
      requireSuperuser,
      privilegesSql,
      // Facts contain SQL that a superuser runs, such as the original replica identities.
      restrictToSuperusers(factTable),
      ownerAccessSql,
      baselineSql,
      trustedCodeSql,
      partitionsSql,
      adoptSql,
      commandsSql,
      writeJournal,
      applyEntry,
    ].join('\n'),
  );
}

/**
 * Creates the journal, which must precede the cluster's publications and subscription. It has no key, because
 * each cluster numbers its own entries. Entries stay until the cleanup, because a target that fails over can lose
 * any number of them, which the restarted copy then replays. Idempotent.
 */
export const createJournal = ({ withClient }: Server): Promise<void> =>
  withClient(
    (client) =>
      exclusiveTransaction(client, async () => {
        if (await hasJournal(client)) return;
        await createRoutines(client);
        await client.query(`
          CREATE TABLE ${journalTable} (
            id bigserial, statement text NOT NULL, is_essential boolean NOT NULL, roles text[] NOT NULL, role_ids oid[], min_version int);
          ${restrictToSuperusers(journalTable)}
          CREATE TRIGGER apply_entry BEFORE INSERT ON ${journalTable} FOR EACH ROW EXECUTE FUNCTION ${bookkeeping}.apply_entry();
          ALTER TABLE ${journalTable} ENABLE REPLICA TRIGGER apply_entry`);
        await writeFact(client, journalFact, 'open');
        await grantDumpAccess(client);
      }),
    catalogScan,
  );
