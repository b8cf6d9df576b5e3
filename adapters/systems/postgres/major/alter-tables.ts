import type { ClientBase } from 'pg';
import type { EffectContext } from '../../../../core/index.js';
import { pollUntilEmpty, queryValues } from '../server/query.js';

/** Clients queue behind a lock request, so it is abandoned quickly. Autovacuum yields after `deadlock_timeout`. */
export const alteringSession = (name: string) => ({
  name,
  settings: {
    lock_timeout: '100ms',
    deadlock_timeout: '20ms',
    synchronous_commit: 'local',
    session_replication_role: 'replica',
  },
});

/**
 * Runs the statements that `pending` selects, each in its own transaction, and repeats those that did not get their lock.
 * @returns the tables that were still locked at the timeout
 */
export function alterEachTable(
  client: ClientBase,
  pending: string,
  timeoutMs: number,
  ctx: EffectContext,
): Promise<string[]> {
  const alter = async (): Promise<string[]> => {
    await client.query(`DO $$
      DECLARE pending record;
      BEGIN
        FOR pending IN ${pending} LOOP
          BEGIN
            EXECUTE pending.statement;
          EXCEPTION WHEN lock_not_available OR deadlock_detected OR undefined_table THEN NULL;
          END;
          COMMIT;
        END LOOP;
      END $$`);
    return queryValues(client, pending);
  };
  return pollUntilEmpty(alter, { timeoutMs, pollMs: 500 }, ctx);
}
