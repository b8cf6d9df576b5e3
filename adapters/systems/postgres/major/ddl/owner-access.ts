import { called } from '../obstacles/expressions.js';
import { reject, routine } from './routines.js';

/*
 * Replicated rows are applied with the privileges of the table owner. If the owner loses access to a function that
 * its table runs, replication stops at the next row, and a later GRANT cannot pass that row.
 */

/**
 * Extends `called` with the functions that each role needs. A body that is stored as text is assumed to call every
 * function that it names, and also needs that function's schema (`is_by_name`).
 */
const neededFunctions = `${called},
  needed (role, function, is_by_name) AS (
    SELECT c.relowner, m[1]::oid, false FROM runs JOIN pg_class c ON c.oid = runs.relation AND c.relpersistence <> 't',
           regexp_matches(tree, ':(?:op)?funcid ([0-9]+)', 'g') m
    UNION
    SELECT CASE WHEN f.prosecdef THEN f.proowner ELSE role END, callee.*
      FROM needed JOIN pg_proc f ON f.oid = function, LATERAL (
        SELECT refobjid, false FROM pg_depend WHERE classid = f.tableoid AND objid = f.oid AND refclassid = f.tableoid
        UNION
        SELECT g.oid, true FROM regexp_matches(f.prosrc, '([[:alnum:]_]+)"?[[:space:]]*[(]', 'g') word
          JOIN pg_proc g ON g.proname = ANY (ARRAY[word[1], lower(word[1])]::name[])) callee)`;

/** `revoked` lists the functions and schemas on which the current command has revoked a privilege. */
export const ownerAccessSql = routine(
  'require_owner_access(revoked oid[]) RETURNS void',
  `DECLARE lost record;
   BEGIN
     ${neededFunctions}
     SELECT role::regrole, function::regprocedure INTO lost FROM needed JOIN pg_proc f ON f.oid = function
      WHERE function = ANY (revoked) AND NOT has_function_privilege(role, function, 'EXECUTE')
         OR is_by_name AND pronamespace = ANY (revoked) AND NOT has_schema_privilege(role, pronamespace, 'USAGE');
     IF FOUND THEN
       ${reject('Role % must keep its access to %, which runs when replicated rows are applied. Grant the privilege to that role first.', 'lost.role', 'lost.function')}
     END IF;
   END`,
);
