import { expect, it } from 'vitest';
import { type NodeId, outcomeOf, awaitedApproval } from '../../../core/index.js';
import { runShelfScenario } from '../../../lab/scenario/shelf.js';
import type { ShelfCluster } from '../../../lab/shelf/cluster.js';
import { runLog } from '../../machines/upgrade.js';

const strategy = { strategy: 'by-membership', replacements: { n1: 'n4', n2: 'n5', n3: 'n6' } };

async function listOf(sample: ShelfCluster, node: NodeId, list: 'members' | 'voters'): Promise<string[]> {
  const status = await sample.admin(node, 'status');
  return (new RegExp(`^${list}=(.*)$`, 'm').exec(status)?.[1] ?? '').split(',').sort();
}

it('R-ROLL-11, R-OWN-1: new nodes replace the old ones, which do not rejoin', async () => {
  const { state } = await runShelfScenario({
    sample: { spares: 3 },
    upgrade: strategy,
    after: async ({ sample }, { state: ended }) => {
      expect(outcomeOf(ended), runLog(ended)).toBe('completed');
      const fresh = ['n4', 'n5', 'n6'];
      expect(await listOf(sample, 'n4', 'members')).toEqual(fresh);
      expect(await listOf(sample, 'n4', 'voters')).toEqual(fresh);
      expect(await Promise.all(['n1', 'n2', 'n3'].map((id) => sample.node(id, 'status')))).toEqual([
        '',
        '',
        '',
      ]);
      // Simulate an operator who restarts a removed node.
      await sample.node('n1', 'start');
      for (let i = 0; i < 20; i++) await sample.admin('n5', 'put', 'a', `${i}`);
      expect(await listOf(sample, 'n5', 'members')).toEqual(fresh);
      expect(await sample.admin('n1', 'status')).not.toContain('role=leader');
    },
  });
  expect(state.switchovers).toHaveLength(1);
  expect(state.writes).toMatchObject({ lost: 0 });
  const added = state.steps.map((s) => s.id).filter((id) => /^(add|remove|switchover)/.test(id));
  expect(added.at(-2)).toBe('switchover/default');
  expect(added).toHaveLength(7);
});

it('R-SAGA-5, R-OWN-1: a rollback rejoins the old nodes with their previous data', async () => {
  const { state } = await runShelfScenario({
    sample: { spares: 3 },
    upgrade: { ...strategy, approvals: { before: ['finish'] } },
    during: async ({ sample, until, handle }) => {
      await until('all have come', (s) => awaitedApproval(s)?.step === 'finish');
      // The probe's clients must have moved from the old nodes to the new ones.
      const written = async () => (await sample.admin('n4', 'list', 'rollgate/ledger/')).length;
      const before = await written();
      await expect.poll(written, { timeout: 100_000, interval: 500 }).toBeGreaterThan(before);
      await handle.rollback({ by: 'the test' });
    },
    after: async ({ sample }, { state: ended }) => {
      expect(outcomeOf(ended), runLog(ended)).toBe('rolled-back');
      const old = ['n1', 'n2', 'n3'];
      expect(await listOf(sample, 'n1', 'members')).toEqual(old);
      for (const id of old) expect(await sample.admin(id, 'status')).toContain('version=1.0.0\n');
    },
  });
  expect(state.writes).toMatchObject({ lost: 0 });
  expect(state.leftUndone).toEqual([]);
});

it('R-ROLL-11, R-OWN-1: replaces the members of a service without transfer or replica reads', async () => {
  const { state } = await runShelfScenario({
    sample: { spares: 3, lacks: ['leadership-transfer', 'replica-reads'] },
    upgrade: { ...strategy, probe: { writers: 1, interval: '500ms' } },
  });
  expect(outcomeOf(state), runLog(state)).toBe('completed');
  expect(state.switchovers).toMatchObject([{ result: 'done' }]);
  expect(state.writes).toMatchObject({ lost: 0 });
  expect(state.plan?.notes.join()).toContain('replicas serve no reads');
});
