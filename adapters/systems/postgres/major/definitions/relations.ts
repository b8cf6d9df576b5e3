import { isExtensionMember, isUserSchema, relationName } from '../bookkeeping.js';
import { isFenceTrigger } from '../cutover/fence-triggers.js';
import {
  aspects,
  comment,
  type DefinitionQuery,
  firingMode,
  schemaLabel,
  owner,
  parsed,
  privileges,
  sortedList,
  codeLabel,
  yesNo,
} from './definition.js';

/** An SQL expression for the type and name of relation `c` in schema `n`, such as `table public.orders`. */
const relationLabel = `${codeLabel('c.relkind', {
  r: 'table',
  p: 'table',
  v: 'view',
  m: 'materialized view',
  f: 'foreign table',
  S: 'sequence',
  c: 'type',
  i: 'index',
  I: 'index',
})} || ' ' || ${relationName}`;

/** A FROM clause for the user's relations (`c`) and their schemas (`n`). */
const userRelations = `pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
  AND c.relpersistence <> 't' AND ${isUserSchema('n.nspname')} AND NOT ${isExtensionMember('pg_class', 'c.oid')}`;

const schemas: DefinitionQuery = (majors) => `
  SELECT NULL AS parent, ${schemaLabel} AS object,
         ${aspects({ owner: owner('n.nspowner'), comment: comment('pg_namespace', 'n.oid') })}
         || ${privileges(majors, { acl: 'n.nspacl', kind: 'n', owner: 'n.nspowner' })} AS aspects
    FROM pg_namespace n WHERE ${isUserSchema('n.nspname')} AND NOT ${isExtensionMember('pg_namespace', 'n.oid')}`;

/** Builds the `parsed` column for expressions over the columns of relation `c`. */
const expressions = (texts: string): string => parsed('expression', relationName, texts);

/** Returns an SQL array of an index's key expressions (where `indkey` is 0), followed by its predicate. */
const indexExpressions = (oid: string): string => `ARRAY(
  SELECT CASE WHEN n <= i.indnatts THEN pg_get_indexdef(i.indexrelid, n, false) ELSE pg_get_expr(i.indpred, i.indrelid) END
    FROM pg_index i, generate_series(1, i.indnatts + 1) n
   WHERE i.indexrelid = ${oid} AND coalesce(i.indkey[n - 1], 0) = 0 ORDER BY n)`;

export const forcedRowSecurity = 'forced row security';

/** https://www.postgresql.org/docs/18/catalog-pg-class.html */
const relations: DefinitionQuery = (majors) => `
  SELECT ${schemaLabel} AS parent, ${relationLabel} AS object,
         ${aspects({
           owner: owner('c.relowner'),
           comment: comment('pg_class', 'c.oid'),
           options: sortedList('c.reloptions'),
           'toast options': `SELECT ${sortedList('t.reloptions')} FROM pg_class t WHERE t.oid = c.reltoastrelid`,
           // A partitioned table has no storage, and PostgreSQL 18 restores it as logged.
           persistence: codeLabel("CASE c.relkind WHEN 'p' THEN 'p' ELSE c.relpersistence END", {
             p: 'logged',
             u: 'unlogged',
           }),
           'replica identity': `${codeLabel('c.relreplident', { d: 'default', n: 'nothing', f: 'full' })} ||
             coalesce((SELECT ': ' || i.indexrelid::regclass FROM pg_index i
                        WHERE i.indrelid = c.oid AND i.indisreplident AND c.relreplident = 'i'), '')`,
           'row security': yesNo('c.relrowsecurity'),
           [forcedRowSecurity]: yesNo('c.relforcerowsecurity'),
           'partition key': "CASE c.relkind WHEN 'p' THEN pg_get_partkeydef(c.oid) END",
           partition: 'pg_get_expr(c.relpartbound, c.oid)',
           inherits: `SELECT string_agg(i.inhparent::regclass::text, ', ' ORDER BY i.inhseqno) FROM pg_inherits i
             WHERE i.inhrelid = c.oid`,
           tablespace: 'SELECT spcname FROM pg_tablespace WHERE oid = c.reltablespace',
           'access method': 'SELECT amname FROM pg_am WHERE oid = c.relam',
           'of type': 'CASE WHEN c.reloftype <> 0 THEN format_type(c.reloftype, NULL) END',
           definition: "CASE WHEN c.relkind IN ('v', 'm') THEN pg_get_viewdef(c.oid) END",
           'column order': `SELECT string_agg(quote_ident(a.attname), ', ' ORDER BY a.attnum) FROM pg_attribute a
             WHERE a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped AND c.relkind <> 'S'`,
           server: `SELECT quote_ident(s.srvname) || coalesce(': ' || ${sortedList('f.ftoptions')}, '')
             FROM pg_foreign_table f JOIN pg_foreign_server s ON s.oid = f.ftserver WHERE f.ftrelid = c.oid`,
         })}
         || CASE c.relkind
              WHEN 'S' THEN ${privileges(majors, { acl: 'c.relacl', kind: 's', owner: 'c.relowner' })}
              WHEN 'c' THEN '{}'
              ELSE ${privileges(majors, { acl: 'c.relacl', kind: 'r', owner: 'c.relowner' })} END AS aspects,
         CASE WHEN c.relkind IN ('v', 'm') THEN ${parsed('query', "''", 'ARRAY[pg_get_viewdef(c.oid)]')}
              WHEN c.relkind = 'p' THEN ${expressions('ARRAY(SELECT pg_get_expr(partexprs, partrelid) FROM pg_partitioned_table WHERE partrelid = c.oid)')} END AS parsed
    FROM ${userRelations} WHERE c.relkind IN ('r', 'p', 'v', 'm', 'f', 'S', 'c')`;

/**
 * Describes the parameters of sequences, but not their values.
 * https://www.postgresql.org/docs/18/catalog-pg-sequence.html
 */
const sequences: DefinitionQuery = () => `
  SELECT ${relationLabel} AS parent, ${relationLabel} || ', parameters' AS object,
         ${aspects({
           type: 'format_type(s.seqtypid, NULL)',
           start: 's.seqstart',
           increment: 's.seqincrement',
           minimum: 's.seqmin',
           maximum: 's.seqmax',
           cache: 's.seqcache',
           cycle: yesNo('s.seqcycle'),
           column: `SELECT format('%s.%I', d.refobjid::regclass, a.attname) FROM pg_depend d
              JOIN pg_attribute a ON a.attrelid = d.refobjid AND a.attnum = d.refobjsubid
             WHERE d.classid = 'pg_class'::regclass AND d.objid = c.oid AND d.deptype IN ('a', 'i')
               AND d.refclassid = 'pg_class'::regclass AND d.refobjsubid > 0`,
         })} AS aspects
    FROM ${userRelations} JOIN pg_sequence s ON s.seqrelid = c.oid`;

/** https://www.postgresql.org/docs/18/catalog-pg-attribute.html */
const columns: DefinitionQuery = (majors) => `
  SELECT ${relationLabel} AS parent, ${relationLabel} || ', column ' || quote_ident(a.attname) AS object,
         ${aspects({
           '': 'format_type(a.atttypid, a.atttypmod)',
           'not null': yesNo('a.attnotnull'),
           // pg_dump writes DEFAULT NULL for a child without its parent's default. That overrides only a domain's default.
           default: `CASE WHEN a.attgenerated = '' AND (t.typdefault IS NOT NULL OR pg_get_expr(d.adbin, d.adrelid) !~ '^NULL::')
             THEN pg_get_expr(d.adbin, d.adrelid) END`,
           generated: `CASE a.attgenerated WHEN '' THEN NULL WHEN 'v' THEN 'virtual ' ELSE 'stored ' END
             || pg_get_expr(d.adbin, d.adrelid)`,
           // Partitions inherit an identity only in PostgreSQL 17 and later.
           identity: `CASE WHEN c.relispartition THEN NULL WHEN a.attidentity = 'a' THEN 'always' WHEN a.attidentity = 'd' THEN 'by default' END`,
           collation: `CASE WHEN a.attcollation <> t.typcollation THEN a.attcollation::regcollation END`,
           storage: codeLabel('a.attstorage', { p: 'plain', e: 'external', m: 'main', x: 'extended' }),
           compression: majors.local >= 14 ? codeLabel('a.attcompression', { p: 'pglz', l: 'lz4' }) : "''",
           statistics: 'nullif(a.attstattarget, -1)',
           // Each server maintains `pg_attver` internally, so it may differ.
           options: sortedList(
             "ARRAY(SELECT x FROM unnest(a.attoptions) x WHERE NOT starts_with(x, 'pg_attver='))",
           ),
           'foreign options': sortedList('a.attfdwoptions'),
           comment: 'col_description(c.oid, a.attnum)',
         })}
         || CASE WHEN a.attacl IS NULL THEN '{}' ELSE
              ${privileges(majors, { acl: 'a.attacl', kind: undefined, owner: 'c.relowner' })} END AS aspects,
         ${expressions('ARRAY[pg_get_expr(d.adbin, d.adrelid)]')} AS parsed
    FROM ${userRelations} JOIN pg_attribute a ON a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped
    JOIN pg_type t ON t.oid = a.atttypid
    LEFT JOIN pg_attrdef d ON d.adrelid = c.oid AND d.adnum = a.attnum
   WHERE c.relkind IN ('r', 'p', 'v', 'm', 'f', 'c')`;

const indexAspects = (oid: string): Record<string, string> => ({
  options: `SELECT string_agg(o, ', ' ORDER BY o) FROM pg_class own, unnest(own.reloptions) o WHERE own.oid = ${oid}`,
  tablespace: `SELECT s.spcname FROM pg_class own JOIN pg_tablespace s ON s.oid = own.reltablespace WHERE own.oid = ${oid}`,
  valid: `SELECT ${yesNo('i.indisvalid')} FROM pg_index i WHERE i.indexrelid = ${oid}`,
});

/**
 * NOT NULL is compared with the column, although PostgreSQL 18 also stores it as a constraint. The foreign
 * keys that partitions derive from their parent are omitted.
 * https://www.postgresql.org/docs/18/catalog-pg-constraint.html
 */
const constraints: DefinitionQuery = () => `
  SELECT ${relationLabel} AS parent, ${relationLabel} || ', constraint ' || quote_ident(k.conname) AS object,
         ${aspects({
           '': 'pg_get_constraintdef(k.oid)',
           comment: comment('pg_constraint', 'k.oid'),
           ...indexAspects("CASE WHEN k.contype IN ('p', 'u', 'x') THEN k.conindid END"),
         })} AS aspects,
         ${expressions(`pg_get_expr(k.conbin, k.conrelid) || ${indexExpressions("CASE k.contype WHEN 'x' THEN k.conindid END")}`)} AS parsed
    FROM ${userRelations} JOIN pg_constraint k ON k.conrelid = c.oid
   WHERE k.contype IN ('c', 'f', 'p', 'u', 'x') AND NOT (k.contype = 'f' AND k.conparentid <> 0)
  UNION ALL
  SELECT 'domain ' || t.oid::regtype, 'domain ' || t.oid::regtype || ', constraint ' || quote_ident(k.conname),
         ${aspects({ '': 'pg_get_constraintdef(k.oid)', comment: comment('pg_constraint', 'k.oid') })},
         ${parsed('expression', "format('(SELECT NULL::%s AS value) v', format_type(t.typbasetype, t.typtypmod))", 'ARRAY[pg_get_expr(k.conbin, 0)]')}
    FROM pg_type t JOIN pg_namespace n ON n.oid = t.typnamespace JOIN pg_constraint k ON k.contypid = t.oid
   WHERE k.contype = 'c' AND ${isUserSchema('n.nspname')} AND NOT ${isExtensionMember('pg_type', 't.oid')}`;

/** An index that backs a constraint is compared with that constraint instead. */
const indexes: DefinitionQuery = () => `
  SELECT ${relationLabel} AS parent, ${relationLabel} || ', index ' || quote_ident(x.relname) AS object,
         ${aspects({
           '': 'pg_get_indexdef(x.oid)',
           comment: comment('pg_class', 'x.oid'),
           ...indexAspects('x.oid'),
         })} AS aspects, ${expressions(indexExpressions('x.oid'))} AS parsed
    FROM ${userRelations} JOIN pg_index g ON g.indrelid = c.oid JOIN pg_class x ON x.oid = g.indexrelid
   WHERE NOT EXISTS (SELECT FROM pg_constraint k WHERE k.conindid = x.oid AND k.contype IN ('p', 'u', 'x'))`;

/**
 * Omits the triggers that partitions inherit, and those with which rollgate blocks writes on the inactive
 * cluster.
 */
const triggers: DefinitionQuery = () => `
  SELECT ${relationLabel} AS parent, ${relationLabel} || ', trigger ' || quote_ident(t.tgname) AS object,
         ${aspects({
           '': 'pg_get_triggerdef(t.oid)',
           enabled: firingMode('t.tgenabled'),
           comment: comment('pg_trigger', 't.oid'),
         })} AS aspects,
         ${parsed('expression', `format('%1$s old, %1$s new', ${relationName})`, "ARRAY[substring(pg_get_triggerdef(t.oid) FROM ' WHEN [(](.*)[)] EXECUTE FUNCTION ')]")} AS parsed
    FROM ${userRelations} JOIN pg_trigger t ON t.tgrelid = c.oid AND NOT t.tgisinternal AND t.tgparentid = 0 AND NOT ${isFenceTrigger}`;

const rules: DefinitionQuery = () => `
  SELECT ${relationLabel} AS parent, ${relationLabel} || ', rule ' || quote_ident(r.rulename) AS object,
         ${aspects({
           '': 'pg_get_ruledef(r.oid)',
           enabled: firingMode('r.ev_enabled'),
           comment: comment('pg_rewrite', 'r.oid'),
         })} AS aspects,
         ${parsed('rule', relationName, "ARRAY[substr(pg_get_ruledef(r.oid), length('CREATE RULE ' || quote_ident(r.rulename)) + 1)]")} AS parsed
    FROM ${userRelations} JOIN pg_rewrite r ON r.ev_class = c.oid AND r.rulename <> '_RETURN'`;

const policies: DefinitionQuery = () => `
  SELECT ${relationLabel} AS parent, ${relationLabel} || ', policy ' || quote_ident(p.polname) AS object,
         ${aspects({
           command: codeLabel('p.polcmd', { r: 'SELECT', a: 'INSERT', w: 'UPDATE', d: 'DELETE', '*': 'ALL' }),
           permissive: yesNo('p.polpermissive'),
           roles: `SELECT string_agg(name, ', ' ORDER BY name) FROM (
             SELECT CASE r WHEN 0 THEN 'PUBLIC' ELSE pg_get_userbyid(r) END AS name FROM unnest(p.polroles) r) o`,
           using: 'pg_get_expr(p.polqual, p.polrelid)',
           check: 'pg_get_expr(p.polwithcheck, p.polrelid)',
           comment: comment('pg_policy', 'p.oid'),
         })} AS aspects,
         ${expressions('ARRAY[pg_get_expr(p.polqual, p.polrelid), pg_get_expr(p.polwithcheck, p.polrelid)]')} AS parsed
    FROM ${userRelations} JOIN pg_policy p ON p.polrelid = c.oid`;

const statistics: DefinitionQuery = () => `
  SELECT ${schemaLabel} AS parent, 'statistics ' || format('%I.%I', n.nspname, s.stxname) AS object,
         ${aspects({
           '': 'pg_get_statisticsobjdef(s.oid)',
           owner: owner('s.stxowner'),
           target: 'nullif(s.stxstattarget, -1)',
           comment: comment('pg_statistic_ext', 's.oid'),
         })} AS aspects,
         ${parsed('expression', 's.stxrelid::regclass', "ARRAY[substring(pg_get_statisticsobjdef(s.oid) FROM ' ON (.*) FROM ')]")} AS parsed
    FROM pg_statistic_ext s JOIN pg_namespace n ON n.oid = s.stxnamespace
   WHERE ${isUserSchema('n.nspname')} AND NOT ${isExtensionMember('pg_statistic_ext', 's.oid')}`;

export const relationQueries: readonly DefinitionQuery[] = [
  schemas,
  relations,
  sequences,
  columns,
  constraints,
  indexes,
  triggers,
  rules,
  policies,
  statistics,
];
