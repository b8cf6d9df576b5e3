import { expect, it } from 'vitest';
import { NodeSpec } from '../../../../core/spec.js';
import type { NodeReport, NodeFacts } from '../../../../adapters/systems/postgres/upgrade/facts.js';
import { slotObstacles } from '../../../../adapters/systems/postgres/upgrade/slots.js';

type Slot = NodeFacts['logicalSlots'][number];
const cdc: Slot = { name: 'cdc', failover: false, synced: false, whole: true, active: false };
const archive = { name: 'barman', reader: 'archive', slot: 'barman', state: 'streaming' };

function answer(
  id: string,
  slot: Partial<Slot> | undefined,
  sync: Partial<NodeFacts['slotSync']> = {},
): NodeReport {
  const slotSync = { on: false, feedback: true, extension: false, waitsFor: '', ownSlot: '', ...sync };
  const logicalSlots = slot ? [{ ...cdc, ...slot }] : [];
  const isPrimary = id === 'a';
  const facts = {
    inRecovery: !isPrimary,
    logicalSlots,
    slotSync,
    physicalSlots: [],
    replication: isPrimary ? [archive] : [],
  };
  const spec = NodeSpec.parse({ id, address: `${id}:5432`, host: { kind: 'local' } });
  return { spec, facts: facts as unknown as NodeFacts };
}

const failover = { failover: true };
const extension = { extension: true };

it.each([
  ['the slot is missing on the replica', {}, answer('b', undefined), true],
  ['the replica has an unsynchronized slot of the same name', {}, answer('b', {}), true],
  [
    'PostgreSQL synchronizes the slot',
    failover,
    answer('b', { ...failover, synced: true }, { on: true }),
    false,
  ],
  [
    'the synchronized slot is not ready yet',
    failover,
    answer('b', { ...failover, synced: true, whole: false }, { on: true }),
    true,
  ],
  [
    'the slot is being recreated after a switchover',
    { ...failover, synced: true },
    answer('b', undefined, { on: true }),
    false,
  ],
  [
    'a leftover slot blocks synchronization',
    { ...failover, synced: true },
    answer('b', failover, { on: true }),
    true,
  ],
  ['pg_failover_slots has synchronized the slot', {}, answer('b', {}, extension), false],
  ['pg_failover_slots is still synchronizing', {}, answer('b', { active: true }, extension), true],
])('PG_LOGICAL_SLOTS: %s', (_, slot, replica, isLost) => {
  const codes = slotObstacles([answer('a', slot, { on: true }), replica], false).map((o) => o.code);
  expect(codes).toEqual(isLost ? ['PG_LOGICAL_SLOTS'] : []);
});

it('PG_LOGICAL_SLOTS: the current primary would not synchronize slots as a standby', () => {
  const replica = answer('b', { ...failover, synced: true }, { on: true });
  const [found] = slotObstacles([answer('a', failover, { feedback: false }), replica], false);
  expect(found).toMatchObject({ code: 'PG_LOGICAL_SLOTS', node: 'a', acceptAs: 'logical-slots-lost' });
  expect(found?.remedy).toBe(
    'On a, run: ALTER SYSTEM SET sync_replication_slots = on; ALTER SYSTEM SET hot_standby_feedback = on; SELECT pg_reload_conf();',
  );
});

it('PG_ARCHIVE_SLOT: under Patroni, reports the physical slot but not a copied logical slot', () => {
  const codes = slotObstacles([answer('a', {}), answer('b', {})], true).map((o) => o.code);
  expect(codes).toEqual(['PG_ARCHIVE_SLOT']);
});

it('PG_LOGICAL_SLOTS: advises waiting if every replica has a temporary copy', () => {
  const replica = answer('b', { ...failover, synced: true, whole: false }, { on: true });
  const remedyWith = (other: NodeReport) =>
    slotObstacles([answer('a', failover, { on: true }), replica, other], false)[0]?.remedy;
  expect(remedyWith(replica)).toMatch(/^Wait/);
  expect(remedyWith(answer('c', undefined))).toContain('primary_slot_name');
});
