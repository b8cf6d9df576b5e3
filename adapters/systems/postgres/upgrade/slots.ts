import { plural } from '../../../../core/format.js';
import type { Obstacle } from '../../../../core/index.js';
import { slotOf } from './switchover-slots.js';
import type { NodeReport, NodeFacts } from './facts.js';

/**
 * Reports replication slots that a switchover would lose, or that would block their consumers afterward.
 * @param managed Whether Patroni manages the cluster.
 */
export function slotObstacles(reports: readonly NodeReport[], managed: boolean): Obstacle[] {
  const nodes = reports.flatMap(({ spec, facts }) => (facts ? [{ id: spec.id, ...facts }] : []));
  const primary = nodes.find((n) => !n.inRecovery);
  if (!primary) return [];
  const replicas = nodes.filter((n) => n.inRecovery);
  return [
    ...logicalSlotsLost(primary, replicas, managed),
    // Without Patroni, rollgate creates the physical slots on the candidates, so archivers need no check.
    ...(managed ? [] : slotSyncDisabled(primary, replicas)),
    ...(managed ? archiveSlotsMissing(primary, replicas) : subscribersBlocked(primary, replicas)),
  ].map((obstacle) => ({ ...obstacle, switchoverOnly: true }));
}

type Node = NodeFacts & { readonly id: string };
type LogicalSlot = NodeFacts['logicalSlots'][number];

const dropStatements = (names: readonly string[]): string =>
  names.map((name) => `SELECT pg_drop_replication_slot('${name}');`).join(' ');

function logicalSlotsLost(primary: Node, replicas: readonly Node[], managed: boolean): Obstacle[] {
  const lost = primary.logicalSlots
    .map((slot) => ({
      slot,
      lacking: replicas.filter((r) => !survivesPromotion(slot, r, managed)).map((r) => r.id),
    }))
    .filter(({ lacking }) => lacking.length > 0 || replicas.length === 0);
  if (lost.length === 0) return [];
  const names = lost.map((l) => l.slot.name);
  const details = lost.map(
    ({ slot, lacking }) => `${slot.name} (missing on ${lacking.join(', ') || 'all other nodes'})`,
  );
  const stale = replicas.filter((r) => r.logicalSlots.some((s) => names.includes(s.name) && isStale(s)));
  // PostgreSQL keeps a copy temporary until the original has advanced past the copy's position.
  const isSynchronizing =
    replicas.length > 0 &&
    replicas.every((r) => names.every((name) => r.logicalSlots.some((s) => s.name === name && s.synced)));
  const setup = isSynchronizing
    ? 'Wait until the consumers have advanced. The replicas already have temporary copies of these slots, which then become permanent.'
    : 'Drop the slots, or recreate them on the new primary and resynchronize their subscribers afterward. PostgreSQL 17 and later can synchronize slots automatically. To use this, set the failover option of each slot with ALTER SUBSCRIPTION or the replication command ALTER_REPLICATION_SLOT, and enable sync_replication_slots and hot_standby_feedback on all nodes including the primary. Every replica also needs a physical slot in primary_slot_name, and dbname in primary_conninfo, which postgresql.auto.conf can override.';
  return [
    {
      code: 'PG_LOGICAL_SLOTS',
      node: primary.id,
      message: `${primary.id} has logical replication slots that a new primary would not have: ${details.join(', ')}. After the switchover, their subscribers stop receiving changes. The slots then retain WAL on ${primary.id} and can fill its disk unless you drop them with: ${dropStatements(names)}`,
      remedy:
        stale.length > 0
          ? `Drop the stale copies of these slots on ${stale.map((r) => r.id).join(', ')}. They are left over from an earlier switchover and are not being synchronized.`
          : setup,
      acceptAs: 'logical-slots-lost',
    },
  ];
}

/** Reports a primary whose settings would not synchronize its logical slots once it becomes a standby. */
function slotSyncDisabled(primary: Node, replicas: readonly Node[]): Obstacle[] {
  const copied = primary.logicalSlots.filter((slot) =>
    replicas.some((r) => r.logicalSlots.some((s) => s.name === slot.name && s.synced)),
  );
  const { on, feedback } = primary.slotSync;
  const lacking = [on ? '' : 'sync_replication_slots', feedback ? '' : 'hot_standby_feedback'].filter(
    (name) => name !== '',
  );
  if (copied.length === 0 || lacking.length === 0) return [];
  const settings = lacking.map((name) => `ALTER SYSTEM SET ${name} = on;`).join(' ');
  return [
    {
      code: 'PG_LOGICAL_SLOTS',
      node: primary.id,
      message: `after becoming a replica, ${primary.id} would not synchronize its logical slots (${copied.map((s) => s.name).join(', ')}) because ${lacking.join(' and ')} ${plural(lacking.length, 'is', 'are')} off`,
      remedy: `On ${primary.id}, run: ${settings} SELECT pg_reload_conf();`,
      acceptAs: 'logical-slots-lost',
    },
  ];
}

/**
 * Detects a failover slot left over from a standby's time as the primary. PostgreSQL does not synchronize
 * over an existing slot.
 */
const isStale = (slot: LogicalSlot): boolean => slot.failover && !slot.synced;

/** Returns whether a replica has, or will have, a copy of the slot that survives its promotion. */
function survivesPromotion(slot: LogicalSlot, { logicalSlots, slotSync }: Node, managed: boolean): boolean {
  const copy = logicalSlots.find((s) => s.name === slot.name);
  // A previous primary gets its copy once the subscriber advances, and the switchover waits for that.
  if (slot.synced && slotSync.on && !(copy && isStale(copy))) return true;
  // The copy must also be kept current, by PostgreSQL, Patroni or the `pg_failover_slots` extension.
  if (copy?.whole !== true) return false;
  return copy.synced || managed || (slotSync.extension && !copy.active);
}

/**
 * Reports entries of `synchronized_standby_slots` that no standby would use after a promotion. Subscribers of
 * failover slots would wait for them indefinitely.
 * https://www.postgresql.org/docs/17/runtime-config-replication.html#GUC-SYNCHRONIZED-STANDBY-SLOTS
 */
function subscribersBlocked(primary: Node, replicas: readonly Node[]): Obstacle[] {
  if (!primary.logicalSlots.some((s) => s.failover)) return [];
  const nodes = [primary, ...replicas];
  return replicas.flatMap(({ id, slotSync }) => {
    const named = slotSync.waitsFor.split(',').flatMap((name) => name.replaceAll(/[\s"]/g, '') || []);
    const available = nodes.filter((n) => n.id !== id).map((n) => n.slotSync.ownSlot || slotOf(n.id));
    const absent = named.filter((name) => !available.includes(name));
    if (absent.length === 0) return [];
    return [
      {
        code: 'PG_SYNCHRONIZED_SLOTS',
        node: id,
        message: `synchronized_standby_slots on ${id} lists ${absent.join(', ')}, which no other node would use after ${id} is promoted, so logical subscribers would wait indefinitely`,
        remedy: `To list the slots of the other nodes instead, run on ${id}: ${available.map((name) => `SELECT pg_create_physical_replication_slot('${name}');`).join(' ')} ALTER SYSTEM SET synchronized_standby_slots = '${available.join(', ')}'; SELECT pg_reload_conf();`,
      },
    ];
  });
}

function archiveSlotsMissing(primary: Node, replicas: readonly Node[]): Obstacle[] {
  return primary.replication.flatMap(({ name, reader, slot, state }) => {
    const lacking = replicas.filter((r) => slot !== null && !r.physicalSlots.includes(slot)).map((r) => r.id);
    if (reader !== 'archive' || state !== 'streaming' || slot === null || lacking.length === 0) return [];
    return [
      {
        code: 'PG_ARCHIVE_SLOT',
        subject: slot,
        node: primary.id,
        message: `${name} archives WAL from ${primary.id} through slot ${slot}, which is missing on ${lacking.join(', ')}. After the switchover, archiving would stop and the slot could fill the disk of ${primary.id}`,
        remedy: `Run "SELECT pg_create_physical_replication_slot('${slot}');" on ${lacking.join(', ')}. The new slot retains no WAL until it is used. After the switchover, run "${dropStatements([slot])}" on ${primary.id}.`,
        acceptAs: 'archive-left-behind',
      },
    ];
  });
}
