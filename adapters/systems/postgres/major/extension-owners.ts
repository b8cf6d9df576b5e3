import { type ClientBase, escapeIdentifier } from 'pg';
import { currentDatabaseOid, queryRows } from '../server/query.js';

/*
 * Neither `pg_dump` nor `pg_upgrade` preserves the owner of an extension, who alone can update or drop it.
 * These functions restore the source's owners on the target of a major upgrade, in the caller's transaction.
 */

interface ExtensionOwner {
  readonly name: string;
  readonly owner: string;
}

export const readExtensionOwners = (client: ClientBase): Promise<ExtensionOwner[]> =>
  queryRows(
    client,
    'SELECT extname AS name, pg_get_userbyid(extowner) AS owner FROM pg_extension WHERE oid >= 16384',
  );

/**
 * Returns a statement of a dump, changed if it creates an extension so that the extension's objects get the
 * same owner as on the source. That is the extension's owner, or the bootstrap superuser (OID 10) if a
 * non-superuser installed a trusted extension. https://www.postgresql.org/docs/18/sql-createextension.html
 */
export async function withExtensionCreator(
  client: ClientBase,
  sql: string,
  owners: readonly ExtensionOwner[],
): Promise<string> {
  const extension = owners.find(({ name }) =>
    sql.startsWith(`CREATE EXTENSION IF NOT EXISTS ${escapeIdentifier(name)} `),
  );
  if (!extension) return sql;
  const [creator] = await queryRows<{ role: string; isSuperuser: boolean }>(
    client,
    `SELECT quote_ident(r.rolname) AS role, r.rolsuper AS "isSuperuser"
       FROM pg_available_extensions e JOIN pg_available_extension_versions v ON (v.name, v.version) = (e.name, e.default_version)
       JOIN pg_roles o ON o.rolname = $2 JOIN pg_roles r ON r.oid = CASE WHEN v.superuser AND NOT o.rolsuper THEN 10 ELSE o.oid END
      WHERE e.name = $1`,
    [extension.name, extension.owner],
  );
  // If the extension is unavailable, the statement reports that.
  if (!creator) return sql;
  const { role, isSuperuser } = creator;
  const create = `SET LOCAL ROLE ${role}; ${sql}; RESET ROLE`;
  // The dump grants schema privileges only later. The attribute is never committed, and the dump creates
  // extensions before any user function.
  return isSuperuser ? create : `ALTER ROLE ${role} SUPERUSER; ${create}; ALTER ROLE ${role} NOSUPERUSER`;
}

/**
 * Changes the owners of the extensions, but not of their objects. PostgreSQL has no ALTER EXTENSION … OWNER,
 * so this makes the catalog changes that REASSIGN OWNED would. Built-in roles have no dependency entries.
 * https://www.postgresql.org/docs/18/catalog-pg-shdepend.html
 */
export async function setExtensionOwners(
  client: ClientBase,
  owners: readonly ExtensionOwner[],
): Promise<void> {
  await client.query(
    `WITH changed AS (
       UPDATE pg_extension e SET extowner = r.oid
         FROM json_to_recordset($1) o (name name, owner name) JOIN pg_roles r ON r.rolname = o.owner
        WHERE e.extname = o.name AND e.extowner <> r.oid RETURNING e.oid, e.extowner),
     released AS (
       DELETE FROM pg_shdepend WHERE dbid = ${currentDatabaseOid} AND classid = 'pg_extension'::regclass
          AND objid IN (SELECT oid FROM changed) AND deptype = 'o')
     INSERT INTO pg_shdepend (dbid, classid, objid, objsubid, refclassid, refobjid, deptype)
     SELECT ${currentDatabaseOid}, 'pg_extension'::regclass, oid, 0, 'pg_authid'::regclass, extowner, 'o'
       FROM changed WHERE extowner >= 16384`,
    [JSON.stringify(owners)],
  );
}
