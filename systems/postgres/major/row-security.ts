import type { ClientBase } from 'pg';
import { endSessions } from '../server/end-sessions.js';
import { passGuard } from '../server/objects.js';
import { columnOf } from '../server/query.js';
import { dropFacts, readFact, relationName, userTables, writeFact } from './bookkeeping.js';

/** Fact on a side that is closed: tables whose owner is held by their row security again once it opens. */
const unforcedFact = 'unforced';

/** Quoted names of them. */
export const unforcedTables = async (client: ClientBase): Promise<readonly string[]> =>
  (await readFact<readonly string[]>(client, unforcedFact)) ?? [];

/**
 * Rows are copied and applied by the owner of their table, whom `FORCE ROW LEVEL SECURITY` would stop: every commit that
 * waits for them would hang. So on a side that nobody but us can reach it is off; in the transaction of the caller.
 * https://www.postgresql.org/docs/18/logical-replication-security.html
 */
export async function unforce(client: ClientBase): Promise<void> {
  const forced = await columnOf<string>(
    client,
    `SELECT ${relationName} FROM ${userTables} WHERE c.relforcerowsecurity ORDER BY 1`,
  );
  if (forced.length === 0) return;
  await client.query(passGuard);
  await endVacuum(client, forced);
  await client.query(forced.map((table) => `ALTER TABLE ${table} NO FORCE ROW LEVEL SECURITY`).join('; '));
  await writeFact(client, unforcedFact, [...new Set([...(await unforcedTables(client)), ...forced])]);
}

/** Before anybody is let in; in the transaction of the caller. */
export async function forceAgain(client: ClientBase): Promise<void> {
  const tables = await unforcedTables(client);
  if (tables.length === 0) return;
  await client.query(passGuard);
  await endVacuum(client, tables);
  await client.query(tables.map((t) => `ALTER TABLE IF EXISTS ${t} FORCE ROW LEVEL SECURITY`).join('; '));
  await dropFacts(client, [unforcedFact]);
}

/**
 * An automatic ANALYZE runs functions of the table's owner, which may go on after a request to cancel: while nobody is let
 * in, nothing waits for one. https://www.postgresql.org/docs/18/routine-vacuuming.html#AUTOVACUUM
 */
const endVacuum = (client: ClientBase, tables: readonly string[]) =>
  endSessions(
    client,
    `a.backend_type = 'autovacuum worker' AND a.datname = current_database() AND EXISTS (
        SELECT FROM pg_locks l WHERE l.pid = a.pid AND l.relation IN (SELECT to_regclass(name) FROM unnest($1::text[]) name))`,
    [tables],
    5000,
  );
