import { type ClusterSpec, type EffectContext, RollgateError } from '../../../../core/index.js';
import { finds, hasSqlState, queryRows } from '../../server/query.js';
import type { Sessions } from '../../server/sessions.js';
import { isUserSchema, relationName } from '../bookkeeping.js';
import { type Look, placeOf, withLook } from './look.js';

interface ForeignKey {
  readonly name: string;
  readonly table: string;
  /** A statement that gives a row for the first orphan. */
  readonly orphan: string;
}

/** SQL: a table with its partitions, but not with others that inherit from it: their rows are not the key's. */
const wholeTable = (oid: string): string =>
  `(SELECT CASE relkind WHEN 'p' THEN '' ELSE 'ONLY ' END || oid::regclass FROM pg_class WHERE oid = ${oid})`;

/**
 * SQL: foreign keys that are said to hold, the smallest tables first. Their columns are compared by the operators that the
 * server itself uses for it; a value that is partly NULL refers to nothing. Those of periods (18) are left out.
 * https://www.postgresql.org/docs/18/catalog-pg-constraint.html
 */
const foreignKeys = `
  SELECT quote_ident(k.conname) AS name, ${relationName} AS table,
         format('SELECT FROM %s f WHERE %s AND NOT EXISTS (SELECT FROM %s p WHERE %s) LIMIT 1', ${wholeTable('k.conrelid')},
                string_agg(format('f.%I IS NOT NULL', a.attname), ' AND '), ${wholeTable('k.confrelid')},
                string_agg(format('p.%I OPERATOR(%I.%s) f.%I', b.attname, o.nspname, o.oprname, a.attname), ' AND ')) AS orphan
    FROM pg_constraint k JOIN pg_class c ON c.oid = k.conrelid JOIN pg_namespace n ON n.oid = c.relnamespace
    CROSS JOIN LATERAL unnest(k.conkey, k.confkey, k.conpfeqop) AS pair (here, there, operator)
    JOIN pg_attribute a ON a.attrelid = k.conrelid AND a.attnum = pair.here
    JOIN pg_attribute b ON b.attrelid = k.confrelid AND b.attnum = pair.there
    JOIN (SELECT x.oid, x.oprname, s.nspname FROM pg_operator x JOIN pg_namespace s ON s.oid = x.oprnamespace) o ON o.oid = pair.operator
   WHERE k.contype = 'f' AND k.convalidated AND k.conparentid = 0 AND ${isUserSchema('n.nspname')}
     AND (to_jsonb(k) ->> 'conperiod')::boolean IS NOT TRUE
   GROUP BY k.oid, k.conname, k.conrelid, k.confrelid, n.nspname, c.relname ORDER BY max(c.relpages), k.oid`;

/** How long is looked for orphans in all, ms. */
const lookMs = 60_000;

/**
 * Rows that refer to nothing, which a server has when its triggers were off: on the destination the key could not be made,
 * after the whole copy. Keys that could not be looked through in time are left to that. It reads tables of others: only once
 * `refuseCodeOfOthers` has passed and nobody else can change definitions.
 * @throws SYSTEM_REFUSED
 */
export const refuseOrphans = (sessions: Sessions, source: ClusterSpec, ctx: EffectContext): Promise<void> =>
  withLook(sessions, 'source', source, async (look) => {
    const end = Date.now() + lookMs;
    for (const key of await queryRows<ForeignKey>(look.client, foreignKeys)) {
      ctx.heartbeat();
      const left = end - Date.now();
      if (left <= 0) return;
      await look.client.query(`SET statement_timeout = ${Math.min(left, mostMs)}`);
      if (!(await has(look, key.orphan))) continue;
      throw new RollgateError(
        'SYSTEM_REFUSED',
        `table ${key.table} on ${placeOf(look)} has orphaned rows that violate foreign key ${key.name}, so the constraint cannot be created on the target`,
        `Delete or correct the rows returned by this query: ${key.orphan.replace('SELECT FROM', 'SELECT * FROM').replace(' LIMIT 1', '')}; then retry. Alternatively, roll back, recreate the foreign key as NOT VALID, and start the upgrade again.`,
      );
    }
  });

/** A heartbeat is missed after more. */
const mostMs = 10_000;

async function has(look: Look, orphan: string): Promise<boolean> {
  try {
    return await finds(look.client, orphan);
  } catch (error) {
    if (hasSqlState(error, 'query_canceled', 'lock_not_available')) return false;
    throw error;
  }
}
