import { type ClientBase, escapeLiteral } from 'pg';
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

/**
 * Returns a statement that terminates the readers of the slots that match `condition`, and evaluates `action` for each
 * slot that has become free. With separate statements, a consumer could reconnect in between and receive its
 * unconfirmed changes again. The wait is shorter than the statement timeout of a write pause.
 */
export function takeSlotsSql(condition: string, action: string): string {
  const slots = `FROM pg_replication_slots WHERE ${condition}`;
  return `DO ${escapeLiteral(`BEGIN
    PERFORM pg_terminate_backend(active_pid) ${slots};
    WHILE EXISTS (SELECT ${slots} AND active) AND clock_timestamp() < statement_timestamp() + '0.5 s' LOOP
      PERFORM pg_sleep(0.001);
    END LOOP;
    PERFORM ${action} ${slots} AND NOT active;
  END`)}`;
}
