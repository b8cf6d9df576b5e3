import { isExtensionMember } from '../bookkeeping.js';

/** Describes a database object as text, without OIDs, so that it can be compared across clusters. */
export interface Definition {
  /** The containing object. If it exists on only one cluster, its children are not reported separately. */
  readonly parent: string | null;
  /** The type and name, such as `table public.orders, column note`. It is unique within the database. */
  readonly object: string;
  /**
   * The attributes to compare, by name. The empty name holds the definition itself, and `null` means unset.
   */
  readonly aspects: Readonly<Record<string, string | null>>;
  readonly parsed?: Parsed | null;
}

/**
 * The fragments of a definition that the server prints from a parse tree, so their text can vary between
 * versions.
 */
export interface Parsed {
  readonly kind: 'query' | 'expression' | 'routine' | 'rule' | 'locale';
  /**
   * The context for parsing: the FROM clause of an expression, the table of a rule, or FUNCTION or PROCEDURE.
   */
  readonly of: string;
  readonly texts: readonly string[];
}

/**
 * Returns an SQL expression that builds a {@link Parsed}.
 * @param texts an SQL array, whose NULL elements are dropped
 */
export const parsed = (kind: Parsed['kind'], context: string, texts: string): string =>
  `jsonb_build_object('kind', '${kind}', 'of', (${context})::text, 'texts', array_remove(${texts}, NULL))`;

export const parameterAcl = (major: number): string =>
  major >= 15 ? 'pg_parameter_acl' : '(SELECT NULL::text AS parname, NULL::aclitem[] AS paracl WHERE false)';

/**
 * Returns an SQL condition that matches internal parts of another object, such as a range type's
 * constructors.
 */
export const isInternalPart = (catalog: string, oid: string): string =>
  `EXISTS (SELECT FROM pg_depend x WHERE x.classid = '${catalog}'::regclass AND x.objid = ${oid} AND x.deptype = 'i')`;

/** The major versions that determine which catalog columns a query can use. */
interface MajorVersions {
  /** The version of the queried server. */
  readonly local: number;
  /** The older version of the two clusters. */
  readonly lower: number;
}

/** Builds a query whose rows are {@link Definition}s. */
export type DefinitionQuery = (majors: MajorVersions) => string;

/** The prefix of secret values. A difference between them is reported without the values. */
export const secretPrefix = 'hidden:';

/** OIDs below 16384 are assigned by `initdb`. */
export const isUserObject = (catalog: string, oid: string): string =>
  `(${oid} >= 16384 AND NOT ${isExtensionMember(catalog, oid)})`;

/** An SQL expression for the object name of schema `n`, which is the `parent` of the objects in it. */
export const schemaLabel = "'schema ' || quote_ident(n.nspname)";

export const owner = (column: string): string => `pg_get_userbyid(${column})`;

export const comment = (catalog: string, oid: string): string => `obj_description(${oid}, '${catalog}')`;

/**
 * Returns an SQL expression that converts an ACL into one aspect for each grantee. A NULL ACL stands for the
 * default privileges of the `acldefault` type `kind`. MAINTAIN is ignored unless both clusters run PostgreSQL
 * 17 or later. https://www.postgresql.org/docs/18/ddl-priv.html
 */
export function privileges(
  { lower }: MajorVersions,
  { acl, kind, owner: ownerOid }: { acl: string; kind: string | undefined; owner: string },
): string {
  const list = kind === undefined ? acl : `coalesce(${acl}, acldefault('${kind}', ${ownerOid}))`;
  return `(SELECT coalesce(jsonb_object_agg('privileges of ' || who, may), '{}') FROM (
     SELECT who, string_agg(DISTINCT may, ', ' ORDER BY may) AS may FROM (
       SELECT CASE x.grantee WHEN 0 THEN 'PUBLIC' WHEN ${ownerOid} THEN 'its owner' ELSE pg_get_userbyid(x.grantee) END AS who,
              x.privilege_type || CASE WHEN x.is_grantable THEN ' with grant option' ELSE '' END AS may
         FROM aclexplode(${list}) x
        WHERE ${lower >= 17 ? 'true' : "x.privilege_type <> 'MAINTAIN'"}) e GROUP BY who) g)`;
}

export const aspects = (pairs: Readonly<Record<string, string>>): string =>
  `jsonb_build_object(${Object.entries(pairs)
    .map(([name, value]) => `'${name}', (${value})::text`)
    .join(', ')})`;

export const yesNo = (condition: string): string => `CASE WHEN ${condition} THEN 'yes' ELSE 'no' END`;

export const codeLabel = (column: string, labels: Readonly<Record<string, string>>): string =>
  `CASE ${column} ${Object.entries(labels)
    .map(([value, meaning]) => `WHEN '${value}' THEN '${meaning}'`)
    .join(' ')} ELSE ${column}::text END`;

export const sortedList = (array: string): string =>
  `(SELECT string_agg(o, ', ' ORDER BY o) FROM unnest(${array}) o)`;

export const firingMode = (column: string): string =>
  codeLabel(column, { O: 'yes', D: 'no', R: 'replica', A: 'always' });
