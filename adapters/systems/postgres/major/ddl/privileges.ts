import { bookkeeping, fenceSchema } from '../../server/objects.js';
import {
  entrySettings,
  formatEscaped,
  privilegesTable,
  reject,
  restrictToSuperusers,
  routine,
} from './routines.js';

/*
 * Replicates GRANT, REVOKE, ALTER DEFAULT PRIVILEGES and DROP OWNED. An event trigger is not told which objects
 * they changed, so all ACLs are compared with a saved copy.
 * https://www.postgresql.org/docs/18/ddl-priv.html
 */

const isMigrated = (namespace: string): string => `${namespace} NOT IN (
  SELECT oid FROM pg_namespace WHERE nspname ~ '^pg_temp_' OR nspname IN ('${bookkeeping}', '${fenceSchema}'))`;

/**
 * Selects every ACL. `kind` is the type for `acldefault`, preceded by `d` for default privileges, whose `object`
 * is a role. `part` is the number of a column, or the schema of default privileges.
 */
const allAcls = `(
  SELECT CASE relkind WHEN 'S' THEN 's' ELSE 'r' END, oid, 0::bigint, relowner, relacl FROM pg_class WHERE ${isMigrated('relnamespace')}
  UNION ALL SELECT 'c', c.oid, attnum, relowner, attacl FROM pg_attribute JOIN pg_class c ON c.oid = attrelid
             WHERE NOT attisdropped AND ${isMigrated('relnamespace')}
  UNION ALL SELECT 'f', oid, 0, proowner, proacl FROM pg_proc WHERE ${isMigrated('pronamespace')}
  UNION ALL SELECT 'T', oid, 0, typowner, typacl FROM pg_type WHERE ${isMigrated('typnamespace')}
  UNION ALL SELECT 'n', oid, 0, nspowner, nspacl FROM pg_namespace WHERE ${isMigrated('oid')}
  UNION ALL SELECT 'l', oid, 0, lanowner, lanacl FROM pg_language
  UNION ALL SELECT 'F', oid, 0, fdwowner, fdwacl FROM pg_foreign_data_wrapper
  UNION ALL SELECT 'S', oid, 0, srvowner, srvacl FROM pg_foreign_server
  UNION ALL SELECT 'd' || replace(defaclobjtype::text, 'S', 's'), defaclrole, defaclnamespace::bigint, defaclrole, defaclacl FROM pg_default_acl
  ) acls (kind, object, part, owner, acl)`;

/**
 * Converts an ACL to a JSON array, in which a grant option is a separate item and the owner is null. As in
 * `pg_dump`, all privileges on a table before PostgreSQL 17 imply MAINTAIN.
 */
const aclItems = routine(
  'acl_items(acl aclitem[], owner oid) RETURNS jsonb STABLE',
  `BEGIN
     RETURN (
       WITH item AS (
         SELECT nullif(grantor, owner) AS grantor, nullif(grantee, owner) AS grantee, privilege_type AS privilege, is_option, ordinality AS place
           FROM aclexplode(CASE WHEN cardinality(acl) > 0 THEN acl END) WITH ORDINALITY, unnest('{f,t}'::boolean[]) is_option
          WHERE is_grantable OR NOT is_option)
       SELECT coalesce(jsonb_agg(to_jsonb(i) - 'place' ORDER BY place), '[]') FROM (
         TABLE item UNION ALL
         SELECT grantor, grantee, 'MAINTAIN', is_option, max(place) FROM item WHERE current_setting('server_version_num')::int < 170000
          GROUP BY grantor, grantee, is_option HAVING count(*) = 7) i);
   END`,
);

/** The object of the ACL `changed` as GRANT names it. */
const target = `CASE changed.kind
  WHEN 'r' THEN 'TABLE ' || changed.object::regclass WHEN 'c' THEN 'TABLE ' || changed.object::regclass
  WHEN 's' THEN 'SEQUENCE ' || changed.object::regclass WHEN 'f' THEN 'ROUTINE ' || changed.object::regprocedure
  WHEN 'T' THEN 'TYPE ' || changed.object::regtype WHEN 'n' THEN 'SCHEMA ' || changed.object::regnamespace
  WHEN 'l' THEN (SELECT format('LANGUAGE %I', lanname) FROM pg_language WHERE oid = changed.object)
  WHEN 'F' THEN (SELECT format('FOREIGN DATA WRAPPER %I', fdwname) FROM pg_foreign_data_wrapper WHERE oid = changed.object)
  WHEN 'S' THEN (SELECT format('FOREIGN SERVER %I', srvname) FROM pg_foreign_server WHERE oid = changed.object)
  WHEN 'dr' THEN 'TABLES' WHEN 'ds' THEN 'SEQUENCES' WHEN 'df' THEN 'FUNCTIONS' WHEN 'dT' THEN 'TYPES'
  WHEN 'dn' THEN 'SCHEMAS' WHEN 'dL' THEN 'LARGE OBJECTS' END`;

/**
 * Selects the statements that turn the items `old_items` into `new_items`. Dependent grants are revoked first
 * and granted last. A grantee who has become the owner has lost nothing.
 */
const steps = `
  SELECT is_grant, is_option, grantor, coalesce(grantee, owner_id) AS grantee,
         CASE WHEN changed.kind = 'dL' THEN 18 WHEN privilege = 'MAINTAIN' THEN 17 END AS since,
         string_agg(privilege || column_list, ', ') AS privileges
    FROM (VALUES (false, old_items, new_items), (true, new_items, old_items)) side (is_grant, these, those),
         jsonb_array_elements(these) WITH ORDINALITY e (item, place),
         jsonb_to_record(item) i (grantor oid, grantee oid, privilege text, is_option boolean)
   WHERE NOT those @> jsonb_build_array(item) AND grantee IS DISTINCT FROM owner_id
     AND (coalesce(grantee, 0) = 0 OR EXISTS (SELECT FROM pg_authid WHERE oid = grantee))
   GROUP BY 1, 2, 3, 4, 5 ORDER BY is_grant, min(CASE WHEN is_grant THEN place ELSE -place END)`;

/** Updates the saved ACLs, and writes the differences to the journal if `is_replicated`. */
const recordPrivileges = routine(
  `record_privileges(is_replicated boolean) RETURNS void ${entrySettings}`,
  `DECLARE
     changed record; step record; owner_id oid; defaults jsonb; old_items jsonb; new_items jsonb; column_list text;
     has_written boolean := false; revoked oid[];
   BEGIN
     FOR changed IN
       SELECT kind, object, part, owner, acl, items FROM (SELECT * FROM ${allAcls} WHERE acl IS NOT NULL) fresh
         FULL JOIN ${privilegesTable} USING (kind, object, part)
        -- Revoking a privilege on a table also revokes it on the columns, so they come last.
        WHERE acl::text IS DISTINCT FROM acl_text ORDER BY kind = 'c', kind, object, part
     LOOP
       owner_id := changed.owner;
       IF changed.acl IS NULL THEN
         DELETE FROM ${privilegesTable} WHERE (kind, object, part) = (changed.kind, changed.object, changed.part);
         owner_id := CASE WHEN changed.kind = 'c' THEN (SELECT relowner FROM pg_class WHERE oid = changed.object)
                          WHEN changed.kind ~ '^d' THEN (SELECT oid FROM pg_authid WHERE oid = changed.object) END;
         new_items := NULL;
       ELSE
         new_items := acl_items(changed.acl, owner_id);
         INSERT INTO ${privilegesTable} VALUES (changed.kind, changed.object, changed.part, changed.acl::text, new_items)
             ON CONFLICT (kind, object, part) DO UPDATE SET acl_text = excluded.acl_text, items = excluded.items;
       END IF;
       CONTINUE WHEN NOT is_replicated OR owner_id IS NULL;
       defaults := acl_items(CASE changed.part WHEN 0 THEN acldefault(right(changed.kind, 1)::"char", owner_id) END, owner_id);
       old_items := coalesce(changed.items, defaults);
       new_items := coalesce(new_items, defaults);
       column_list := concat((SELECT format(' (%I)', attname) FROM pg_attribute
                               WHERE changed.kind = 'c' AND attrelid = changed.object AND attnum = changed.part));
       FOR step IN ${steps} LOOP
         IF changed.kind = 'r' AND NOT step.is_grant AND step.grantee = owner_id AND EXISTS (
              SELECT FROM pg_class, unnest('{SELECT,INSERT,UPDATE,DELETE,TRUNCATE}'::text[]) needed
               WHERE oid = changed.object AND relkind = 'r' AND NOT has_table_privilege(relowner, oid, needed)) THEN
           ${reject('The owner of % must keep its privileges, with which replicated rows are applied.', 'changed.object::regclass')}
         END IF;
         PERFORM write_journal(concat_ws(' ',
             CASE WHEN changed.kind ~ '^d' THEN
               concat('ALTER DEFAULT PRIVILEGES FOR ROLE %2$I', ' IN SCHEMA ' || ${formatEscaped('nullif(changed.part, 0)::oid::regnamespace')}) END,
             CASE WHEN step.is_grant THEN 'GRANT' WHEN step.is_option THEN 'REVOKE GRANT OPTION FOR' ELSE 'REVOKE' END,
             ${formatEscaped('step.privileges')}, 'ON', ${formatEscaped(target)}, CASE WHEN step.is_grant THEN 'TO' ELSE 'FROM' END,
             CASE step.grantee WHEN 0 THEN 'PUBLIC' ELSE '%1$I' END,
             CASE WHEN NOT step.is_grant THEN 'CASCADE' WHEN step.is_option THEN 'WITH GRANT OPTION' END),
           role_ids => ARRAY[step.grantee, CASE WHEN changed.kind ~ '^d' THEN owner_id END, step.grantor], since => step.since);
         has_written := true;
         IF changed.kind IN ('f', 'n') AND NOT step.is_grant THEN revoked := revoked || changed.object; END IF;
       END LOOP;
     END LOOP;
     IF revoked IS NOT NULL THEN PERFORM require_owner_access(revoked); END IF;
     IF has_written THEN PERFORM write_journal('SELECT record_privileges(false)', true); END IF;
   END`,
);

/** Undoes what the default privileges of its creator have done to a new table. */
const resetPrivileges = routine(
  'reset_privileges(relation regclass) RETURNS void SET search_path = pg_catalog, pg_temp',
  `DECLARE statement text;
   BEGIN
     FOR statement IN
       SELECT format('REVOKE ALL ON %s FROM %s', relation, coalesce(nullif(grantee, 0)::regrole::text, 'PUBLIC'))
         FROM pg_class, aclexplode(nullif(relacl, '{}')) WHERE oid = relation AND grantee <> relowner
       UNION SELECT format('GRANT ALL ON %s TO %s', relation, relowner::regrole) FROM pg_class WHERE oid = relation AND relacl IS NOT NULL
     LOOP EXECUTE statement; END LOOP;
   END`,
);

export const privilegesSql = `
  CREATE TABLE ${privilegesTable} (
    kind text, object oid, part bigint, acl_text text NOT NULL, items jsonb NOT NULL, PRIMARY KEY (object, kind, part));
  ${aclItems} ${recordPrivileges} ${resetPrivileges} ${restrictToSuperusers(privilegesTable)}`;
