import type { ClientBase } from 'pg';
import { queryValues, pollUntilEmpty } from './query.js';

/**
 * Terminates the sessions that match an SQL condition on `pg_stat_activity a`, and waits until none is left.
 * It polls because `pg_terminate_backend` can wait only from version 14, and only in steps of 100 ms.
 * https://www.postgresql.org/docs/17/functions-admin.html#FUNCTIONS-ADMIN-SIGNAL
 * @returns The PIDs that remained at the timeout.
 */
export function terminateBackends(
  client: ClientBase,
  condition: string,
  values: readonly unknown[],
  timeoutMs: number,
): Promise<number[]> {
  const statement = `SELECT a.pid, pg_terminate_backend(a.pid) FROM pg_stat_activity a WHERE ${condition}`;
  let attempts = 0;
  const terminate = async (): Promise<number[]> => {
    if (attempts++ > 0) await clearStatsSnapshot(client);
    return queryValues(client, statement, values);
  };
  return pollUntilEmpty(terminate, { timeoutMs, pollMs: 2 }, {});
}

/** Refreshes `pg_stat_activity`, which a transaction otherwise caches from its first access. */
export async function clearStatsSnapshot(client: ClientBase): Promise<void> {
  await client.query('SELECT pg_stat_clear_snapshot()');
}
