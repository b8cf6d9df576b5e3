import { isExtensionMember, isUserSchema } from '../bookkeeping.js';
import { isFenceTrigger } from '../cutover/fence-triggers.js';
import { currentIdentity } from '../identity/choice.js';
import { baselineTable, entrySettings, restrictToSuperusers, routine } from './routines.js';

/*
 * The baseline describes each object as of the last command that the DDL guard accepted. A description is a
 * JSON object of parts, whose keys are `kind` or `kind:name`. A command has changed nothing if the parts of
 * the objects that it reports still equal the baseline. Privileges are tracked by privileges.ts.
 *
 * Parts omit whatever changes without DDL, such as statistics, file numbers and the OID of an index. The
 * tables use no `reg*` or `aclitem` columns, which `pg_upgrade` rejects.
 */

const digest = (...values: string[]): string =>
  `left(encode(sha256(convert_to(ROW(${values.join(', ')})::text, getdatabaseencoding())), 'hex'), 24)`;

const commentOf = (row: string, subId = '0'): string =>
  `(SELECT description FROM pg_description WHERE objoid = ${row}.oid AND classoid = ${row}.tableoid AND objsubid = ${subId})`;

const withoutLocations = (tree: string): string =>
  `regexp_replace(${tree}::text, ':location -?[0-9]+', '', 'g')`;

const columns = 'pg_attribute a WHERE a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped';

/** Only the tables that could be replicated partitions have a column signature. */
const signature = `CASE WHEN c.relkind IN ('r', 'p') AND c.relpersistence = 'p' AND c.reloftype = 0
    AND NOT ${isExtensionMember('pg_class', 'c.oid')}
    AND (c.relispartition OR NOT EXISTS (SELECT FROM pg_inherits WHERE inhrelid = c.oid))
  THEN ${digest(`ARRAY(SELECT (attname, atttypid, atttypmod, attcollation)::text FROM ${columns} ORDER BY attname)`)} END`;

/** Everything about a relation whose changes are never replicated. */
const structure = digest(
  'c.relkind, c.relpersistence, c.relam, c.reloftype, c.relforcerowsecurity',
  'ARRAY(SELECT inhparent FROM pg_inherits WHERE inhrelid = c.oid AND NOT c.relispartition ORDER BY inhseqno)',
  `ARRAY(SELECT (attnum, attname, atttypid, atttypmod, attcollation, attgenerated, attfdwoptions,
                 ARRAY(SELECT o FROM unnest(attoptions) o WHERE NOT starts_with(o, 'pg_attver=') ORDER BY 1),
                 (SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef WHERE attgenerated <> '' AND adrelid = c.oid AND adnum = attnum),
                 (SELECT attidentity FROM pg_depend WHERE attidentity <> '' AND refclassid = c.tableoid AND refobjid = c.oid
                     AND refobjsubid = attnum AND deptype = 'i' LIMIT 1))::text
           FROM ${columns} ORDER BY attnum)`,
  `(SELECT (s, ARRAY(SELECT (refobjid, refobjsubid)::text FROM pg_depend WHERE classid = c.tableoid AND objid = c.oid AND deptype = 'a'))::text
      FROM pg_sequence s WHERE seqrelid = c.oid)`,
  '(SELECT f::text FROM pg_foreign_table f WHERE ftrelid = c.oid)',
  `(SELECT ${commentOf('y')} FROM pg_type y WHERE y.oid = c.reltype)`,
);

/** PostgreSQL 13 lacks the column, and finds the outer one. `to_jsonb(a)` could run a user's cast on `attmissingval`. */
const compression = `(SELECT (SELECT nullif(attcompression::text, '') FROM (SELECT a.*) own) FROM (SELECT '' AS attcompression) fallback)`;

/** Selects the parts of relation `c`. Foreign keys and triggers that a partition inherits come and go with ATTACH and DETACH. */
const relationParts = `
  VALUES ('name', jsonb_build_array(c.relnamespace, c.relname)), ('owner', to_jsonb(c.relowner)),
         ('columns', to_jsonb(${signature})), ('structure', to_jsonb(${structure})),
         ('tablespace', to_jsonb(nullif(c.reltablespace, 0))), ('row security', to_jsonb(nullif(c.relrowsecurity, false))),
         ('replica identity', to_jsonb(nullif(${currentIdentity}, 'DEFAULT'))), ('comment', to_jsonb(${commentOf('c')})),
         ('parent', (SELECT to_jsonb(inhparent) FROM pg_inherits WHERE inhrelid = c.oid AND c.relispartition))
  UNION ALL
  SELECT 'option:' || CASE WHEN x.oid <> c.oid THEN 'toast.' ELSE '' END || option_name, to_jsonb(option_value)
    FROM pg_class x, pg_options_to_table(x.reloptions) WHERE x.oid IN (c.oid, c.reltoastrelid)
  UNION ALL
  SELECT kind || ':' || a.attname, to_jsonb(value) FROM (SELECT * FROM ${columns}) a, LATERAL (
    VALUES ('not null', nullif(a.attnotnull, false)::text), ('column comment', ${commentOf('c', 'a.attnum')}),
           ('default', (SELECT pg_get_expr(adbin, 0) FROM pg_attrdef WHERE a.attgenerated = '' AND adrelid = c.oid AND adnum = a.attnum)),
           ('storage', nullif(a.attstorage, (SELECT typstorage FROM pg_type WHERE oid = a.atttypid))::text),
           ('compression', ${compression}),
           ('statistics', nullif(a.attstattarget, -1)::text)) v (kind, value)
  UNION ALL
  SELECT v.* FROM pg_constraint k, LATERAL (
    VALUES ('constraint:' || k.oid, jsonb_build_array(k.conname, k.convalidated, ${digest("k.condeferrable, k.condeferred, to_jsonb(k) -> 'conenforced'")})),
           ('constraint comment:' || k.conname, to_jsonb(${commentOf('k')}))) v
   WHERE k.conrelid = c.oid AND k.contype <> 'n' AND NOT (k.contype = 'f' AND k.conparentid <> 0)
  UNION ALL
  SELECT v.* FROM pg_index i JOIN pg_class x ON x.oid = i.indexrelid, LATERAL (
    VALUES ('index:' || x.relname, CASE WHEN NOT EXISTS (
              SELECT FROM pg_constraint WHERE conrelid = c.oid AND conindid = x.oid AND contype IN ('p', 'u', 'x'))
              THEN to_jsonb(${digest('i.indisunique, i.indkey, i.indclass, i.indoption', withoutLocations('i.indexprs'), withoutLocations('i.indpred'))}) END),
           ('index options:' || x.relname, to_jsonb(x.reloptions)), ('index tablespace:' || x.relname, to_jsonb(nullif(x.reltablespace, 0))),
           ('index comment:' || x.relname, to_jsonb(${commentOf('x')}))) v
   WHERE i.indrelid = c.oid AND (i.indisvalid OR x.relkind = 'I')
  UNION ALL
  SELECT 'trigger:' || t.tgname, to_jsonb(${digest('pg_get_triggerdef(t.oid), t.tgenabled', commentOf('t'))})
    FROM pg_trigger t WHERE t.tgrelid = c.oid AND NOT ${isFenceTrigger}
     AND (NOT t.tgisinternal AND t.tgparentid = 0
          OR t.tgenabled <> coalesce((SELECT tgenabled FROM pg_trigger WHERE oid = t.tgparentid), 'O'))
  UNION ALL
  SELECT 'rule:' || r.rulename, to_jsonb(${digest('pg_get_ruledef(r.oid), r.ev_enabled', commentOf('r'))})
    FROM pg_rewrite r WHERE r.ev_class = c.oid
  UNION ALL
  SELECT 'policy:' || p.polname, to_jsonb(${digest('p.oid', commentOf('p'))}) FROM pg_policy p WHERE p.polrelid = c.oid`;

/** The single part of the other objects (`o`), by catalog. A command that reports any other object is rejected. */
const definitions = {
  pg_namespace: 'o.nspname, o.nspowner',
  pg_extension: `o, (SELECT count(*) FROM pg_depend WHERE refclassid = o.tableoid AND refobjid = o.oid AND deptype = 'e' AND classid <> 'pg_subscription'::regclass)`,
  pg_proc: `o.proowner, CASE WHEN o.prokind <> 'a' THEN pg_get_functiondef(o.oid)
    ELSE (SELECT (to_jsonb(o) - 'proacl', a)::text FROM pg_aggregate a WHERE aggfnoid = o.oid) END`,
  pg_type: `to_jsonb(o) - '{typacl,typdefault,typdefaultbin}'::text[], pg_get_expr(o.typdefaultbin, 0),
    ARRAY(SELECT enumlabel FROM pg_enum WHERE enumtypid = o.oid ORDER BY enumsortorder),
    ARRAY(SELECT (k, ${commentOf('k')})::text FROM pg_constraint k WHERE contypid = o.oid ORDER BY oid)`,
};

const readParts = routine(
  'read_parts(class_id oid, object_id oid) RETURNS jsonb STABLE',
  `BEGIN
     IF class_id = 'pg_class'::regclass THEN
       RETURN (SELECT jsonb_object_agg(key, value) FROM pg_class c, LATERAL (${relationParts}) part (key, value)
                WHERE c.oid = object_id AND value IS NOT NULL);
     ${Object.entries(definitions)
       .map(
         ([catalog, values]) => `ELSIF class_id = '${catalog}'::regclass THEN
           RETURN (SELECT jsonb_build_object('definition', ${digest(values, commentOf('o'))}) FROM ${catalog} o WHERE o.oid = object_id);`,
       )
       .join('\n')}
     END IF;
     RETURN NULL;
   END`,
);

const remember = routine(
  'remember(class_id oid, object_id oid) RETURNS void',
  `BEGIN
     INSERT INTO ${baselineTable} SELECT class_id, object_id, fresh FROM read_parts(class_id, object_id) fresh
      WHERE fresh IS NOT NULL AND NOT EXISTS (SELECT FROM ${baselineTable} WHERE (class, object, parts) = (class_id, object_id, fresh))
         ON CONFLICT (class, object) DO UPDATE SET parts = excluded.parts;
   END`,
);

const inUserSchema = (column: string): string =>
  `${column} IN (SELECT oid FROM pg_namespace WHERE ${isUserSchema('nspname')})`;

/**
 * Catches up with the changes that no event trigger saw. A row that a concurrent command has changed is left
 * alone. The sort reads all objects before any row is locked.
 */
const refresh = routine(
  `refresh_baseline() RETURNS void ${entrySettings}`,
  `DECLARE stale record;
   BEGIN
     FOR stale IN
       SELECT class, object, parts, fresh FROM (
           SELECT tableoid, oid FROM pg_class WHERE relkind NOT IN ('i', 'I') AND ${inUserSchema('relnamespace')}
           UNION ALL SELECT tableoid, oid FROM pg_proc p WHERE ${inUserSchema('pronamespace')} AND NOT ${isExtensionMember('pg_proc', 'p.oid')}
           UNION ALL SELECT tableoid, oid FROM pg_type WHERE typtype IN ('d', 'e', 'r') AND ${inUserSchema('typnamespace')}
           UNION ALL SELECT tableoid, oid FROM pg_namespace WHERE ${isUserSchema('nspname')}
           UNION ALL SELECT tableoid, oid FROM pg_extension) o (class, object)
         LEFT JOIN ${baselineTable} USING (class, object), read_parts(class, object) fresh
        WHERE fresh IS DISTINCT FROM parts ORDER BY fresh
     LOOP
       INSERT INTO ${baselineTable} AS b VALUES (stale.class, stale.object, stale.fresh)
           ON CONFLICT (class, object) DO UPDATE SET parts = excluded.parts WHERE b.parts = stale.parts;
     END LOOP;
   END`,
);

/**
 * Returns an SQL condition that matches the tables whose DDL is replicated: those with exactly the columns of
 * a partitioned table. They include its partitions, before ATTACH and after DETACH.
 */
export const isPartitionLike = (oid: string, parts: string): string => `EXISTS (
  SELECT FROM pg_partitioned_table JOIN ${baselineTable} root ON root.class = 'pg_class'::regclass AND root.object = partrelid
   WHERE partrelid <> ${oid} AND NOT root.parts ? 'parent' AND root.parts -> 'columns' = ${parts} -> 'columns')`;

const isRecent = (catalog: string, column: string): string =>
  `EXISTS (SELECT FROM ${catalog} WHERE ${column} = tree.oid AND age(xmin) <= 0)`;

/**
 * Returns the objects that a command on an object can have changed, children first. An index, constraint,
 * trigger, rule or policy stands for its table. PostgreSQL reports neither the descendants that a command
 * recursed to, nor the partition that it attached or detached.
 */
const affectedObjects = routine(
  'affected_objects(class_id oid, object_id oid) RETURNS TABLE (affected_class oid, affected_id oid)',
  `DECLARE relation oid := CASE class_id
     WHEN 'pg_class'::regclass THEN coalesce((SELECT indrelid FROM pg_index WHERE indexrelid = object_id), object_id)
     WHEN 'pg_type'::regclass THEN (SELECT typrelid FROM pg_type WHERE oid = object_id)
     WHEN 'pg_constraint'::regclass THEN (SELECT conrelid FROM pg_constraint WHERE oid = object_id)
     WHEN 'pg_trigger'::regclass THEN (SELECT tgrelid FROM pg_trigger WHERE oid = object_id)
     WHEN 'pg_rewrite'::regclass THEN (SELECT ev_class FROM pg_rewrite WHERE oid = object_id)
     WHEN 'pg_policy'::regclass THEN (SELECT polrelid FROM pg_policy WHERE oid = object_id) END;
   BEGIN
     IF coalesce(relation, 0) = 0 THEN RETURN QUERY SELECT class_id, object_id; RETURN; END IF;
     RETURN QUERY
       WITH RECURSIVE tree (oid, depth) AS (
         SELECT relation, 0 UNION ALL SELECT inhrelid, depth + 1 FROM tree JOIN pg_inherits ON inhparent = tree.oid)
       SELECT 'pg_class'::regclass::oid, tree.oid FROM (
           TABLE tree UNION SELECT object, 1 FROM ${baselineTable} WHERE parts -> 'parent' = to_jsonb(relation)) tree
        WHERE (SELECT relpersistence <> 't' FROM pg_class WHERE oid = tree.oid)
          AND (depth = 0 OR ${isRecent('pg_class', 'oid')} OR ${isRecent('pg_attribute', 'attrelid')}
               OR ${isRecent('pg_index', 'indrelid')} OR ${isRecent('pg_constraint', 'conrelid')} OR ${isRecent('pg_trigger', 'tgrelid')})
        ORDER BY depth DESC;
   END`,
);

export const baselineSql = `
  CREATE TABLE ${baselineTable} (class oid, object oid, parts jsonb NOT NULL, PRIMARY KEY (class, object));
  CREATE INDEX ON ${baselineTable} ((parts -> 'parent'));
  ${restrictToSuperusers(baselineTable)} ${readParts} ${remember} ${refresh} ${affectedObjects}`;
