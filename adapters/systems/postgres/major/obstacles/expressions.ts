import { isUserSchema, userTables } from '../bookkeeping.js';

/** A FROM clause for the columns (`a`) of the user's tables (`c`). */
export const userColumns = `${userTables} JOIN pg_attribute a ON a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped`;

/**
 * The CTE `parts`, which pairs each column type (`root`) with itself and every type nested in it (`oid`).
 * `rngmultitypid` is read through JSON because PostgreSQL 13 has no multiranges.
 */
export const typeParts = `WITH RECURSIVE parts(root, oid) AS (
   SELECT DISTINCT a.atttypid, a.atttypid FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
     JOIN pg_attribute a ON a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped
    WHERE c.relkind IN ('r', 'p', 'm') AND ${isUserSchema('n.nspname')}
   UNION
   SELECT p.root, d.oid FROM parts p JOIN pg_type t ON t.oid = p.oid CROSS JOIN LATERAL (
     SELECT t.typbasetype AS oid WHERE t.typtype = 'd'
     UNION ALL
     SELECT t.typelem WHERE t.typcategory = 'A'
     UNION ALL
     SELECT r.rngsubtype FROM pg_range r WHERE t.typtype IN ('r', 'm') AND t.oid IN (r.rngtypid, (to_jsonb(r) ->> 'rngmultitypid')::oid)
     UNION ALL
     SELECT a.atttypid FROM pg_attribute a
      WHERE t.typtype = 'c' AND a.attrelid = t.typrelid AND a.attnum > 0 AND NOT a.attisdropped) d)`;

/**
 * Defines two CTEs. `runs` lists each stored expression (`tree`) of a `relation` with its `pg_depend`
 * address: table checks, domain checks, generated columns, indexes, extended statistics and partition keys,
 * in that order. `called` lists each `function` that these call directly.
 * https://www.postgresql.org/docs/18/catalog-pg-depend.html
 */
export const called = `${typeParts},
   runs(relation, classid, objid, objsubid, tree) AS (
     SELECT k.conrelid, 'pg_constraint'::regclass, k.oid, 0, k.conbin::text FROM pg_constraint k WHERE k.contype = 'c'
     UNION ALL
     SELECT a.attrelid, 'pg_constraint'::regclass, k.oid, 0, k.conbin::text
       FROM pg_attribute a JOIN parts p ON p.root = a.atttypid JOIN pg_constraint k ON k.contypid = p.oid WHERE a.attnum > 0
     UNION ALL
     -- Before 15 it is the column that depends on what its expression calls.
     SELECT d.adrelid, o.*, d.adbin::text
       FROM pg_attrdef d JOIN pg_attribute a ON a.attrelid = d.adrelid AND a.attnum = d.adnum,
            LATERAL (VALUES ('pg_attrdef'::regclass, d.oid, 0), ('pg_class'::regclass, d.adrelid, d.adnum)) o
      WHERE a.attgenerated <> ''
     UNION ALL
     SELECT i.indrelid, 'pg_class'::regclass, i.indexrelid, 0, concat(i.indexprs, i.indpred) FROM pg_index i
     UNION ALL
     SELECT s.stxrelid, 'pg_statistic_ext'::regclass, s.oid, 0, to_jsonb(s) ->> 'stxexprs' FROM pg_statistic_ext s
     UNION ALL
     SELECT c.oid, 'pg_class'::regclass, a.relid, 0, p.partexprs::text
       FROM pg_class c CROSS JOIN pg_partition_ancestors(c.oid) a JOIN pg_partitioned_table p ON p.partrelid = a.relid
      WHERE c.relkind = 'p' OR c.relispartition),
   called(relation, function) AS (
     SELECT r.relation, f.oid
       FROM runs r
       JOIN pg_depend d ON d.classid = r.classid AND d.objid = r.objid AND d.objsubid = r.objsubid
        AND d.refclassid IN ('pg_proc'::regclass, 'pg_operator'::regclass)
      -- OFFSET 0 forces one index lookup per dependency. Otherwise the planner can compare each with every function.
      CROSS JOIN LATERAL (
        SELECT f.oid FROM pg_proc f
         WHERE f.oid = CASE WHEN d.refclassid = 'pg_proc'::regclass THEN d.refobjid
                            ELSE (SELECT oprcode FROM pg_operator WHERE oid = d.refobjid) END OFFSET 0) f
      GROUP BY 1, 2)`;

/**
 * An SQL condition that matches functions (`f`) that may have side effects or run a caller's query or view,
 * as the XML export functions and some extension functions do.
 * https://www.postgresql.org/docs/18/functions-xml.html#FUNCTIONS-XML-MAPPING
 */
export const mayRunAnything = `(f.provolatile = 'v' OR (f.provolatile = 's'
  AND (f.pronamespace <> 'pg_catalog'::regnamespace OR f.proname ~ '_to_xml')))`;

/** A FROM clause that joins the user's tables and materialized views (`c`) with {@link called}. */
export const callers = `called JOIN pg_class c ON c.oid = called.relation AND c.relkind IN ('r', 'p', 'm') AND c.relpersistence <> 't'
  JOIN pg_namespace n ON n.oid = c.relnamespace AND ${isUserSchema('n.nspname')}`;
