import { listed, type Obstacle } from '../../../../core/index.js';
import type { Dependents } from '../../../../core/ports/data-system.js';
import { taggedValues } from '../../../shell/output.js';
import type { VersionChange } from '../compatibility/detect.js';
import { majorOfRelease } from '../compatibility/releases.js';
import { called } from '../major/obstacles/expressions.js';
import { setSearchPath } from '../major/obstacles/search-path.js';

/*
 * Runs the users' code on a throwaway instance, as a role without privileges. It inserts sample rows, which evaluates
 * constraints, generated columns and index expressions, and it refreshes materialized views. A table may be empty, so
 * the functions of those objects are also called with generated arguments.
 *
 * The apply worker has an empty `search_path`, and so have maintenance commands from PostgreSQL 17. Each statement that
 * fails with that path is repeated with all schemas, which shows whether the path is the cause.
 */

const schema = 'rollgate_throwaway';
const maxTables = 50;
const isRestored = 'c.relowner = current_user::text::regrole';

/** Creates a text table for each sample, and selects its name followed by the argument of COPY on the source. */
const samplesSql = `
  CREATE TABLE ${schema}.used AS ${called} SELECT DISTINCT r.relation, r.classid IN ('pg_class'::regclass, 'pg_statistic_ext'::regclass) AS is_maintained, m[1]::oid AS function
    FROM (SELECT relation, classid, tree FROM runs UNION ALL
          SELECT c.oid, 'pg_class'::regclass, ev_action::text FROM pg_rewrite JOIN pg_class c ON c.oid = ev_class AND relkind = 'm') r
    JOIN pg_class c ON c.oid = r.relation AND c.relkind IN ('r', 'p', 'm') AND ${isRestored}, regexp_matches(r.tree, ':(?:op)?funcid ([0-9]+)', 'g') m;
  CREATE TABLE ${schema}.samples AS
    WITH RECURSIVE read(oid) AS (
      SELECT oid FROM pg_class WHERE relkind = 'm'
      UNION
      SELECT x.* FROM read, LATERAL (
        SELECT d.refobjid FROM pg_rewrite w JOIN pg_depend d ON d.classid = w.tableoid AND d.objid = w.oid AND d.refclassid = 'pg_class'::regclass WHERE w.ev_class = read.oid
        UNION ALL SELECT inhrelid FROM pg_inherits WHERE inhparent = read.oid) x)
    SELECT c.oid::regclass AS relation, '${schema}.rows_' || c.oid AS staging, a.*,
           row_number() OVER (ORDER BY c.oid NOT IN (SELECT relation FROM ${schema}.used WHERE function >= 16384), c.oid NOT IN (TABLE read), c.relispartition, c.oid) <= ${maxTables}
             AND c.oid::regclass || a.columns !~ '[\\r\\n]' AS is_copied
      FROM pg_class c, LATERAL (
        SELECT string_agg(quote_ident(attname), ', ') AS columns, string_agg(format('%I text', attname), ', ') AS definitions,
               string_agg(format('%I::%s', attname, format_type(atttypid, atttypmod)), ', ') AS casts
          FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped AND attgenerated = '' HAVING count(*) > 0) a
     WHERE c.relkind = 'r' AND ${isRestored} AND c.oid IN (TABLE read UNION SELECT relation FROM ${schema}.used);
  SELECT format('CREATE TABLE %s (%s)', staging, definitions) FROM ${schema}.samples WHERE is_copied \\gexec
  SELECT format('%s %s (%s)', staging, relation, columns) FROM ${schema}.samples WHERE is_copied;`;

/** Only the messages of errors about names and syntax are kept, because others commonly contain row data. */
const functionsSql = `
  CREATE FUNCTION ${schema}.error_of(statement text, path text) RETURNS jsonb LANGUAGE plpgsql SET search_path = '' AS $$ BEGIN
    PERFORM set_config('search_path', path, true); EXECUTE statement; RETURN NULL;
  EXCEPTION WHEN OTHERS OR query_canceled OR assert_failure THEN
    RETURN jsonb_build_object('state', SQLSTATE, 'message', CASE WHEN SQLSTATE ~ '^(42|3F|0A|57)' THEN left(SQLERRM, 200) ELSE 'SQLSTATE ' || SQLSTATE END);
  END $$;
  CREATE FUNCTION ${schema}.attempt(kind text, object text, functions text[], statement text, control text) RETURNS SETOF text LANGUAGE plpgsql AS $$
  DECLARE error jsonb := ${schema}.error_of(statement, ''); BEGIN
    IF error IS NULL THEN RETURN; END IF;
    RETURN NEXT 'failure '::text || jsonb_build_object('kind', kind, 'object', object, 'functions', functions, 'error', error, 'control',
      CASE WHEN error ->> 'state' ^@ '42' THEN ${schema}.error_of(control,
        (SELECT string_agg(quote_ident(nspname), ',' ORDER BY oid) FROM pg_namespace WHERE nspname !~ '^pg_|^information_schema$')) ELSE error END);
  END $$;
  CREATE FUNCTION ${schema}.value_of(type oid) RETURNS text LANGUAGE sql AS $$
    SELECT value FROM unnest(ARRAY(SELECT enumlabel::text FROM pg_enum WHERE enumtypid = type)
             || ARRAY['1', '{1}', 'a=>1', '2020-01-01', '01:00', md5(''), '::1', '[1]', '(1,1)', 'empty', '{}', NULL]) literal,
           format('%L::%s', literal, type::regtype) value WHERE ${schema}.error_of('SELECT ' || value, '') IS NULL LIMIT 1 $$;`;

function executeSql({ method, from, to }: VersionChange): string {
  // If the old version already restricts maintenance commands, the upgrade does not break them.
  const restrictsMaintenance = majorOfRelease(from) < 17 && majorOfRelease(to) >= 17;
  const appliesRows = method !== 'in-place';
  const functionsOf = (relation: string): string =>
    `ARRAY(SELECT DISTINCT function::regprocedure::text FROM ${schema}.used u WHERE u.relation = ${relation} AND function >= 16384)`;
  return `${functionsSql}
  SET statement_timeout = '5s';
  SELECT format('SELECT ${schema}.attempt(%L, %L, %L, %L, %L)', kind, object, functions, statement, coalesce(control, statement)) FROM (
    SELECT 1, relation::oid, '${appliesRows ? 'restricted' : 'unrestricted'}', 'table ' || relation, ${functionsOf('s.relation')},
           format('INSERT INTO %s (%s) OVERRIDING SYSTEM VALUE SELECT %s FROM %s', relation, columns, casts, staging), NULL
      FROM ${schema}.samples s WHERE is_copied
    UNION ALL
    SELECT 2, relation, 'restricted', 'the indexes of ' || relation, ${functionsOf('s.relation')}, 'REINDEX TABLE ' || relation, 'SELECT'
      FROM ${schema}.samples s WHERE is_copied AND ${String(restrictsMaintenance && !appliesRows)}
    UNION ALL
    SELECT 3, c.oid, '${restrictsMaintenance ? 'restricted' : 'unrestricted'}', 'materialized view ' || c.oid::regclass, ${functionsOf('c.oid')},
           'REFRESH MATERIALIZED VIEW ' || c.oid::regclass, format('CREATE TABLE ${schema}.view_%s AS %s', c.oid, pg_get_viewdef(c.oid))
      FROM pg_class c WHERE c.relkind = 'm' AND ${isRestored}
    UNION ALL
    SELECT 4, f.oid, 'call', 'function ' || f.oid::regprocedure, ARRAY[f.oid::regprocedure::text],
           format('SELECT %s(%s)', f.oid::regproc, (
             SELECT string_agg(CASE WHEN n = f.pronargs AND f.provariadic <> 0 THEN 'VARIADIC ' ELSE '' END || ${schema}.value_of(type), ', ' ORDER BY n)
               FROM unnest(f.proargtypes::oid[]) WITH ORDINALITY a (type, n))), NULL
      FROM pg_proc f WHERE f.oid >= 16384 AND f.oid IN (
        SELECT function FROM ${schema}.used JOIN pg_class c ON c.oid = relation
         WHERE (is_maintained AND ${String(restrictsMaintenance)}) OR (c.relkind <> 'm' AND ${String(appliesRows)}))
    ORDER BY 1, 2) a (phase, oid, kind, object, functions, statement, control) \\gexec
  SELECT 'unsampled ' || count(*) FROM ${schema}.samples WHERE NOT is_copied HAVING count(*) > 0;`;
}

/** Returns the variables for `execute_code` in restore.sh. */
export const executionEnvironment = (upgrade: VersionChange): Record<string, string> => ({
  SAMPLES_SQL: samplesSql,
  EXECUTE_SQL: executeSql(upgrade),
});

interface SqlError {
  readonly state: string;
  readonly message: string;
}

interface Failure {
  /** Whether the upgrade makes the statement run with an empty `search_path`. A `call` also has generated arguments. */
  readonly kind: 'restricted' | 'unrestricted' | 'call';
  readonly object: string;
  readonly functions: readonly string[];
  readonly error: SqlError;
  /** The error with all schemas in the path. */
  readonly control: SqlError | null;
}

/** A syntax error, an undefined column and an undefined function do not depend on which rows the sample has. */
const incompatibleStates = ['42601', '42703', '42883'];

const dependsOnPath = ({ kind, error, control }: Failure): boolean =>
  kind !== 'unrestricted' && error.state !== '42501' && error.message !== control?.message;

/** @param isComplete Whether the whole schema was restored. Otherwise, a missing object can cause any error. */
export function interpretExecution(
  database: string,
  output: string,
  { to }: VersionChange,
  isComplete: boolean,
): Dependents {
  const failures = taggedValues(output, 'failure').map((line) => JSON.parse(line) as Failure);
  const describe = (some: readonly Failure[], key: 'error' | 'control'): string =>
    listed(
      some.map((failure) => `${failure.object} (${failure[key]?.message ?? ''})`),
      5,
    );
  const unqualified = failures.filter(dependsOnPath);
  const others = failures.filter(
    (failure) => failure.control && failure.kind !== 'call' && !dependsOnPath(failure),
  );
  const broken = others.filter(
    ({ control }) => isComplete && incompatibleStates.includes(control?.state ?? ''),
  );
  const obstacles: Obstacle[] = [];
  const functions = [...new Set(unqualified.toReversed().flatMap((failure) => failure.functions))];
  if (unqualified.length > 0)
    obstacles.push({
      code: 'PG_SEARCH_PATH',
      subject: database,
      message: `code in database ${database} fails with an empty search_path, which logical replication uses, as do REFRESH, REINDEX and ANALYZE from PostgreSQL 17: ${describe(unqualified, 'error')}`,
      remedy: setSearchPath(functions.length > 0 ? functions : ['…']),
      acceptAs: 'search-path',
    });
  if (broken.length > 0)
    obstacles.push({
      code: 'PG_SCHEMA_INCOMPATIBLE',
      subject: database,
      message: `code in database ${database} fails on PostgreSQL ${to}: ${describe(broken, 'control')}`,
      remedy: 'Change the functions of these objects so that they work on both versions.',
      acceptAs: 'schema-incompatible',
    });
  const inconclusive = others.filter((failure) => !broken.includes(failure));
  const gaps = [
    ...(inconclusive.length > 0
      ? [
          `the sample rows or missing privileges may explain the errors of ${describe(inconclusive, 'control')}`,
        ]
      : []),
    ...taggedValues(output, 'unsampled').map((count) => `${count} of the tables got no sample rows`),
    ...taggedValues(output, 'untried'),
  ];
  return {
    obstacles,
    notes:
      gaps.length === 0
        ? []
        : [`the code in database ${database} was only partly tested: ${listed(gaps, 3)}`],
  };
}
