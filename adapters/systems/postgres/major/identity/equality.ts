import type { ClientBase } from 'pg';
import { bookkeeping, bypassDdlGuard } from '../../server/objects.js';
import { queryValues } from '../../server/query.js';
import { exclusiveTransaction } from '../bookkeeping.js';
import { typeParts, userColumns } from '../obstacles/expressions.js';
import { usesFullIdentity } from './choice.js';

/*
 * With REPLICA IDENTITY FULL, a subscriber compares every column with the equality operator of its type's
 * default operator class. For built-in types that have none, a major upgrade adds a class that compares the
 * exact values. The class has no hash function, so the planner cannot use it for the application's queries.
 * It is dropped with the bookkeeping schema.
 * https://www.postgresql.org/docs/18/logical-replication-restrictions.html
 */

/** Matches the types (`t`) that get a class. `xml` is omitted, because its text output alters some values. */
export const hasTemporaryEquality = `t.oid = ANY ('{json,jsonpath,point,line,lseg,box,path,polygon,circle}'::regtype[])`;

/**
 * A FROM clause for the columns (`a`) of full identities and the types (`t`) in them that have no equality.
 * It requires `typeParts`. A trial comparison would not do, because a domain could run user-defined code.
 */
export const columnsWithoutEquality = `${userColumns} AND a.attgenerated = '' AND ${usesFullIdentity}
  JOIN parts p ON p.root = a.atttypid
  JOIN pg_type t ON t.oid = p.oid AND t.typtype NOT IN ('d', 'c') AND t.typcategory <> 'A' AND NOT EXISTS (
    SELECT FROM pg_opclass o JOIN pg_am m ON m.oid = o.opcmethod
     WHERE o.opcdefault AND m.amname IN ('btree', 'hash') AND (
       o.opcintype IN (t.oid, CASE t.typtype WHEN 'e' THEN 'anyenum'::regtype WHEN 'r' THEN 'anyrange'::regtype
                                   WHEN 'm' THEN to_regtype('anymultirange') END)
       OR EXISTS (SELECT FROM pg_cast x WHERE x.castsource = t.oid AND x.casttarget = o.opcintype
                     AND x.castmethod = 'b' AND x.castcontext = 'i')))`;

/** Creates the missing operator classes on a cluster before it subscribes. Idempotent. */
export const addEqualityOperators = (client: ClientBase): Promise<void> =>
  exclusiveTransaction(client, async () => {
    // The replica role keeps the user's event triggers from firing.
    await client.query(
      `${bypassDdlGuard}; SET LOCAL session_replication_role = replica; SET LOCAL jit = off`,
    );
    const types = `${typeParts} SELECT DISTINCT t.typname FROM ${columnsWithoutEquality} WHERE ${hasTemporaryEquality}`;
    for (const type of await queryValues<string>(client, types)) {
      const send = `pg_catalog.${type === 'polygon' ? 'poly' : type}_send`;
      // ANALYZE also calls the operator, so `json`, which is stored as text, uses a much faster C function.
      const body =
        type === 'json'
          ? "internal AS 'byteaeq'"
          : `sql AS 'SELECT pg_catalog.byteaeq(${send}($1), ${send}($2))'`;
      await client.query(`
        CREATE FUNCTION ${bookkeeping}.identical(${type}, ${type}) RETURNS boolean IMMUTABLE STRICT LANGUAGE ${body};
        CREATE OPERATOR ${bookkeeping}.= (FUNCTION = ${bookkeeping}.identical, LEFTARG = ${type}, RIGHTARG = ${type});
        CREATE OPERATOR CLASS ${bookkeeping}.${type}_ops DEFAULT FOR TYPE ${type} USING hash AS OPERATOR 1 ${bookkeeping}.=`);
    }
  });
