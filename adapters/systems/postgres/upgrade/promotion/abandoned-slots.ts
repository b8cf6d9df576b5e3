import type { ClusterSpec, NodeId } from '../../../../../core/index.js';
import type { FollowUp } from '../../../../../core/ports/consumers.js';
import type { Sessions } from '../../server/sessions.js';
import { firstColumn, queryNodes } from '../preflight/query-nodes.js';

const unsynchronized = `
  SELECT slot_name::text FROM pg_replication_slots s
   WHERE pg_is_in_recovery() AND slot_type = 'logical' AND NOT temporary AND NOT active
     AND (to_jsonb(s)->>'synced')::bool IS NOT TRUE ORDER BY 1`;

/**
 * Returns follow-up tasks for the idle logical slots on previous primaries. The slots are not dropped,
 * because a subscriber can still read its remaining changes after a failback, or from the standby in version
 * 16 and later.
 */
export async function findAbandonedSlots(
  sessions: Sessions,
  cluster: ClusterSpec,
  nodes: readonly NodeId[],
): Promise<FollowUp[]> {
  const { results, unreachable } = await queryNodes(sessions, cluster, nodes, firstColumn(unsynchronized));
  return [
    ...results.flatMap(([node, slots]) =>
      slots.map((slot) => ({
        what: `The logical slot ${slot} retains WAL on the previous primary ${node}. Drop the slot on ${node} unless it is still in use`,
        command: `SELECT pg_drop_replication_slot('${slot}');`,
      })),
    ),
    ...unreachable.map(({ node = '' }) => ({
      what: `The previous primary ${node} was unreachable. Check it for logical slots that retain WAL`,
      command: "SELECT slot_name FROM pg_replication_slots WHERE slot_type = 'logical' AND NOT active;",
    })),
  ];
}
