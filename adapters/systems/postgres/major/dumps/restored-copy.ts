import { type ClientBase, escapeLiteral } from 'pg';
import { unmuteUserPublications } from '../../cdc/publications.js';
import {
  bookkeeping,
  bypassDdlGuard,
  fenceSchema,
  rollgatePublications,
  streamName,
} from '../../server/objects.js';
import { currentDatabaseOid, queryRow } from '../../server/query.js';
import { schemaMarker } from '../../server/scratch.js';
import { restoreAllTablesSql } from '../../server/substitutes.js';
import { factTable } from '../bookkeeping.js';
import { unfenceBlock } from '../cutover/database-fence.js';
import { fenceFact, loginsFact, openedFact } from '../cutover/side-state.js';
import { baselineTable } from '../ddl/routines.js';
import { selectIdentityChanges } from '../identity/override.js';
import { unforcedFact } from '../row-security.js';
import { showSubscriptionSql } from './subscription.js';

/* A backup that is taken during an upgrade contains rollgate's objects. This module handles its restored copies. */

/**
 * Returns an SQL condition that is false in this database and on its physical replicas, and true in a restored dump or
 * a database that has used this one as its template. The OIDs cannot all recur by chance, because `pg_dump` creates the
 * two tables in the opposite order. A missing object does not make the condition true.
 */
export async function logicalCopyCondition(client: ClientBase): Promise<string> {
  // Unlike a cast to regclass, these queries need no privilege on the schema.
  const schema = `(SELECT oid FROM pg_namespace WHERE nspname = '${bookkeeping}')`;
  const tables = [factTable, baselineTable].map(
    (name) =>
      `(SELECT oid FROM pg_class WHERE relname = '${name.slice(bookkeeping.length + 1)}' AND relnamespace = ${schema})`,
  );
  const identity = [currentDatabaseOid, schema, ...tables].join(', ');
  const { oids } = await queryRow<{ oids: (number | null)[] }>(client, `SELECT ARRAY[${identity}] AS oids`);
  return `(((${identity}) <> (${oids.map((oid) => `${oid ?? 'NULL'}::oid`).join(', ')})) IS TRUE)`;
}

/**
 * A restored physical backup cannot be distinguished from a promoted replica, so the operator identifies it with this
 * setting. The setting also keeps the copy's subscription from consuming the changes of the running upgrade.
 */
const isIsolated = "current_setting('max_logical_replication_workers') = '0'";

const restoreLogins = `
  SELECT format('ALTER ROLE %I LOGIN', rolname) AS statement FROM pg_roles, ${factTable}
   WHERE name IN ('${fenceFact('source')}', '${fenceFact('destination')}') AND value -> 'logins' ? rolname
      OR name = '${loginsFact}' AND value ? rolname AND NOT EXISTS (SELECT FROM ${factTable} WHERE name = '${openedFact('destination')}')`;

const dropSubscriptions = `
  SELECT format('ALTER SUBSCRIPTION %1$I DISABLE; ALTER SUBSCRIPTION %1$I SET (slot_name = NONE); DROP SUBSCRIPTION %1$I', subname) AS statement
    FROM pg_subscription WHERE subdbid = ${currentDatabaseOid} AND subname IN ('${streamName('forward')}', '${streamName('back')}')`;

const forceRowSecurity = `
  SELECT format('ALTER TABLE IF EXISTS %s FORCE ROW LEVEL SECURITY', jsonb_array_elements_text(value)) AS statement
    FROM ${factTable} WHERE name = '${unforcedFact}'`;

const dropSchemas = `
  SELECT format('DROP SCHEMA %I CASCADE', nspname) AS statement FROM pg_namespace
   WHERE nspname IN ('${bookkeeping}', '${fenceSchema}') OR obj_description(oid, 'pg_namespace') = '${schemaMarker}'`;

const executeEach = (query: string): string =>
  `FOREACH command IN ARRAY ARRAY(SELECT statement FROM (${query}) pending) LOOP EXECUTE command; END LOOP;`;

/**
 * Returns SQL that creates the function with which a superuser removes rollgate's objects from a restored backup. A
 * dump may have been restored next to the original, so roles and other databases change only on an isolated server.
 */
export function cleanupFunctionSql(isLogicalCopy: string): string {
  const name = `${bookkeeping}.clean_restored_copy()`;
  const body = `
    DECLARE command text;
    BEGIN
      IF NOT (${isLogicalCopy} OR ${isIsolated}) THEN
        RAISE object_not_in_prerequisite_state USING MESSAGE = 'this database may be part of a running major upgrade',
          HINT = 'If it is a restored physical backup, restart the server with max_logical_replication_workers = 0.';
      END IF;
      ${bypassDdlGuard}; SET LOCAL session_replication_role = replica; SET LOCAL synchronous_commit = local;
      IF ${isIsolated} THEN ${executeEach(restoreLogins)} ${unfenceBlock} END IF;
      ${showSubscriptionSql(streamName('forward'))}; ${showSubscriptionSql(streamName('back'))};
      ${executeEach(dropSubscriptions)}
      DROP PUBLICATION IF EXISTS ${rollgatePublications.join(', ')};
      ${executeEach(selectIdentityChanges('original'))}
      ${executeEach(forceRowSecurity)}
      ${unmuteUserPublications};
      ${executeEach(dropSchemas)}
      ${restoreAllTablesSql};
      IF ${isIsolated} AND current_setting('synchronous_standby_names') ~ '${streamName('back')}' THEN
        RAISE WARNING 'commits wait for the standby ${streamName('back')}, which does not exist'
          USING HINT = 'Run ALTER SYSTEM RESET synchronous_standby_names; and reload the configuration.';
      END IF;
    END`;
  return `CREATE OR REPLACE FUNCTION ${name} RETURNS void LANGUAGE plpgsql
            SET search_path = pg_catalog, pg_temp SET client_min_messages = warning AS ${escapeLiteral(body)}`;
}
