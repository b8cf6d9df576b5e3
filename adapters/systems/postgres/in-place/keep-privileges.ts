/* An extension update can drop and recreate an object, often with another signature, and its grants are then lost. */

const members = `
  SELECT p.oid, pronamespace AS schema, proname AS name, proacl AS acl, 'EXECUTE' AS privilege, refobjid AS extension
    FROM pg_proc p JOIN pg_depend ON classid = 'pg_proc'::regclass AND objid = p.oid AND deptype = 'e'
  UNION ALL
  SELECT c.oid, relnamespace, relname, relacl, 'SELECT', refobjid
    FROM pg_class c JOIN pg_depend ON classid = 'pg_class'::regclass AND objid = c.oid AND deptype = 'e'`;

const recordGrants = `
  SELECT set_config('rollgate.grants', coalesce(json_agg(g)::text, '[]'), true) FROM (
    SELECT DISTINCT schema, name, privilege, grantee FROM (${members}) m, aclexplode(acl)
     WHERE grantee >= 16384 AND privilege_type = privilege) g`;

/** A removed object needs no grant, and neither does one that the role can use through PUBLIC. */
const requireGrants = `
  DO $$ DECLARE lost text; BEGIN
    SELECT string_agg(format('%s on %s.%I from %s', privilege, schema::regnamespace, name, grantee::regrole), ', ') INTO lost FROM (
      SELECT schema, name, privilege, grantee
        FROM json_to_recordset(current_setting('rollgate.grants')::json) g (schema oid, name name, privilege text, grantee oid)
        JOIN (${members}) m USING (schema, name, privilege) GROUP BY 1, 2, 3, 4
      HAVING NOT bool_or(CASE privilege WHEN 'EXECUTE' THEN has_function_privilege(grantee, oid, privilege)
                                        ELSE has_table_privilege(grantee, oid, privilege) END)) l;
    IF lost IS NOT NULL THEN
      RAISE 'the update would revoke %', lost;
    END IF;
  END $$`;

/** Returns one transaction that runs the statement, and fails if a role loses access to an object of an extension. */
export const keepingPrivileges = (statement: string): string =>
  `${recordGrants}; ${statement}; ${requireGrants}`;

/** Selects the statements that restore the privileges which the pending updates may revoke. They omit signatures. */
export const restoringGrants = `
  SELECT DISTINCT format('GRANT %s ON %s %s.%I TO %s', privilege, CASE privilege WHEN 'SELECT' THEN 'TABLE' ELSE 'ROUTINE' END,
                         m.schema::regnamespace, m.name, grantee::regrole)
    FROM (${members}) m JOIN pg_extension e ON e.oid = extension JOIN pg_available_extensions a ON a.name = extname, aclexplode(acl)
   WHERE installed_version <> default_version AND grantee >= 16384 AND grantee <> grantor AND privilege_type = privilege
     AND NOT EXISTS (SELECT FROM aclexplode(acl) p WHERE p.grantee = 0 AND p.privilege_type = privilege) ORDER BY 1`;
