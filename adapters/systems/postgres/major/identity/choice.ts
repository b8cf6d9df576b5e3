import { isExtensionMember, userTables } from '../bookkeeping.js';

/*
 * SQL fragments that determine the replica identity of table `c` during a major upgrade.
 * https://www.postgresql.org/docs/18/sql-altertable.html#SQL-ALTERTABLE-REPLICA-IDENTITY
 */

export const isReplicated = `c.relpersistence = 'p' AND NOT ${isExtensionMember('pg_class', 'c.oid')}`;

const isKeyIndex = `i.indrelid = c.oid AND i.indisunique AND i.indisvalid AND i.indimmediate
  AND i.indpred IS NULL AND i.indexprs IS NULL`;

/** Selects the index that is currently the replica identity. */
export const identityIndex = `SELECT i.indkey FROM pg_index i WHERE ${isKeyIndex}
  AND ((c.relreplident = 'd' AND i.indisprimary) OR (c.relreplident = 'i' AND i.indisreplident))`;

const lacksIdentity = `c.relreplident <> 'f' AND NOT EXISTS (${identityIndex})`;

/** A FROM clause for the tables on which UPDATE and DELETE would fail once they are published. */
export const tablesWithoutIdentity = `${userTables} AND ${isReplicated} AND ${lacksIdentity}`;

/** The name of the best index for a temporary identity, or NULL. Generated columns are not published. */
const candidateIndex = `(SELECT quote_ident(x.relname) FROM pg_index i JOIN pg_class x ON x.oid = i.indexrelid
  WHERE ${isKeyIndex} AND NOT EXISTS (
    SELECT FROM pg_attribute k WHERE k.attrelid = c.oid AND k.attnum = ANY (i.indkey[0:i.indnkeyatts - 1])
       AND (NOT k.attnotnull OR k.attgenerated <> '' OR EXISTS (
         SELECT FROM pg_constraint v WHERE v.conrelid = c.oid AND v.contype = 'n' AND NOT v.convalidated AND k.attnum = ANY (v.conkey))))
  ORDER BY i.indisprimary DESC, i.indnkeyatts, x.relname LIMIT 1)`;

/** The REPLICA IDENTITY clause for a table that lacks an identity. */
export const temporaryIdentity = `coalesce('USING INDEX ' || ${candidateIndex}, 'FULL')`;

/** The current REPLICA IDENTITY clause. An identity whose index was dropped behaves like NOTHING. */
export const currentIdentity = `CASE c.relreplident WHEN 'd' THEN 'DEFAULT' WHEN 'f' THEN 'FULL' ELSE coalesce(
  (SELECT 'USING INDEX ' || quote_ident(x.relname) FROM pg_index i JOIN pg_class x ON x.oid = i.indexrelid
    WHERE i.indrelid = c.oid AND i.indisreplident), 'NOTHING') END`;

/** Matches the tables that have REPLICA IDENTITY FULL, or will have it during the upgrade. */
export const usesFullIdentity = `(${isReplicated} AND (c.relreplident = 'f' OR (${lacksIdentity} AND ${candidateIndex} IS NULL)))`;
