import type { ClientBase } from 'pg';
import { bookkeeping, bypassDdlGuard } from '../../server/objects.js';
import type { Server } from '../../server/primary.js';
import { queryValues, transaction, yieldsRows } from '../../server/query.js';
import { copiedTable, exclusiveTransaction, isExtensionMember, userTables } from '../bookkeeping.js';
import { copyRoleName } from '../copy-role.js';

/*
 * `pg_dump` fails unless it can read every table, including those in the bookkeeping schema. They contain no
 * passwords, but do contain checksums of user data. Therefore, PUBLIC has SELECT on the tables, and only the
 * database owner and the roles that can read all user tables have USAGE on the schema.
 */

const schema = `to_regnamespace('${bookkeeping}')`;
const roleName = (oid: string): string => `coalesce(nullif(${oid}, 0)::regrole::text, 'PUBLIC')`;
const isCopyRole = (oid: string): string => `pg_get_userbyid(${oid}) ~ '${copyRoleName.source}'`;

/** Row security, which `pg_dump` rejects, separates the copy roles until the schema is shared. */
const selectIfShared = `SELECT FROM pg_class WHERE oid = to_regclass('${copiedTable}') AND NOT relrowsecurity`;

/**
 * Selects the statements that correct the privileges. A role that inherits its access gets no grant, which would add
 * its name to the dump. The revocations cancel default privileges. Applied rows need the operators' functions.
 */
const pendingStatements = `
  WITH reader AS MATERIALIZED (
    SELECT r.oid FROM (SELECT oid FROM pg_roles WHERE NOT rolsuper AND NOT ${isCopyRole('oid')} UNION ALL SELECT 0) r
     WHERE r.oid = (SELECT datdba FROM pg_database WHERE datname = current_database())
        OR NOT EXISTS (SELECT FROM ${userTables} WHERE NOT has_table_privilege(r.oid, c.oid, 'SELECT') AND NOT ${isExtensionMember('pg_class', 'c.oid')})
  ), wanted AS (
    SELECT oid FROM reader r WHERE oid = 0 OR oid >= 16384
       AND NOT EXISTS (SELECT FROM reader g WHERE g.oid = 0 OR g.oid <> r.oid AND pg_has_role(r.oid, g.oid, 'USAGE'))
  ), actual AS (
    SELECT grantee AS oid FROM pg_namespace, aclexplode(nspacl) WHERE oid = ${schema} AND grantee <> nspowner AND NOT ${isCopyRole('grantee')}
  ), relation AS (
    SELECT oid, relowner, relacl FROM pg_class WHERE relnamespace = ${schema} AND relkind IN ('r', 'S')
  )
  SELECT * FROM (
    SELECT format('REVOKE %s ON %s FROM %s', privilege_type, oid::regclass, ${roleName('grantee')}) FROM relation, aclexplode(relacl)
     WHERE grantee <> relowner AND (grantee, privilege_type) <> (0, 'SELECT') AND NOT ${isCopyRole('grantee')}
    UNION ALL
    SELECT format('REVOKE ALL ON FUNCTION %s FROM %s', oid::regprocedure, ${roleName('grantee')})
      FROM pg_proc, aclexplode(coalesce(proacl, acldefault('f', proowner)))
     WHERE pronamespace = ${schema} AND grantee <> proowner AND NOT ${isCopyRole('grantee')}
       AND prorettype <> 'event_trigger'::regtype AND oid NOT IN (SELECT oprcode FROM pg_operator)
    UNION ALL
    SELECT format('GRANT SELECT ON %s TO PUBLIC', oid::regclass) FROM relation WHERE NOT has_table_privilege('public', oid, 'SELECT')
    UNION ALL
    SELECT 'GRANT USAGE ON SCHEMA ${bookkeeping} TO ' || ${roleName('oid')} FROM (TABLE wanted EXCEPT TABLE actual) missing
    UNION ALL
    SELECT 'REVOKE ALL ON SCHEMA ${bookkeeping} FROM ' || ${roleName('oid')} FROM (TABLE actual EXCEPT TABLE wanted) outdated
  ) pending WHERE EXISTS (${selectIfShared})`;

/** The replica role keeps the user's event triggers from firing. */
const alterQuietly = `${bypassDdlGuard}; SET LOCAL session_replication_role = replica; SET LOCAL jit = off`;

/** Call this function in the exclusive transaction that adds a table to the bookkeeping schema. */
export async function grantDumpAccess(client: ClientBase): Promise<void> {
  await client.query(alterQuietly);
  await client.query((await queryValues<string>(client, pendingStatements)).join('; '));
}

/** Makes the bookkeeping schema readable for dumps. On the target, the row copy must have finished. Idempotent. */
export const shareWithDumps = ({ withClient }: Server): Promise<void> =>
  withClient(async (client) => {
    if (await yieldsRows(client, selectIfShared)) return;
    await exclusiveTransaction(client, async () => {
      await client.query(`${alterQuietly}; ALTER TABLE ${copiedTable} DISABLE ROW LEVEL SECURITY`);
      await grantDumpAccess(client);
    });
  });

/** Applies changes to users' privileges, so that a new backup role works and a retired one can be dropped. */
export const refreshDumpAccess = ({ withClient }: Server): Promise<void> =>
  withClient(async (client) => {
    const isOutdated = await transaction(client, async () => {
      await client.query('SET LOCAL jit = off');
      return yieldsRows(client, pendingStatements);
    });
    if (!isOutdated) return;
    await exclusiveTransaction(client, async () => {
      // Stalled reverse replication must not block the caller.
      await client.query('SET LOCAL synchronous_commit = local');
      await grantDumpAccess(client);
    });
  });
