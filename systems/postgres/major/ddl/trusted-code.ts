import { mayRunAnything } from '../obstacles/expressions.js';
import { reject, routine } from './routines.js';

/*
 * Keeps replicated DDL from running a user's code as a superuser. Like the initial schema restore, the
 * receiver parses definitions as a superuser, which ../obstacles/privileged-code.ts has found safe for the
 * expressions that existed at the start. An expression that can reach a user's code is therefore accepted only
 * if another table of the same owner has it too, and if applying the command evaluates it for no row. Index
 * builds are exempt from the latter, because PostgreSQL runs them as the table owner.
 */

const isUntrusted = (role: string): string => `NOT (SELECT rolsuper FROM pg_authid WHERE oid = ${role})`;

const references = (field: string): string => `regexp_matches(tree, ':(?:${field}) ([0-9]+)', 'g') m`;

/**
 * Whether evaluating a node tree can run a user's code. Every function that is not immutable counts, because it
 * could also reject a replicated row. Without `is_evaluated`, the tree is only parsed.
 */
const reachesUserCode = routine(
  'reaches_user_code(tree text, is_evaluated boolean DEFAULT true) RETURNS boolean STABLE',
  `BEGIN
     RETURN is_evaluated AND (
         EXISTS (SELECT FROM ${references('funcid|opfuncid')} JOIN pg_proc f ON f.oid = m[1]::oid
                  WHERE ${isUntrusted('f.proowner')} OR f.provolatile <> 'i' OR f.pronamespace = pg_my_temp_schema())
         OR tree ~ 'SQLVALUEFUNCTION'
         OR EXISTS (SELECT FROM ${references('opno')} JOIN pg_operator o ON o.oid = m[1]::oid WHERE ${isUntrusted('o.oprowner')}))
       -- Any user-defined type but an enum can contain a domain, whose constraints run when a value is read.
       OR EXISTS (SELECT FROM ${references('consttype|resulttype')} JOIN pg_type t ON t.oid = m[1]::oid AND t.oid >= 16384
                   WHERE t.typnamespace = pg_my_temp_schema() OR t.typtype <> 'e' AND EXISTS (
                     SELECT FROM pg_constraint k, regexp_matches(k.conbin::text, ':(?:op)?funcid ([0-9]+)', 'g') call, pg_proc f
                      WHERE k.contypid > 0 AND f.oid = call[1]::oid AND (${isUntrusted('f.proowner')} OR ${mayRunAnything})));
   END`,
);

/** Returns a FROM item for the expressions of table `c`. `node` is null for the type of a column. */
const expressionsOf = (c: string): string => `LATERAL (
  SELECT kind, node, node::text AS tree FROM (
    SELECT 'check constraint', conbin FROM pg_constraint WHERE conrelid = ${c}.oid
    UNION ALL SELECT 'index', indexprs FROM pg_index WHERE indrelid = ${c}.oid
    UNION ALL SELECT 'index', indpred FROM pg_index WHERE indrelid = ${c}.oid
    UNION ALL SELECT CASE attgenerated WHEN '' THEN 'default' ELSE 'generated column' END, adbin
                FROM pg_attrdef JOIN pg_attribute ON attrelid = adrelid AND attnum = adnum WHERE adrelid = ${c}.oid) e (kind, node)
   WHERE node IS NOT NULL
  UNION ALL SELECT 'column type', NULL, ':consttype ' || atttypid FROM pg_attribute WHERE attrelid = ${c}.oid AND atttypid >= 16384)`;

const requireTrustedCode = routine(
  'require_trusted_code(relation regclass, old_parts jsonb, new_parts jsonb) RETURNS void',
  `DECLARE own record; other record; constraint_name name;
   BEGIN
     <<expressions>> FOR own IN
       SELECT kind, coalesce(pg_get_expr(node, c.oid), tree) AS text, relowner FROM pg_class c, ${expressionsOf('c')} e
        WHERE c.oid = relation AND reaches_user_code(tree, kind <> 'default')
     LOOP
       -- Deparsing locks a table, so the parent comes first.
       FOR other IN
         SELECT c.oid, node, tree FROM ddl_baseline JOIN pg_class c ON c.oid = object AND class = c.tableoid, ${expressionsOf('c')} e
          WHERE parts -> 'columns' = new_parts -> 'columns' AND c.oid <> relation AND relowner = own.relowner AND kind = own.kind
          ORDER BY relkind, c.oid
       LOOP
         -- A table that the same command has changed has not been checked yet.
         CONTINUE expressions WHEN coalesce(pg_get_expr(other.node, other.oid), other.tree) = own.text
                               AND read_parts('pg_class'::regclass, other.oid) IN (SELECT parts FROM ddl_baseline WHERE object = other.oid);
       END LOOP;
       ${reject('One % of % can run user-defined or mutable functions. That is allowed only if the partitioned table or another partition has the same definition and the same owner.', 'own.kind', 'relation')}
     END LOOP;
     IF EXISTS (SELECT FROM pg_class c LEFT JOIN pg_partitioned_table ON partrelid = c.oid
                 WHERE c.oid IN (SELECT relation UNION SELECT pg_partition_ancestors(coalesce(new_parts ->> 'parent', old_parts ->> 'parent')::oid))
                   AND reaches_user_code(concat(partexprs, relpartbound))) THEN
       ${reject('The partition key of % can run user-defined code.', 'relation')}
     END IF;
     SELECT conname INTO constraint_name FROM pg_constraint k
      WHERE conrelid = relation AND convalidated AND old_parts IS NOT NULL AND conparentid = 0
        AND old_parts -> ('constraint:' || oid) -> 1 IS DISTINCT FROM 'true'
        AND (reaches_user_code(conbin::text) OR contype = 'f' AND EXISTS (
              SELECT FROM pg_cast JOIN pg_proc f ON f.oid = castfunc WHERE castcontext = 'i' AND ${isUntrusted('f.proowner')}));
     IF FOUND THEN ${reject('Validating constraint % of % can run user-defined or mutable functions.', 'constraint_name', 'relation')} END IF;
   END`,
);

export const trustedCodeSql = `${reachesUserCode} ${requireTrustedCode}`;
