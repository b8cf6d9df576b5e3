import type { ClusterSpec, Obstacle } from '../../../../../core/index.js';
import { ifReachable } from '../../server/primary.js';
import { queryValues } from '../../server/query.js';
import { isManaged, type Sessions } from '../../server/sessions.js';
import { primarySlotName, slotOf } from '../switchover-slots.js';

/** A slot without `restart_lsn` has never been used, or its client can no longer catch up. */
const inactiveSlots = `
  SELECT slot_name::text FROM pg_replication_slots
   WHERE slot_type = 'physical' AND NOT active AND restart_lsn IS NOT NULL
     AND NOT starts_with(slot_name, 'rollgate_') AND NOT pg_is_in_recovery() ORDER BY 1`;

/** Reports the primary's slots that may belong to a disconnected replica that is not in the cluster file. */
export async function inactiveSlotRisks(sessions: Sessions, cluster: ClusterSpec): Promise<Obstacle[]> {
  // Patroni lists its disconnected members.
  if (isManaged(cluster)) return [];
  const replies = await Promise.all(
    cluster.nodes.map(({ id }) =>
      ifReachable(
        sessions.withClient(cluster, id, async (client) => ({
          id,
          own: [slotOf(id), await primarySlotName(client)],
          inactive: await queryValues<string>(client, inactiveSlots),
        })),
      ),
    ),
  );
  const nodes = replies.flatMap((reply) => reply ?? []);
  // An unreachable node fails other checks, and any slot could be its own.
  if (nodes.length < replies.length) return [];
  return nodes.flatMap(({ id, inactive }) =>
    inactive
      .filter((slot) => !nodes.some(({ own }) => own.includes(slot)))
      .map((slot) => ({
        code: 'PG_REPLICA_LEFT_OUT',
        node: id,
        cause: 'disconnected-replica',
        subject: slot,
        message: `physical replication slot ${slot} on ${id} is inactive and belongs to no node in the cluster file. If a disconnected replica uses the slot, rollgate would neither upgrade nor reconfigure that replica`,
        remedy: `Reconnect the slot's client, and add it to the cluster file if it is a replica. If the slot is obsolete, run "SELECT pg_drop_replication_slot('${slot}');" on ${id}.`,
        acceptAs: 'replicas-left-out',
        switchoverOnly: true,
      })),
  );
}
