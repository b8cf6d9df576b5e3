import { listed } from '../../../../../core/index.js';
import { isExtensionMember, isUserSchema, relationName } from '../bookkeeping.js';
import { type Inspected, rowCheck, serverLabel, type UpgradeCheck } from './check.js';
import { called, callers } from './expressions.js';

/** A pattern for an identifier that neither has a qualifier nor is one. */
const bareIdentifier = `(?:^|[^.[:alnum:]_$"])([[:alpha:]_][[:alnum:]_$]*)(?![[:alnum:]_$]|\\s*\\.)`;

/**
 * Selects the called functions that name a user object without its schema and do not set `search_path`.
 * This covers the branches that the sample rows of scratch/execute.ts do not reach. It follows qualified calls,
 * and ignores comments, parameter names, and strings other than the statement of an EXECUTE.
 *
 * A computed statement can name anything. For a type such as citext, an unqualified operator or overloaded function
 * silently resolves to the built-in one, so it counts if the body has that type in its signature or names it.
 */
const unqualified = `${called},
   bodies AS NOT MATERIALIZED (
     SELECT f.oid, f.proargnames, f.proargtypes::oid[] AS types,
            f.prosrc ~* $r$(;|\\m(begin|then|else|loop|query|in|for))(\\s|--[^\\n]*\\n)*execute\\M(?!\\s*'([^']|'')*'\\s*(;|into|using|loop))$r$ AS is_dynamic,
            regexp_replace(regexp_replace(f.prosrc, $r$\\mexecute\\s+(?:format\\s*\\(\\s*)?'([^']*)'$r$, ' \\1 ', 'gi'), $r$'[^']*'|--[^\\n]*$r$, ' ', 'g') AS text
       FROM pg_proc f JOIN pg_language l ON l.oid = f.prolang
      WHERE l.lanname NOT IN ('internal', 'c') AND NOT EXISTS (SELECT FROM unnest(f.proconfig) s WHERE s LIKE 'search_path=%')),
   texts AS (
     SELECT * FROM bodies WHERE oid IN (SELECT function FROM called)
     UNION
     SELECT t.oid, b.proargnames, b.types, b.is_dynamic, b.text FROM texts t, regexp_matches(t.text, $r$(\\w+)"?\\."?(\\w+)"?\\s*\\($r$, 'g') m
       JOIN pg_proc f ON f.proname IN (m[2]::name, lower(m[2])::name) AND f.oid >= 16384
       JOIN pg_namespace n ON n.oid = f.pronamespace AND lower(n.nspname) = lower(m[1]) JOIN bodies b ON b.oid = f.oid),
   words AS (
     SELECT DISTINCT t.oid, lower(w[1]) AS word FROM texts t, regexp_matches(replace(t.text, '"', ''), $r$${bareIdentifier}$r$, 'g') w
      WHERE t.proargnames IS NULL OR lower(w[1]) <> ALL (t.proargnames)),
   named(name, schema) AS (
     SELECT proname::text, pronamespace FROM pg_proc
     UNION ALL
     SELECT relname, relnamespace FROM pg_class WHERE relkind IN ('r', 'p', 'v', 'm', 'f', 'S')
     UNION ALL
     SELECT typname, typnamespace FROM pg_type WHERE typtype IN ('d', 'e', 'r', 'b')),
   of_user AS (
     SELECT lower(m.name) AS name FROM named m JOIN pg_namespace n ON n.oid = m.schema AND ${isUserSchema('n.nspname')}
     EXCEPT SELECT name FROM named WHERE schema = 'pg_catalog'::regnamespace),
   typed AS MATERIALIZED (
     SELECT t.oid, y.oid AS type, y.typname, regexp_replace(t.text, $r$:=|=>|operator\\s*\\([^)]*\\)$r$, ' ', 'gi') AS text
       FROM texts t JOIN pg_type y ON y.oid >= 16384 AND y.typtype = 'b' AND y.typcategory <> 'A'
      WHERE y.oid = ANY (t.types) OR EXISTS (SELECT FROM parts p WHERE p.root = ANY (t.types) AND p.oid = y.oid)
         OR strpos(lower(t.text), '.' || y.typname) > 0),
   hidden(oid, word) AS (
     SELECT oid, 'dynamic SQL' FROM texts WHERE is_dynamic
     UNION ALL
     SELECT t.oid, 'operator of ' || typname FROM typed t
       JOIN pg_operator o ON t.type IN (o.oprleft, o.oprright) AND o.oprnamespace <> 'pg_catalog'::regnamespace
      WHERE strpos(t.text, o.oprname) > 0 OR t.text ~* $r$\\m(i?like|similar|between|nullif|distinct)\\M|\\min\\s*\\(|\\mcase\\s+(?!\\s|when)$r$
     UNION ALL
     SELECT t.oid, w.word FROM typed t JOIN words w USING (oid)
       JOIN pg_proc f ON f.proname = w.word::name AND t.type = ANY (f.proargtypes) AND f.pronamespace <> 'pg_catalog'::regnamespace
      WHERE to_regtype(quote_ident(w.word)) IS NULL),
   found AS (
     SELECT w.* FROM words w JOIN of_user ON of_user.name = w.word
     UNION ALL
     SELECT * FROM hidden WHERE NOT ${isExtensionMember('pg_proc', 'hidden.oid')})
   SELECT ${relationName} AS name, w.oid::regprocedure::text AS function, min(w.word) AS word
     FROM ${callers} JOIN found w ON w.oid = called.function
    GROUP BY 1, 2 ORDER BY 1, 2`;

export const setSearchPath = (functions: readonly string[]): string =>
  `In a session with the application's search_path, run: ${[...new Set(functions)].map((name) => `ALTER FUNCTION ${name} SET search_path FROM CURRENT;`).join(' ')}`;

export const searchPathCheck = (server: Inspected): UpgradeCheck =>
  rowCheck<{ name: string; function: string; word: string }>(
    server,
    'for functions that depend on search_path',
    unqualified,
    (_, rows) => ({
      code: 'PG_SEARCH_PATH',
      message: `check constraints, generated columns or indexes on ${serverLabel(server)} call functions whose bodies may use unqualified object names, which would not resolve because rows are copied and replicated with an empty search_path: ${listed(rows.map((f) => `${f.name}: ${f.function} (${f.word})`))}`,
      remedy: `${setSearchPath(rows.map((f) => f.function))} If they need no path, acknowledge the risk with --accept search-path.`,
      acceptAs: 'search-path',
    }),
  );
