import { setTimeout as delay } from 'node:timers/promises';
import type { ClientBase } from 'pg';
import { columnOf } from './query.js';

const pollMs = 2;

/**
 * End the sessions `a` of pg_stat_activity that meet a condition, and wait until none does any more. The server waits by
 * itself only since 14, and then looks every 100 ms.
 * https://www.postgresql.org/docs/17/functions-admin.html#FUNCTIONS-ADMIN-SIGNAL
 *
 * @returns the pids of those that were still there at the last look
 */
export async function endSessions(
  client: ClientBase,
  condition: string,
  values: readonly unknown[],
  withinMs: number,
): Promise<number[]> {
  const until = performance.now() + withinMs;
  const end = `SELECT a.pid, pg_terminate_backend(a.pid) FROM pg_stat_activity a WHERE ${condition}`;
  for (;;) {
    const left = await columnOf<number>(client, end, values);
    if (left.length === 0 || performance.now() >= until) return left;
    await delay(pollMs);
    await forgetActivity(client);
  }
}

/** A transaction sees pg_stat_activity as it was at its first look, until it says this. */
export async function forgetActivity(client: ClientBase): Promise<void> {
  await client.query('SELECT pg_stat_clear_snapshot()');
}
