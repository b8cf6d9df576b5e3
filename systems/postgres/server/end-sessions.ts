import type { ClientBase } from 'pg';
import { columnOf, pollUntilEmpty } from './query.js';

/**
 * End the sessions `a` of pg_stat_activity that meet a condition, and wait until none does any more. The server waits by
 * itself only since 14, and then looks every 100 ms.
 * https://www.postgresql.org/docs/17/functions-admin.html#FUNCTIONS-ADMIN-SIGNAL
 *
 * @returns the pids of those that were still there at the last look
 */
export function endSessions(
  client: ClientBase,
  condition: string,
  values: readonly unknown[],
  withinMs: number,
): Promise<number[]> {
  const end = `SELECT a.pid, pg_terminate_backend(a.pid) FROM pg_stat_activity a WHERE ${condition}`;
  let attempts = 0;
  const terminate = async (): Promise<number[]> => {
    if (attempts++ > 0) await forgetActivity(client);
    return columnOf(client, end, values);
  };
  return pollUntilEmpty(terminate, { timeoutMs: withinMs, pollMs: 2 }, {});
}

/** A transaction sees pg_stat_activity as it was at its first look, until it says this. */
export async function forgetActivity(client: ClientBase): Promise<void> {
  await client.query('SELECT pg_stat_clear_snapshot()');
}
