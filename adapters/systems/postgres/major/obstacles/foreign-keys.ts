import { type ClusterSpec, type EffectContext, RollgateError } from '../../../../../core/index.js';
import { yieldsRows, hasSqlState, queryRows } from '../../server/query.js';
import type { Sessions } from '../../server/sessions.js';
import { isUserSchema, relationName } from '../bookkeeping.js';
import { type Inspected, serverLabel, inspectPrimary } from './check.js';

interface ForeignKey {
  readonly name: string;
  readonly table: string;
  /** A query that returns a row if the table has an orphaned row. */
  readonly orphan: string;
}

/**
 * Returns SQL that names a table with its partitions, but without inheritance children, which foreign keys
 * ignore.
 */
const wholeTable = (oid: string): string =>
  `(SELECT CASE relkind WHEN 'p' THEN '' ELSE 'ONLY ' END || oid::regclass FROM pg_class WHERE oid = ${oid})`;

/**
 * Selects the validated foreign keys, smallest table first. The generated queries use each key's own equality
 * operators, and skip rows with a NULL key column. Temporal keys (PostgreSQL 18) are omitted.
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

const totalTimeoutMs = 60_000;

/**
 * Verifies before the initial copy of a major upgrade that no source row violates a foreign key, as can
 * happen while triggers are disabled. Otherwise, creating the key on the target would fail only after the
 * whole copy. Keys that cannot be checked in time are skipped, since the target still validates them.
 *
 * Reading user tables can run their owners' code as a superuser, so call this only after DDL is blocked and
 * `requireTrustedCode` has ruled out such code.
 * @throws SYSTEM_REFUSED
 */
export const requireNoOrphans = (
  sessions: Sessions,
  source: ClusterSpec,
  ctx: EffectContext,
): Promise<void> =>
  inspectPrimary(sessions, 'source', source, async (server) => {
    // A bitmap scan can evaluate the predicate of a partial index, which may call a user's function.
    await server.client.query('SET enable_bitmapscan = off');
    const deadline = Date.now() + totalTimeoutMs;
    for (const key of await queryRows<ForeignKey>(server.client, foreignKeys)) {
      ctx.heartbeat();
      const remainingMs = deadline - Date.now();
      if (remainingMs <= 0) return;
      await server.client.query(`SET statement_timeout = ${Math.min(remainingMs, queryTimeoutMs)}`);
      if (!(await hasOrphan(server, key.orphan))) continue;
      throw new RollgateError(
        'SYSTEM_REFUSED',
        `table ${key.table} on ${serverLabel(server)} has orphaned rows that violate foreign key ${key.name}, so the constraint cannot be created on the target`,
        `Correct the rows returned by this query: ${key.orphan.replace('SELECT FROM', 'SELECT * FROM').replace(' LIMIT 1', '')}; then retry. Alternatively, roll back, recreate the foreign key as NOT VALID, and start the upgrade again.`,
      );
    }
  });

/** A longer query would make the activity miss a heartbeat. */
const queryTimeoutMs = 10_000;

async function hasOrphan(server: Inspected, query: string): Promise<boolean> {
  try {
    return await yieldsRows(server.client, query);
  } catch (error) {
    if (hasSqlState(error, 'query_canceled', 'lock_not_available', 'undefined_table')) return false;
    throw error;
  }
}
