import { listed } from '../../../../../core/index.js';
import { queryRows } from '../../server/query.js';
import { isUserSchema, relationName } from '../bookkeeping.js';
import { checkFrom, type Inspected, serverLabel, type UpgradeCheck } from './check.js';
import { foldedRoutines, type Routine } from './constant-folding.js';
import { called, mayRunAnything } from './expressions.js';
import { setSearchPath } from './search-path.js';

/*
 * A major upgrade writes and indexes rows with the privileges of the table owner. A superuser restores the
 * schema, runs `pg_upgrade` and reads the tables. A non-superuser's (untrusted) function is therefore safe if
 * it can run only while a row of a non-superuser's table is written or indexed. This check reports every
 * other use.
 */

interface Finding {
  readonly name: string;
  readonly function: string;
  readonly reason: string;
  readonly isInlinable?: boolean;
  /** The quoted name of the extension to which the function belongs. */
  readonly extension?: string | null;
}

const isUntrusted = (role: string): string => `${role} IN (SELECT oid FROM pg_roles WHERE NOT rolsuper)`;

/** A FROM clause for the domains (`t`) and the functions (`f`) that their constraints call. */
const domainCalls = `pg_constraint k JOIN pg_type t ON t.oid = k.contypid
  CROSS JOIN regexp_matches(k.conbin::text, ':(?:op)?funcid ([0-9]+)', 'g') m JOIN pg_proc f ON f.oid = m[1]::oid`;

/** A FROM clause for the operators (`p`) whose function (`f`) a non-superuser controls. */
const untrustedOperators = `pg_operator p JOIN pg_proc f ON f.oid = p.oprcode
  AND (${isUntrusted('f.proowner')} OR (${isUntrusted('p.oprowner')} AND ${mayRunAnything}))`;

/**
 * The catalogs whose references to functions are checked here or by another preflight check, or are never followed
 * by a superuser. A reference from any other catalog, such as that of operator classes, is reported.
 */
const analyzedCatalogs =
  'pg_attrdef,pg_cast,pg_class,pg_constraint,pg_event_trigger,pg_operator,pg_policy,pg_proc,pg_rewrite,pg_statistic_ext,pg_trigger,pg_type';

/** `checked` pairs each domain that calls an untrusted function with itself and the types that contain it. */
const otherUses = `${called},
   checked(domain, function, oid) AS (
     SELECT t.oid, f.oid, t.oid FROM ${domainCalls} WHERE ${isUntrusted('f.proowner')}
     UNION
     SELECT x.domain, x.function, coalesce(c.reltype, d.objid) FROM checked x
       JOIN pg_depend d ON d.refclassid = 'pg_type'::regclass AND d.refobjid = x.oid
       LEFT JOIN pg_class c ON d.classid = 'pg_class'::regclass AND c.oid = d.objid
      WHERE d.classid = 'pg_type'::regclass OR c.reltype <> 0)
   SELECT ${relationName} AS name, f.oid::regprocedure::text AS function, 'a superuser owns the table' AS reason
     FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace AND c.relkind IN ('r', 'p', 'm') AND ${isUserSchema('n.nspname')}
     JOIN called ON called.relation = c.oid JOIN pg_proc f ON f.oid = called.function
    WHERE ${isUntrusted('f.proowner')} AND NOT ${isUntrusted('c.relowner')}
   UNION
   SELECT 'domain ' || t.oid::regtype, f.oid::regprocedure::text, 'the function can have side effects' FROM ${domainCalls}
    WHERE ${isUntrusted('t.typowner')} AND NOT ${isUntrusted('f.proowner')} AND ${mayRunAnything}
   -- Parsing a literal of a containing type checks the domain. A function's signature contains no literals.
   UNION
   SELECT 'domain ' || x.domain::regtype, x.function::regprocedure::text,
          'nested in a type used by ' || pg_describe_object(d.classid, d.objid, d.objsubid)
     FROM checked x JOIN pg_depend d ON d.refclassid = 'pg_type'::regclass AND d.refobjid = x.oid AND d.deptype = 'n'
    WHERE x.oid <> x.domain AND NOT EXISTS (
      SELECT FROM pg_proc f WHERE d.classid = 'pg_proc'::regclass AND f.oid = d.objid AND f.prosrc <> '' AND f.pronargdefaults = 0)
   UNION
   SELECT 'domain ' || x.domain::regtype, x.function::regprocedure::text, 'used in ' || u.place
     FROM checked x CROSS JOIN LATERAL (
       SELECT 'the partition bound of ' || oid::regclass FROM pg_class WHERE relpartbound::text LIKE '%:consttype ' || x.oid || ' %'
       UNION ALL SELECT 'the state of ' || aggfnoid FROM pg_aggregate WHERE x.oid IN (aggtranstype, aggmtranstype)
       UNION ALL SELECT 'a stored default of ' || attrelid::regclass FROM pg_attribute WHERE atthasmissing AND atttypid = x.oid
       UNION ALL SELECT 'a cast in ' || pg_describe_object(r.classid, r.objid, r.objsubid) FROM runs r
                  WHERE r.tree LIKE '%:resulttype ' || x.oid || ' %') u (place)
   -- The planner calls an operator, or its negator or commutator, on column statistics. Views, policies and
   -- triggers are never planned.
   UNION
   SELECT 'operator ' || p.oid::regoperator, f.oid::regprocedure::text, 'the planner can call the operator' FROM ${untrustedOperators}
    WHERE EXISTS (SELECT FROM pg_depend d JOIN pg_operator u ON d.refclassid = 'pg_operator'::regclass AND u.oid = d.refobjid
                   WHERE (p.oid IN (u.oid, u.oprcom, u.oprnegate) OR ${isUntrusted('u.oprowner')})
                     AND d.classid <> ALL ('{pg_rewrite,pg_policy,pg_trigger}'::regclass[]))
   UNION
   SELECT 'range ' || r.rngtypid::regtype, f.oid::regprocedure::text, 'the planner can call the function'
     FROM pg_range r JOIN pg_proc f ON f.oid IN (r.rngsubdiff, r.rngcanonical) AND ${isUntrusted('f.proowner')}
   UNION
   SELECT 'foreign key ' || quote_ident(k.conname), f.oid::regprocedure::text, 'validating the key calls a cast'
     FROM pg_constraint k JOIN pg_attribute a ON a.attrelid = k.conrelid AND a.attnum = ANY (k.conkey)
     JOIN parts p ON p.root = a.atttypid JOIN pg_cast x ON x.castsource = p.oid AND x.castcontext = 'i'
     JOIN pg_proc f ON f.oid = x.castfunc AND ${isUntrusted('f.proowner')}
    WHERE k.contype = 'f'
   UNION
   SELECT pg_describe_object(d.classid, d.objid, d.objsubid), f.oid::regprocedure::text, 'the server calls the function implicitly'
     FROM pg_depend d JOIN pg_proc f ON d.refclassid = f.tableoid AND f.oid = d.refobjid AND ${isUntrusted('f.proowner')}
     JOIN pg_language l ON l.oid = f.prolang AND l.lanpltrusted
    WHERE d.classid <> ALL ('{${analyzedCatalogs}}'::regclass[])
    ORDER BY 1, 2, 3`;

const expressions = `${called}
   SELECT pg_describe_object(r.classid, r.objid, r.objsubid) AS name, r.tree
     FROM runs r JOIN pg_class c ON c.oid = r.relation AND c.relpersistence <> 't'
    WHERE r.tree ~ 'funcid [0-9]{5}' AND r.classid <> 'pg_attrdef'::regclass
   UNION
   SELECT pg_describe_object(tableoid, oid, 0), conbin::text FROM pg_constraint WHERE contypid <> 0 AND conbin::text ~ 'funcid [0-9]{5}'
    ORDER BY 1`;

const hasImplicitCalls = `(EXISTS (SELECT FROM ${untrustedOperators})
  OR EXISTS (SELECT FROM ${domainCalls} WHERE ${isUntrusted('f.proowner')})
  OR EXISTS (SELECT FROM pg_cast x JOIN pg_proc f ON f.oid = x.castfunc JOIN pg_language l ON l.oid = f.prolang
              WHERE ${isUntrusted('f.proowner')} AND (f.provolatile = 'i' OR l.lanname = 'sql')))`;

/** A body can reach a user's type or operator only through its signature or by naming a schema. */
const routinesQuery = `
  SELECT r.oid::text, proname AS name, r.oid::regprocedure::text AS signature, ${isUntrusted('proowner')} AS "isUntrusted",
         provolatile = 'i' AS "isImmutable", inlinable AS "isInlinable", pronargs AS "argumentCount",
         inlinable AND prosrc <> '' AND ${hasImplicitCalls} AND (
           EXISTS (SELECT FROM pg_type y WHERE y.oid = ANY (proargtypes::oid[] || prorettype) AND (y.oid >= 16384 OR y.typtype = 'p'))
           OR EXISTS (SELECT FROM pg_namespace n WHERE n.nspname <> 'pg_catalog'
                         AND strpos(lower(prosrc), lower(replace(n.nspname, '"', '""'))) > 0)) AS "mayCallImplicitly",
         ARRAY(SELECT a FROM unnest(proargnames) a WHERE quote_ident(a) = a) AS parameters,
         CASE WHEN inlinable THEN prosrc ELSE '' END AS "bodyText",
         CASE WHEN inlinable AND prosrc = '' THEN concat(to_jsonb(r) ->> 'prosqlbody') ELSE '' END AS "bodyTree",
         concat(proargdefaults) AS "defaultsTree"
    FROM pg_proc r JOIN pg_language g ON g.oid = prolang,
         LATERAL (SELECT g.lanname = 'sql' AND NOT prosecdef AND proconfig IS NULL AS inlinable) i
   WHERE r.oid >= 10000`;

async function findFoldedCalls({ client }: Inspected): Promise<Finding[]> {
  const trees = await queryRows<{ name: string; tree: string }>(client, expressions);
  if (trees.length === 0) return [];
  const routines = new Map((await queryRows<Routine>(client, routinesQuery)).map((r) => [r.oid, r]));
  return trees.flatMap(({ name, tree }) =>
    [...new Set(foldedRoutines(tree, routines))].map(({ signature, isInlinable }) => ({
      name,
      isInlinable,
      function: signature,
      reason: 'the planner may evaluate the call without a row',
    })),
  );
}

async function findUses(server: Inspected): Promise<Finding[]> {
  const withExtensions = `SELECT u.*, (
    SELECT quote_literal(extname) FROM pg_depend JOIN pg_extension e ON e.oid = refobjid
     WHERE classid = 'pg_proc'::regclass AND objid = u.function::regprocedure AND deptype = 'e') AS extension FROM (${otherUses}) u`;
  return [...(await queryRows<Finding>(server.client, withExtensions)), ...(await findFoldedCalls(server))];
}

function remedyFor(first: Finding, findings: readonly Finding[]): string {
  // A role that was a superuser when it created an extension still owns the extension's objects.
  const extensions = [...new Set(findings.flatMap(({ extension }) => extension ?? []))].join(', ');
  const inlinable = findings.filter((f) => f.isInlinable).map((f) => f.function);
  const transfer = `If a superuser owns the table, transfer the table to the function's owner. Otherwise, review the function and run ALTER FUNCTION ${first.function} OWNER TO <superuser>; or, if a superuser already owns the function, transfer the domain or operator. Restore the owner after finalization.`;
  if (extensions !== '')
    return `${transfer} To transfer all functions and operators of the affected extensions, run in psql as a superuser: SELECT format('ALTER %s %s OWNER TO CURRENT_USER', type, identity) FROM pg_extension e JOIN pg_depend ON refobjid = e.oid AND deptype = 'e', pg_identify_object(classid, objid, 0) WHERE extname IN (${extensions}) AND type IN ('function', 'operator') \\gexec`;
  return inlinable.length > 0
    ? `A function with its own search_path is not inlined. ${setSearchPath(inlinable)}`
    : transfer;
}

export const privilegedCodeCheck = (server: Inspected): UpgradeCheck =>
  checkFrom(
    server,
    'for functions that would run with superuser privileges',
    () => findUses(server),
    (first, rows) => ({
      code: 'PG_CODE_OF_OTHERS',
      message: `objects on ${serverLabel(server)} would run code as a superuser although non-superusers control that code, which allows privilege escalation: ${listed(rows.map((f) => `${f.name} (${f.function}): ${f.reason}`))}`,
      remedy: remedyFor(first, rows),
    }),
  );
