import { type ClientBase, escapeLiteral } from 'pg';
import { RollgateError } from '../../../../core/index.js';
import { type PollContext, waitUntil } from '../../../util/poll.js';
import { hasSqlState, queryValues, pollUntilEmpty, yieldsRows } from './query.js';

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

/** Every field except the name is an SQL expression on `pg_replication_slots`. */
interface SlotAction {
  readonly name: string;
  /** Selects the slot. The name appears only in messages, because a slot can have a per-database suffix. */
  readonly condition: string;
  readonly action: string;
  /** Whether the action is still needed. The default suits an action that drops the slot. */
  readonly isDue?: string;
}

/**
 * Terminates the reader of a slot, and evaluates `action` in the same statement. With separate statements, a consumer
 * could reconnect in between and receive its unconfirmed changes again. Each wait is shorter than the statement timeout
 * of a write pause.
 * @throws SYSTEM_REFUSED if the reader does not exit
 */
export async function takeSlot(
  client: ClientBase,
  { name, condition, action, isDue = 'true' }: SlotAction,
  ctx: PollContext,
  timeoutMs = 30_000,
): Promise<void> {
  const slot = `FROM pg_replication_slots WHERE (${condition})`;
  const statement = `DO ${escapeLiteral(`BEGIN
    PERFORM pg_terminate_backend(active_pid) ${slot};
    WHILE EXISTS (SELECT ${slot} AND active) AND clock_timestamp() < statement_timestamp() + '0.5 s' LOOP
      PERFORM pg_sleep(0.001);
    END LOOP;
    PERFORM ${action} ${slot} AND NOT active AND ${isDue};
  END`)}`;
  const attempt = async (): Promise<boolean> => {
    try {
      await client.query(statement);
      return !(await yieldsRows(client, `SELECT ${slot} AND ${isDue}`));
    } catch (error) {
      // Another session acquired or dropped the slot in the meantime. The next attempt finds out which.
      if (hasSqlState(error, 'object_in_use', 'undefined_object')) return false;
      throw error;
    }
  };
  if (await waitUntil(attempt, { timeoutMs, pollMs: 20 }, ctx)) return;
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `could not acquire replication slot ${name}: its WAL sender did not terminate within ${timeoutMs} ms`,
    'Terminate the WAL sender with pg_terminate_backend(), then retry.',
  );
}
