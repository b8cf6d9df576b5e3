import { type EffectContext, RollgateError } from '../../../../core/index.js';
import { waitUntil } from '../../../util/poll.js';
import type { Server } from '../server/primary.js';
import { yieldsRows } from '../server/query.js';
import { ensureSlot } from '../upgrade/switchover-slots.js';

/*
 * Manages the physical replication slot that retains WAL on an upstream server while a base backup of that
 * server is taken and catches up.
 *
 * A slot whose reader has stopped must not fill the upstream's disk, even if no worker is running, so the
 * callers limit it. Adding a replica and changing a node's storage set `max_slot_wal_keep_size`
 * (server/slot-limit.ts), which also works on a standby. A major upgrade cannot use that setting, because it
 * could invalidate the logical slot for which commits are waiting. It uses a watchdog that drops only its own
 * slot (major/stream/wal-retention.ts).
 */

/**
 * The `application_name` of a base backup. With its node's name, the backup could count as a synchronous
 * standby.
 */
export const backupName = 'pg_basebackup';

const slot = "pg_replication_slots WHERE slot_name = $1 AND slot_type = 'physical'";

export const retainsWal = (server: Server, name: string): Promise<boolean> =>
  server.withClient((client) => yieldsRows(client, `SELECT FROM ${slot} AND wal_status <> 'lost'`, [name]));

/** `discard` removes an invalidated slot and whatever depended on it. */
export async function reserveSlot(server: Server, name: string, discard: () => Promise<void>): Promise<void> {
  if (await retainsWal(server, name)) return;
  await discard();
  await server.withClient((client) => ensureSlot(client, name));
}

/**
 * Drops the slot of a stopped node, and terminates its WAL sender if that is still running. This is
 * idempotent.
 * @throws SYSTEM_REFUSED if another consumer uses the slot.
 */
export async function dropSlot(
  server: Server,
  name: string,
  node: string,
  ctx: EffectContext,
): Promise<void> {
  const tryDrop = (): Promise<boolean> =>
    server.withClient(async (client) => {
      await client.query(
        `SELECT pg_terminate_backend(pid) FROM pg_stat_replication
          WHERE pid IN (SELECT active_pid FROM ${slot}) AND lower(application_name) IN (lower($2), $3)`,
        [name, node, backupName],
      );
      const dropIfIdle = `SELECT pg_drop_replication_slot(slot_name) FROM ${slot} AND NOT active`;
      if (await yieldsRows(client, dropIfIdle, [name])) return true;
      return !(await yieldsRows(client, `SELECT FROM ${slot}`, [name]));
    });
  if (await waitUntil(tryDrop, { timeoutMs: 10_000, pollMs: 50 }, ctx)) return;
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `replication slot ${name} on ${server.node} is in use by a consumer other than ${node}`,
    `Identify the consumer in pg_replication_slots on ${server.node} and move it to a different slot, then retry.`,
  );
}
