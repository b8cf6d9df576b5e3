import { mayRunAnything } from '../obstacles/expressions.js';
import { reject, routine } from './routines.js';

/*
 * Like the initial schema restore, the receiver runs replicated DDL as a superuser. Two rules keep that from
 * running a user's code:
 *
 * 1. Replicated DDL adds no way to reach such code. A definition that can reach it must be a copy of one that
 *    another table of the same owner has. By induction, ../obstacles/privileged-code.ts has checked the original.
 * 2. Applying the command evaluates no such definition for a row. Index builds are exempt, because PostgreSQL runs
 *    them as the table owner.
 *
 * Running the statements as the owner would not replace the first rule, because a superuser also reads the tables.
 */

const isUntrusted = (role: string): string => `NOT (SELECT rolsuper FROM pg_authid WHERE oid = ${role})`;

/**
 * Returns an SQL array of the user-defined objects in a node tree. Every large number counts as an OID unless its
 * field is known to be something else, so that no kind of node can hide a reference.
 */
const objectsIn = (tree: string): string => `ARRAY(
  SELECT m[1]::bigint FROM regexp_matches(regexp_replace(${tree}, ':[a-z_]*(location|typmod|list_start|list_end|constvalue) [0-9]+', '', 'g'),
                                          ' ([0-9]{5,10})', 'g') m WHERE m[1]::bigint BETWEEN 16384 AND 4294967295)::oid[]`;

/** Selects the types whose values can run a user's code although no expression names it. */
const typesWithCode = `
  SELECT type FROM (
      SELECT contypid, m[1]::oid FROM pg_constraint, regexp_matches(conbin::text, ':(?:op)?funcid ([0-9]+)', 'g') m WHERE contypid > 0
      UNION ALL SELECT castsource, castfunc FROM pg_cast WHERE castsource >= 16384) attached (type, function)
    JOIN pg_proc f ON f.oid = function WHERE ${isUntrusted('f.proowner')} OR ${mayRunAnything}`;

/**
 * Whether evaluating a node tree can run a user's code. A function also counts if it is not immutable or not
 * executable by every role, because it could reject a replicated row. Any type but a scalar is assumed to contain
 * all others. Without `is_evaluated`, the tree is only parsed.
 */
const reachesUserCode = routine(
  'reaches_user_code(tree text, is_evaluated boolean DEFAULT true) RETURNS boolean STABLE',
  `DECLARE objects oid[] := ${objectsIn('tree')};
   BEGIN
     RETURN is_evaluated AND (
         EXISTS (SELECT FROM pg_proc f
                  WHERE f.oid = ANY (objects || ARRAY(SELECT m[1]::oid FROM regexp_matches(tree, ':(?:op)?funcid ([0-9]+)', 'g') m))
                    AND (${isUntrusted('f.proowner')} OR f.provolatile <> 'i' OR f.pronamespace = pg_my_temp_schema()
                         OR NOT has_function_privilege('public', f.oid, 'EXECUTE')))
         OR tree ~ 'SQLVALUEFUNCTION'
         OR EXISTS (SELECT FROM pg_operator o WHERE o.oid = ANY (objects) AND ${isUntrusted('o.oprowner')}))
       OR EXISTS (SELECT FROM pg_type t WHERE t.oid = ANY (objects) AND (t.typnamespace = pg_my_temp_schema() OR EXISTS (
                    SELECT FROM (${typesWithCode}) coded WHERE type = t.oid OR t.typtype NOT IN ('b', 'e') OR t.typelem <> 0)));
   END`,
);

/** Returns a FROM item for the definitions of table `c`. For those without a `node`, `tree` lists their OIDs. */
const expressionsOf = (c: string): string => `LATERAL (
  SELECT kind, node, node::text AS tree FROM (
    SELECT 'check constraint', conbin FROM pg_constraint WHERE conrelid = ${c}.oid
    UNION ALL SELECT 'index', indexprs FROM pg_index WHERE indrelid = ${c}.oid
    UNION ALL SELECT 'index', indpred FROM pg_index WHERE indrelid = ${c}.oid
    UNION ALL SELECT CASE attgenerated WHEN '' THEN 'default' ELSE 'generated column' END, adbin
                FROM pg_attrdef JOIN pg_attribute ON attrelid = adrelid AND attnum = adnum WHERE adrelid = ${c}.oid) e (kind, node)
   WHERE node IS NOT NULL
  UNION ALL SELECT 'column type', NULL, ' ' || atttypid FROM pg_attribute WHERE attrelid = ${c}.oid AND atttypid >= 16384
  UNION ALL SELECT 'foreign key', NULL, concat(' ', atttypid, ' ', equality)
              FROM pg_constraint, unnest(conkey, conpfeqop) k (key, equality), pg_attribute
             WHERE conrelid = ${c}.oid AND contype = 'f' AND attrelid = conrelid AND attnum = key)`;

/** Deparsed text omits implicit casts, so two definitions are the same only if they also use the same objects. */
const fingerprint = (node: string, relation: string, tree: string): string =>
  `(coalesce(pg_get_expr(${node}, ${relation}), ${tree}) || ${objectsIn(tree)}::text)`;

const requireTrustedCode = routine(
  'require_trusted_code(relation regclass, old_parts jsonb, new_parts jsonb) RETURNS void',
  `DECLARE own record; other record; constraint_name name;
   BEGIN
     <<expressions>> FOR own IN
       SELECT kind, ${fingerprint('node', 'c.oid', 'tree')} AS text, relowner FROM pg_class c, ${expressionsOf('c')} e
        WHERE c.oid = relation AND reaches_user_code(tree, kind <> 'default')
     LOOP
       -- Deparsing locks a table, so the parent comes first.
       FOR other IN
         SELECT c.oid, node, tree FROM ddl_baseline JOIN pg_class c ON c.oid = object AND class = c.tableoid, ${expressionsOf('c')} e
          WHERE parts -> 'columns' = new_parts -> 'columns' AND c.oid <> relation AND relowner = own.relowner AND kind = own.kind
          ORDER BY relkind, c.oid
       LOOP
         -- A table that the same command has changed has not been checked yet.
         CONTINUE expressions WHEN ${fingerprint('other.node', 'other.oid', 'other.tree')} = own.text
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
        AND reaches_user_code(conbin::text);
     IF FOUND THEN ${reject('Validating constraint % of % can run user-defined or mutable functions.', 'constraint_name', 'relation')} END IF;
   END`,
);

export const trustedCodeSql = `${reachesUserCode} ${requireTrustedCode}`;
