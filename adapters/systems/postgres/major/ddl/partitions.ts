import { codeLabel } from '../definitions/definition.js';
import { formatEscaped, reject, routine } from './routines.js';

/*
 * Translates the difference between two descriptions of a partition (see baseline.ts) into journal entries.
 * Every changed part needs a statement, or the command is rejected. Like `pg_dump`, the journal creates a
 * partition as a standalone table and then attaches it, so that its indexes get the same names.
 */

const createTable = `(
  SELECT format('CREATE TABLE %s (%s) %s', relation,
           (SELECT string_agg(concat_ws(' ', quote_ident(attname), format_type(atttypid, atttypmod),
                                'COLLATE ' || nullif(attcollation, typcollation)::regcollation,
                                'GENERATED ALWAYS AS (' || pg_get_expr(adbin, adrelid) || ') STORED'), ', ' ORDER BY attnum)
              FROM pg_attribute JOIN pg_type t ON t.oid = atttypid
              LEFT JOIN pg_attrdef ON attgenerated <> '' AND adrelid = attrelid AND adnum = attnum
             WHERE attrelid = relation AND attnum > 0 AND NOT attisdropped),
           coalesce('PARTITION BY ' || pg_get_partkeydef(relation), (SELECT format('USING %I', amname) FROM pg_am WHERE oid = own.relam))))`;

const alter = (action: string, ...values: string[]): string =>
  `format('ALTER TABLE %s ${action}', ${['relation', ...values].join(', ')})`;

const alterColumn = (action: string, value: string): string => alter(`ALTER %I ${action}`, 'name', value);

const tablespace = `(SELECT spcname FROM pg_tablespace
  WHERE oid = coalesce(value::oid, (SELECT dattablespace FROM pg_database WHERE datname = current_database())))`;

const index = "format('%s.%I', own.relnamespace::regnamespace, name)";

/** A part of an index that has been dropped or renamed needs no statement. */
const ifIndexExists = (statement: string): string =>
  `CASE WHEN to_regclass(${index}) IS NULL THEN '' ELSE ${statement} END`;

/** Selects the name of the identical index that only `these` parts have, which makes the change a rename. */
const renamedIndex = (these: string, those: string): string =>
  `(SELECT substr(r.key, 7) FROM jsonb_each(${these}) r WHERE r.value = coalesce(before, after) AND NOT ${those} ? r.key LIMIT 1)`;

/**
 * The statement for each kind of part, in the order of execution. `before` and `after` are the JSON values of
 * the part, and `value` is the text of `after`. An empty statement does nothing, and NULL rejects the command.
 */
const statements = {
  tablespace: alter('SET TABLESPACE %I', tablespace),
  option: `CASE WHEN after IS NULL THEN ${alter('RESET (%s)', 'name')} ELSE ${alter('SET (%s = %L)', 'name', 'value')} END`,
  'row security': alter('%s ROW LEVEL SECURITY', "CASE WHEN after IS NULL THEN 'DISABLE' ELSE 'ENABLE' END"),
  'not null': alterColumn('%s NOT NULL', "CASE WHEN after IS NULL THEN 'DROP' ELSE 'SET' END"),
  default: alterColumn('%s', "coalesce('SET DEFAULT ' || value, 'DROP DEFAULT')"),
  storage: alterColumn(
    'SET STORAGE %s',
    `(SELECT ${codeLabel('attstorage', { p: 'PLAIN', e: 'EXTERNAL', m: 'MAIN', x: 'EXTENDED' })}
        FROM pg_attribute WHERE attrelid = relation AND attname = name)`,
  ),
  compression: alterColumn(
    'SET COMPRESSION %s',
    "CASE value WHEN 'p' THEN 'pglz' WHEN 'l' THEN 'lz4' ELSE 'DEFAULT' END",
  ),
  statistics: alterColumn('SET STATISTICS %s', "coalesce(value, '-1')"),
  // ATTACH and DETACH convert between a partition's own foreign keys and inherited ones.
  constraint: `CASE
    WHEN old_parts <> '{}' AND has_moved AND EXISTS (SELECT FROM pg_constraint WHERE oid = name::oid AND contype = 'f') THEN ''
    WHEN after IS NULL THEN ${alter('DROP CONSTRAINT IF EXISTS %I CASCADE', 'before ->> 0')}
    WHEN before IS NULL THEN ${alter('ADD CONSTRAINT %I %s', 'after ->> 0', 'pg_get_constraintdef(name::oid)')}
    WHEN before - 0 = after - 0 THEN ${alter('RENAME CONSTRAINT %I TO %I', 'before ->> 0', 'after ->> 0')}
    WHEN before - 1 = after - 1 THEN ${alter('VALIDATE CONSTRAINT %I', 'after ->> 0')} END`,
  // Without ONLY, the index of a partitioned table adopts those of its partitions, which precede it in the journal.
  index: `CASE
    WHEN after IS NULL THEN coalesce('ALTER INDEX ' || ${index} || ' RENAME TO ' || quote_ident(${renamedIndex('new_parts', 'old_parts')}),
                                     format('DROP INDEX IF EXISTS %s CASCADE', ${index}))
    WHEN before IS NOT NULL THEN NULL
    WHEN ${renamedIndex('old_parts', 'new_parts')} IS NOT NULL THEN ''
    ELSE regexp_replace(pg_get_indexdef(to_regclass(${index})), '^(CREATE (?:UNIQUE )?INDEX (?:"[^"]*")+ ON) ONLY', E'\\\\1') END`,
  // The options of a partitioned index are part of its CREATE INDEX, and cannot be altered.
  'index options':
    ifIndexExists(`CASE own.relkind WHEN 'p' THEN '' ELSE format('ALTER INDEX %s %s', ${index}, concat_ws(', ',
    (SELECT 'RESET (' || string_agg(quote_ident(split_part(o, '=', 1)), ', ') || ')' FROM jsonb_array_elements_text(before) o),
    (SELECT 'SET (' || string_agg(format('%I = %L', option_name, option_value), ', ') || ')'
       FROM pg_class, pg_options_to_table(reloptions) WHERE oid = to_regclass(${index})))) END`),
  'index tablespace': ifIndexExists(`format('ALTER INDEX %s SET TABLESPACE %I', ${index}, ${tablespace})`),
  parent: `CASE WHEN after IS NULL THEN format('ALTER TABLE %s DETACH PARTITION %s', (before #>> '{}')::oid::regclass, relation)
    ELSE format('ALTER TABLE %s ATTACH PARTITION %s %s', value::oid::regclass, relation, pg_get_expr(own.relpartbound, relation)) END`,
  'replica identity': alter('REPLICA IDENTITY %s', "coalesce(value, 'DEFAULT')"),
  comment: "format('COMMENT ON TABLE %s IS %L', relation, value)",
  'column comment': "format('COMMENT ON COLUMN %s.%I IS %L', relation, name, value)",
  'index comment': ifIndexExists(`format('COMMENT ON INDEX %s IS %L', ${index}, value)`),
  'constraint comment': `concat((SELECT format('COMMENT ON CONSTRAINT %I ON %s IS %L', name, relation, value)
    FROM pg_constraint WHERE conrelid = relation AND conname = name AND (after IS NOT NULL OR NOT has_moved)))`,
};

/** Selects the changed parts. Removals come first, in reverse order. */
const changedParts = `
  SELECT split_part(key, ':', 1), substring(key FROM ':(.*)'), o.value, n.value, n.value #>> '{}'
    FROM jsonb_each(old_parts) o FULL JOIN jsonb_each(new_parts) n USING (key)
   WHERE o.value IS DISTINCT FROM n.value AND key NOT IN ('name', 'owner') AND (old_parts <> '{}' OR key NOT IN ('columns', 'structure'))
   ORDER BY array_position('{${Object.keys(statements).join()}}', split_part(key, ':', 1)) * CASE WHEN n.value IS NULL THEN -1 ELSE 1 END, key`;

/** Returns an SQL expression for the quoted name in a description. */
export const nameIn = (parts: string): string =>
  `((${parts} #>> '{name,0}')::oid::regnamespace || '.' || quote_ident(${parts} #>> '{name,1}'))`;

export const partitionsSql = routine(
  'journal_partition(relation regclass, old_parts jsonb, new_parts jsonb) RETURNS void',
  `DECLARE
     own pg_class := (SELECT c FROM pg_class c WHERE oid = relation);
     has_moved boolean := old_parts -> 'parent' IS DISTINCT FROM new_parts -> 'parent';
     kind text; name text; before jsonb; after jsonb; value text; statement text;
   BEGIN
     IF old_parts IS NULL THEN
       IF EXISTS (SELECT FROM pg_attribute WHERE attrelid = relation AND attgenerated = 'v') THEN
         ${reject('Virtual generated columns are not replicated.')}
       END IF;
       IF EXISTS (SELECT FROM pg_partitioned_table JOIN pg_opclass o ON o.oid = ANY (partclass)
                   WHERE partrelid = relation AND partstrat = 'h' AND opcintype = 'anyenum'::regtype) THEN
         ${reject('The hash of an enum value differs between the clusters.')}
       END IF;
       old_parts := '{}';
       PERFORM write_journal(${createTable}, true);
       PERFORM write_journal(format('SELECT reset_privileges(%1$L), adopt_table(%1$L)', relation), true);
       PERFORM adopt_table(relation);
     ELSIF old_parts -> 'name' <> new_parts -> 'name' THEN
       -- The fenced cluster has recorded the name in order to restore the setting.
       IF own.relforcerowsecurity THEN ${reject('A table with FORCE ROW LEVEL SECURITY cannot be renamed.')} END IF;
       PERFORM write_journal(format('ALTER TABLE %s %s', ${nameIn('old_parts')},
         CASE old_parts #>> '{name,1}' WHEN own.relname THEN 'SET SCHEMA ' || own.relnamespace::regnamespace
              ELSE 'RENAME TO ' || quote_ident(own.relname) END), true);
     END IF;
     IF old_parts -> 'owner' IS DISTINCT FROM new_parts -> 'owner' THEN
       PERFORM write_journal('ALTER TABLE ' || ${formatEscaped('relation')} || ' OWNER TO %I', true, ARRAY[own.relowner]);
     END IF;
     FOR kind, name, before, after, value IN ${changedParts} LOOP
       statement := NULL;
       -- The receiver would recurse to the partitions, whose changes are journaled separately.
       IF NOT has_moved AND kind IN ('not null', 'default', 'storage', 'statistics', 'constraint', 'index')
          AND EXISTS (SELECT FROM pg_inherits WHERE inhparent = relation) THEN NULL;
       ${Object.entries(statements)
         .map(([kind, sql]) => `ELSIF kind = '${kind}' THEN statement := ${sql};`)
         .join('\n')}
       END IF;
       IF statement IS NULL THEN ${reject('This change to % (%) is not replicated.', 'relation', 'kind')} END IF;
       IF statement <> '' THEN PERFORM write_journal(statement); END IF;
     END LOOP;
   END`,
);
