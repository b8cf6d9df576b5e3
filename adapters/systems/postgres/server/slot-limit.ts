import type { ClientBase } from 'pg';
import { type ClusterSpec, type EffectContext, type HostLookup, nodeSpec } from '../../../../core/index.js';
import { shadowName } from './objects.js';
import { ifReachable, type Server } from './primary.js';
import { yieldsRows, scalar } from './query.js';
import type { Sessions } from './sessions.js';
import { queryAutoSetting } from './system-setting.js';

/*
 * A slot that waits for its reader retains WAL for as long as a run is blocked. `max_slot_wal_keep_size`
 * bounds that without a worker, across restarts, and on a standby too. rollgate writes its value with a
 * leading plus sign, so that any later attempt or run can tell it from an operator's value, even on a node
 * that inherited it in a base backup.
 * https://www.postgresql.org/docs/18/runtime-config-replication.html#GUC-MAX-SLOT-WAL-KEEP-SIZE
 *
 * The limit applies while a replica is being added or is out of service, and during a storage change.
 */

const setting = 'max_slot_wal_keep_size';
export const maxMegabytes = 2 ** 31 - 1;

export const slotLimitNote = `where ${setting} is unlimited, rollgate temporarily sets it to the size of the currently retained WAL plus half of the current free disk space. PostgreSQL invalidates any replication slot that exceeds this limit, including slots that rollgate did not create`;

const isUnlimited = `
  SELECT WHERE current_setting('${setting}') = '-1' AND coalesce(current_setting('allow_alter_system', true), 'on') = 'on'`;

const retainedBytes = `
  SELECT greatest(0, CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_lsn() END
                     - min(restart_lsn))::float8
    FROM pg_replication_slots`;

/** Limits the WAL that a node's slots retain, unless the operator has chosen a value. This is idempotent. */
export async function limitSlots(
  host: HostLookup,
  { cluster, node, withClient }: Pick<Server, 'cluster' | 'node' | 'withClient'>,
  ctx: EffectContext,
): Promise<void> {
  const spec = nodeSpec(cluster, node);
  await withClient(async (client) => {
    if (!(await yieldsRows(client, isUnlimited)) || (await queryAutoSetting(client, setting)) !== undefined)
      return;
    const disk = await host(spec).data.inspect(ctx, 'pg_wal');
    if (!disk) return;
    // The setting applies to every slot, so a slot that already lags gets the same headroom.
    const bytes = ((await scalar<number>(client, retainedBytes)) ?? 0) + disk.freeBytes / 2;
    await client.query(
      `ALTER SYSTEM SET ${setting} = '+${Math.min(maxMegabytes, Math.ceil(bytes / 2 ** 20))}MB'`,
    );
    await client.query('SELECT pg_reload_conf()');
  });
}

/** Whether the node has a limit from {@link limitSlots} that no storage change still needs. */
export const hasRemovableSlotLimit = async (client: ClientBase): Promise<boolean> =>
  (await queryAutoSetting(client, setting))?.startsWith('+') === true &&
  !(await yieldsRows(client, 'SELECT FROM pg_replication_slots WHERE slot_name = $1', [shadowName]));

/** Reverts {@link limitSlots}. This is idempotent. */
export async function removeSlotLimit(client: ClientBase): Promise<void> {
  if (!(await hasRemovableSlotLimit(client))) return;
  await client.query(`ALTER SYSTEM RESET ${setting}`);
  await client.query('SELECT pg_reload_conf()');
}

/** A node that is down must not prevent a rollback. */
export async function removeSlotLimits(sessions: Sessions, cluster: ClusterSpec): Promise<void> {
  for (const { id } of cluster.nodes) await ifReachable(sessions.withClient(cluster, id, removeSlotLimit));
}
