import type { ClientBase } from 'pg';
import { terminateBackends } from '../server/end-sessions.js';
import { bypassDdlGuard } from '../server/objects.js';
import { queryValues } from '../server/query.js';
import { dropFacts, readFact, relationName, userTables, writeFact } from './bookkeeping.js';

/** The fact on a fenced cluster that lists the tables whose FORCE ROW LEVEL SECURITY is suspended. */
export const unforcedFact = 'unforced';

export const unforcedTables = async (client: ClientBase): Promise<readonly string[]> =>
  (await readFact<readonly string[]>(client, unforcedFact)) ?? [];

/**
 * Suspends FORCE ROW LEVEL SECURITY on a fenced cluster, in the caller's transaction. Rows are copied and
 * replicated as the table owner, so forced policies would stop replication and hang synchronous commits.
 * https://www.postgresql.org/docs/18/logical-replication-security.html
 */
export async function suspendForcedRls(client: ClientBase): Promise<void> {
  const forced = await queryValues<string>(
    client,
    `SELECT ${relationName} FROM ${userTables} WHERE c.relforcerowsecurity ORDER BY 1`,
  );
  if (forced.length === 0) return;
  await client.query(bypassDdlGuard);
  await terminateAutovacuum(client, forced);
  await client.query(forced.map((table) => `ALTER TABLE ${table} NO FORCE ROW LEVEL SECURITY`).join('; '));
  await writeFact(client, unforcedFact, [...new Set([...(await unforcedTables(client)), ...forced])]);
}

/** Runs in the caller's transaction. Call it before clients are admitted. */
export async function restoreForcedRls(client: ClientBase): Promise<void> {
  const tables = await unforcedTables(client);
  if (tables.length === 0) return;
  await client.query(bypassDdlGuard);
  await terminateAutovacuum(client, tables);
  await client.query(tables.map((t) => `ALTER TABLE IF EXISTS ${t} FORCE ROW LEVEL SECURITY`).join('; '));
  await dropFacts(client, [unforcedFact]);
}

/**
 * Terminates autovacuum on the tables, so that ALTER TABLE does not wait while writes are blocked. Canceling
 * is not enough, because ANALYZE runs the owner's functions, which can ignore it.
 * https://www.postgresql.org/docs/18/routine-vacuuming.html#AUTOVACUUM
 */
const terminateAutovacuum = (client: ClientBase, tables: readonly string[]) =>
  terminateBackends(
    client,
    `a.backend_type = 'autovacuum worker' AND a.datname = current_database() AND EXISTS (
        SELECT FROM pg_locks l WHERE l.pid = a.pid AND l.relation IN (SELECT to_regclass(name) FROM unnest($1::text[]) name))`,
    [tables],
    5000,
  );
