import { type EffectContext, RollgateError } from '../../../core/index.js';
import { waitUntil } from '../../../util/poll.js';
import type { Server } from '../server/primary.js';
import { finds } from '../server/query.js';

/** The application_name of a base backup. Under that of its node it would count as a standby that confirms commits. */
export const backupName = 'pg_basebackup';

/** Of a base backup, which takes from 32 kB to 1 GB a second. @param maxRate bytes a second */
export const rateOption = (maxRate: number | undefined): string[] =>
  maxRate === undefined ? [] : [`--max-rate=${Math.min(2 ** 20, Math.max(32, Math.floor(maxRate / 1024)))}k`];

const slot = "pg_replication_slots WHERE slot_name = $1 AND slot_type = 'physical'";

export const keepsLog = (server: Server, name: string): Promise<boolean> =>
  server.on((client) => finds(client, `SELECT FROM ${slot} AND wal_status <> 'lost'`, [name]));

/**
 * Drop the slot of a node that is stopped. Its sender may not have noticed that yet. Idempotent.
 * @throws SYSTEM_REFUSED when somebody else reads by it
 */
export async function dropSlot(
  server: Server,
  name: string,
  node: string,
  ctx: EffectContext,
): Promise<void> {
  const isGone = (): Promise<boolean> =>
    server.on(async (client) => {
      await client.query(
        `SELECT pg_terminate_backend(pid) FROM pg_stat_replication
          WHERE pid IN (SELECT active_pid FROM ${slot}) AND lower(application_name) IN (lower($2), $3)`,
        [name, node, backupName],
      );
      if (
        await finds(client, `SELECT pg_drop_replication_slot(slot_name) FROM ${slot} AND NOT active`, [name])
      )
        return true;
      return !(await finds(client, `SELECT FROM ${slot}`, [name]));
    });
  if (await waitUntil(isGone, { timeoutMs: 10_000, pollMs: 50 }, ctx)) return;
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `replication slot ${name} on ${server.node} is in use by a consumer other than ${node}`,
    `Identify the consumer in pg_replication_slots on ${server.node} and move it to a different slot, then retry.`,
  );
}
