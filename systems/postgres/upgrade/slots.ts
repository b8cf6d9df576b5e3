import { plural } from '../../../core/format.js';
import type { Obstacle } from '../../../core/index.js';
import { slotOf } from './carry-slots.js';
import type { Answer, NodeFacts } from './facts.js';

/** Replication slots that do not follow to a new primary, or would hold up who follows. */
export function slotObstacles(answers: readonly Answer[], managed: boolean): Obstacle[] {
  const nodes = answers.flatMap(({ spec, facts }) => (facts ? [{ id: spec.id, ...facts }] : []));
  const primary = nodes.find((n) => !n.inRecovery);
  if (!primary) return [];
  const replicas = nodes.filter((n) => n.inRecovery);
  return [
    ...logicalSlotsLost(primary, replicas, managed),
    // Patroni cares for the physical ones. Otherwise a switchover makes them.
    ...(managed ? [] : copiesGivenUp(primary, replicas)),
    ...(managed ? archivesLeftBehind(primary, replicas) : subscribersHeld(primary, replicas)),
  ].map((obstacle) => ({ ...obstacle, switchoverOnly: true }));
}

type Node = NodeFacts & { readonly id: string };
type LogicalSlot = NodeFacts['logicalSlots'][number];

const dropping = (names: readonly string[]): string =>
  names.map((name) => `SELECT pg_drop_replication_slot('${name}');`).join(' ');

function logicalSlotsLost(primary: Node, replicas: readonly Node[], managed: boolean): Obstacle[] {
  const lost = primary.logicalSlots
    .map((slot) => ({ slot, lacking: replicas.filter((r) => !follows(slot, r, managed)).map((r) => r.id) }))
    .filter(({ lacking }) => lacking.length > 0 || replicas.length === 0);
  if (lost.length === 0) return [];
  const names = lost.map((l) => l.slot.name);
  const each = lost.map(
    ({ slot, lacking }) => `${slot.name} (missing on ${lacking.join(', ') || 'all other nodes'})`,
  );
  const stale = replicas.filter((r) => r.logicalSlots.some((s) => names.includes(s.name) && isStale(s)));
  return [
    {
      code: 'PG_LOGICAL_SLOTS',
      node: primary.id,
      message: `${primary.id} has logical replication slots that a new primary would not have: ${each.join(', ')}. After the switchover, their subscribers stop receiving changes. The slots then retain WAL on ${primary.id} and can fill its disk unless you drop them with: ${dropping(names)}`,
      remedy:
        stale.length > 0
          ? `Drop the stale copies of these slots on ${stale.map((r) => r.id).join(', ')}. They are left over from an earlier switchover and are not being synchronized.`
          : 'Drop the slots, or recreate them on the new primary and resynchronize their subscribers afterward. PostgreSQL 17 and later can synchronize slots automatically. To use this, set failover = true on each slot, enable sync_replication_slots and hot_standby_feedback on all nodes including the primary, and add dbname to primary_conninfo on every replica.',
      acceptAs: 'logical-slots-lost',
    },
  ];
}

/** The present primary is a standby afterwards, and is asked for a copy like the others. */
function copiesGivenUp(primary: Node, replicas: readonly Node[]): Obstacle[] {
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

/** A standby cannot make such a slot: it was the primary, and the server does not synchronise what is there already. */
const isStale = (slot: LogicalSlot): boolean => slot.failover && !slot.synced;

/** Whether a replica keeps a copy of the slot, with which it can become the primary. */
function follows(slot: LogicalSlot, { logicalSlots, slotSync }: Node, managed: boolean): boolean {
  const copy = logicalSlots.find((s) => s.name === slot.name);
  // After a promotion the former primary gets its copy as soon as a subscriber reads on: a switchover waits for it.
  if (slot.synced && slotSync.on && !(copy && isStale(copy))) return true;
  if (copy?.whole !== true) return false;
  return copy.synced || managed || (slotSync.extension && !copy.active);
}

/**
 * Subscribers of slots with `failover` get nothing before each of these has it, and wait for ever for one that is not there:
 * https://www.postgresql.org/docs/17/runtime-config-replication.html#GUC-SYNCHRONIZED-STANDBY-SLOTS
 */
function subscribersHeld(primary: Node, replicas: readonly Node[]): Obstacle[] {
  if (!primary.logicalSlots.some((s) => s.failover)) return [];
  const nodes = [primary, ...replicas];
  return replicas.flatMap(({ id, slotSync }) => {
    const named = slotSync.waitsFor.split(',').flatMap((name) => name.replaceAll(/[\s"]/g, '') || []);
    const there = nodes.filter((n) => n.id !== id).map((n) => n.slotSync.ownSlot || slotOf(n.id));
    const absent = named.filter((name) => !there.includes(name));
    if (absent.length === 0) return [];
    return [
      {
        code: 'PG_SYNCHRONIZED_SLOTS',
        node: id,
        message: `synchronized_standby_slots on ${id} lists ${absent.join(', ')}, which no other node would use after ${id} is promoted, so logical subscribers would wait indefinitely`,
        remedy: `To list the slots of the other nodes instead, run on ${id}: ${there.map((name) => `SELECT pg_create_physical_replication_slot('${name}');`).join(' ')} ALTER SYSTEM SET synchronized_standby_slots = '${there.join(', ')}'; SELECT pg_reload_conf();`,
      },
    ];
  });
}

function archivesLeftBehind(primary: Node, replicas: readonly Node[]): Obstacle[] {
  return primary.replication.flatMap(({ name, reader, slot, state }) => {
    const lacking = replicas.filter((r) => slot !== null && !r.physicalSlots.includes(slot)).map((r) => r.id);
    if (reader !== 'archive' || state !== 'streaming' || slot === null || lacking.length === 0) return [];
    return [
      {
        code: 'PG_ARCHIVE_SLOT',
        subject: slot,
        node: primary.id,
        message: `${name} archives WAL from ${primary.id} through slot ${slot}, which is missing on ${lacking.join(', ')}. After the switchover, archiving would stop and the slot could fill the disk of ${primary.id}`,
        remedy: `Run "SELECT pg_create_physical_replication_slot('${slot}');" on ${lacking.join(', ')}. The new slot retains no WAL until it is used. After the switchover, run "${dropping([slot])}" on ${primary.id}.`,
        acceptAs: 'archive-left-behind',
      },
    ];
  });
}
