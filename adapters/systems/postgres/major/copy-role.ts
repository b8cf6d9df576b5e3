import { randomBytes } from 'node:crypto';
import { type ClientBase, escapeIdentifier, escapeLiteral } from 'pg';
import { bookkeeping, bypassDdlGuard } from '../server/objects.js';
import { queryValues, scalar, currentDatabaseOid } from '../server/query.js';
import { copiedTable, exclusiveTransaction, copySnapshotFunction, suppressLogging } from './bookkeeping.js';

/*
 * Check constraints, domains and generated columns run user-defined functions with the privileges of the
 * loading session, so each table is loaded by a temporary role that has its owner's privileges. That role
 * logs in directly, because a function could undo a superuser's SET ROLE.
 */

const copyRolePrefix = 'rollgate_copy_';
export const copyRoleName = new RegExp(`^${copyRolePrefix}[0-9a-f]{16}$`);

/** Concurrent grants on a parameter fail, even from different databases. */
const lockParameterGrants = 'LOCK TABLE pg_catalog.pg_parameter_acl IN SHARE ROW EXCLUSIVE MODE';

export interface Login {
  readonly user: string;
  readonly password: string;
}

/**
 * Returns the owner of a table, or `undefined` if it is a superuser. The preflight check `PG_CODE_OF_OTHERS`
 * ensures that a superuser's tables run no untrusted code.
 */
export const unprivilegedOwner = (client: ClientBase, table: string): Promise<string | undefined> =>
  scalar(
    client,
    `SELECT r.rolname FROM pg_class c JOIN pg_roles r ON r.oid = c.relowner
      WHERE c.oid = to_regclass($1) AND NOT r.rolsuper`,
    [table],
  );

/**
 * Creates a role for a single session, which inherits from `owner`. The other grants let it disable triggers,
 * verify that its source snapshot is still the current one, and record copied page ranges.
 */
export async function createCopyRole(client: ClientBase, owner: string): Promise<Login> {
  const login = {
    user: copyRolePrefix + randomBytes(8).toString('hex'),
    password: randomBytes(24).toString('hex'),
  };
  const role = escapeIdentifier(login.user);
  await exclusiveTransaction(client, async () => {
    await client.query(suppressLogging);
    await client.query(`${bypassDdlGuard}; ${lockParameterGrants}`);
    const database = (await scalar<string>(client, 'SELECT current_database()')) ?? '';
    await client.query(
      `CREATE ROLE ${role} LOGIN CONNECTION LIMIT 1 PASSWORD ${escapeLiteral(login.password)};
       GRANT ${escapeIdentifier(owner)} TO ${role} WITH INHERIT TRUE, SET FALSE;
       GRANT SET ON PARAMETER session_replication_role TO ${role};
       GRANT CONNECT ON DATABASE ${escapeIdentifier(database)} TO ${role};
       GRANT USAGE ON SCHEMA ${bookkeeping} TO ${role};
       GRANT EXECUTE ON FUNCTION ${copySnapshotFunction} TO ${role};
       GRANT SELECT, INSERT, DELETE ON ${copiedTable} TO ${role}`,
    );
  });
  return login;
}

/**
 * Drops this database's copy roles whose names start with `prefix`, and any objects that they own. Idempotent.
 * A copy role is identified by the name, connection limit and parameter grant that every release has given it.
 */
export async function dropCopyRoles(client: ClientBase, prefix = copyRolePrefix): Promise<void> {
  const roleQuery = `SELECT rolname FROM pg_roles r WHERE starts_with(rolname, $1) AND rolname ~ $2 AND rolconnlimit = 1
    AND EXISTS (SELECT FROM pg_parameter_acl, aclexplode(paracl) WHERE parname = 'session_replication_role' AND grantee = r.oid)
    AND NOT EXISTS (SELECT FROM pg_shdepend WHERE refobjid = r.oid AND dbid NOT IN (0, ${currentDatabaseOid})) ORDER BY 1`;
  await exclusiveTransaction(client, async () => {
    await client.query(`${bypassDdlGuard}; ${lockParameterGrants}`);
    for (const name of await queryValues<string>(client, roleQuery, [prefix, copyRoleName.source])) {
      const role = escapeIdentifier(name);
      await client.query('SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity WHERE usename = $1', [
        name,
      ]);
      await client.query(`DROP OWNED BY ${role} CASCADE; DROP ROLE ${role}`);
    }
  });
}
