import { isUserSchema } from '../major/bookkeeping.js';
import { isUserObject } from '../major/definitions/definition.js';

/* Builds the queries of changes.ts. Each selects the name of an object and its repair, and works from PostgreSQL 13. */

const literals = (words: string): string => `('${words.trim().split(/\s+/).join("', '")}')`;

/** The FROM and WHERE clauses for the user's indexes (`i` in `pg_index`, `c` in `pg_class`) that meet a condition. */
export const indexesWhere = (condition: string): string => `pg_index i
  JOIN pg_class c ON c.oid = i.indexrelid AND c.relkind = 'i' AND c.relpersistence <> 't'
  JOIN pg_namespace n ON n.oid = c.relnamespace AND ${isUserSchema('n.nspname')} WHERE (${condition})`;

/** The index of an exclusion constraint cannot be rebuilt concurrently. */
export const reindexStatement = `format('REINDEX INDEX %s%s', CASE WHEN NOT i.indisexclusion THEN 'CONCURRENTLY ' END, c.oid::regclass)`;

export const usesOperatorClass = (pattern: string): string =>
  `EXISTS (SELECT FROM pg_opclass o WHERE o.oid = ANY (i.indclass::oid[]) AND o.opcname ~ '${pattern}')`;

/** Matches an index whose expressions call a function with such a name, or a user's function whose body has one. */
export const callsFunction = (pattern: string): string => `EXISTS (
  SELECT FROM regexp_matches(concat(i.indexprs, i.indpred), ':(?:op)?funcid ([0-9]+)', 'g') m JOIN pg_proc f ON f.oid = m[1]::oid
   WHERE CASE WHEN f.oid >= 16384 THEN pg_get_functiondef(f.oid) ELSE f.proname END ~* '${pattern}')`;

/** The database's locale provider: `c` for libc, `i` for ICU or `b` for the built-in one. */
export const localeProvider = `(SELECT coalesce(to_jsonb(d) ->> 'datlocprovider', 'c') FROM pg_database d WHERE datname = current_database())`;

/** A FROM clause for the stored columns (`a`) of relations (`c`) outside the catalogs. */
export const storedColumns = `pg_attribute a JOIN pg_class c ON c.oid = a.attrelid AND c.oid >= 16384
  AND c.relkind IN ('r', 'm') AND c.relpersistence <> 't' AND a.attnum > 0 AND NOT a.attisdropped`;
export const columnName = "format('%s.%I', c.oid::regclass, a.attname)";

/** Selects the columns whose type meets a condition on `pg_type`, or contains such a type. */
export const columnsOfType = (condition: string): string => `WITH RECURSIVE
  nested(whole, part) AS MATERIALIZED (
    SELECT oid, greatest(typbasetype, typelem) FROM pg_type
    UNION ALL SELECT rngtypid, rngsubtype FROM pg_range
    UNION ALL SELECT reltype, atttypid FROM pg_class c JOIN pg_attribute ON attrelid = c.oid AND attnum > 0 AND reltype <> 0),
  affected AS (SELECT oid FROM pg_type WHERE ${condition} UNION SELECT whole FROM nested JOIN affected ON part = affected.oid)
  SELECT ${columnName}, format('ALTER TABLE %s ALTER %I TYPE text', c.oid::regclass, a.attname)
    FROM ${storedColumns} WHERE a.atttypid IN (TABLE affected)`;

/** Function bodies are stored as text, so a restore does not check them. */
export const functionsMatching = (pattern: string): string => `SELECT f.oid::regprocedure::text, NULL
  FROM pg_proc f WHERE ${isUserObject('pg_proc', 'f.oid')} AND prosrc ~* '${pattern}'`;

export const extensionsNamed = (names: string): string =>
  `SELECT extname, format('DROP EXTENSION %I', extname) FROM pg_extension WHERE extname IN ${literals(names)}`;

/** Selects the settings of roles and databases whose `name=value` entry matches a pattern. */
export const roleSettings = (pattern: string): string => `
  SELECT format('%s (%s)', setting, holder), format('ALTER %s RESET %s', holder, setting)
    FROM pg_db_role_setting LEFT JOIN pg_database d ON d.oid = setdatabase, unnest(setconfig) entry, split_part(entry, '=', 1) setting,
         concat('ROLE ', coalesce(nullif(setrole, 0)::regrole::text, 'ALL'), ' IN DATABASE ' || quote_ident(datname)) holder
   WHERE entry ~* '^(${pattern})'`;

/** Selects the privileges on built-in functions that differ from those of a new database, and that a dump includes. */
export const grantsOnFunctions = (names: string): string => `
  SELECT f.oid::regprocedure::text, format('REVOKE ALL ON FUNCTION %s FROM %s', f.oid::regprocedure, string_agg(x.grantee::regrole::text, ', '))
    FROM pg_proc f, aclexplode(f.proacl) x
   WHERE f.oid < 16384 AND proname IN ${literals(names)} AND x.grantee NOT IN (0, f.proowner) GROUP BY f.oid`;

/** Selects the functions whose arguments changed from `anyarray` to `anycompatiblearray` in PostgreSQL 14. */
const retyped = `(SELECT oid FROM pg_proc WHERE pronamespace = 'pg_catalog'::regnamespace AND 'anyarray'::regtype = ANY (proargtypes)
  AND proname IN ${literals('array_append array_prepend array_cat array_position array_positions array_remove array_replace width_bucket')})`;

export const objectsRemovedIn14 = `SELECT name, 'DROP ' || name FROM (
  SELECT 'OPERATOR ' || o.oid::regoperator FROM pg_operator o
   WHERE ${isUserObject('pg_operator', 'o.oid')} AND (o.oprright = 0 OR o.oprcode IN ${retyped})
  UNION ALL
  SELECT 'AGGREGATE ' || a.aggfnoid::regprocedure FROM pg_aggregate a
   WHERE ${isUserObject('pg_proc', 'a.aggfnoid::oid')} AND a.aggtranstype = 'anyarray'::regtype
     AND (a.aggtransfn IN ${retyped} OR a.aggfinalfn IN ${retyped})) o (name)`;
