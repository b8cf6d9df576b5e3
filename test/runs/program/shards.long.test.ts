import { expect, it } from 'vitest';
import { outcomeOf, awaitedApproval } from '../../../core/index.js';
import { runShelfScenario } from '../../../lab/scenario/shelf.js';
import type { ShelfCluster } from '../../../lab/shelf/cluster.js';
import { runLog } from '../../machines/upgrade.js';

async function expectVersion(sample: ShelfCluster, version: string): Promise<void> {
  for (const { id } of sample.cluster.nodes)
    expect(await sample.admin(id, 'status')).toContain(`version=${version}\n`);
}

it('R-OWN-3: upgrades and rolls back two shards, with separate switchovers and write ledgers', async () => {
  const { state } = await runShelfScenario({
    sample: { shards: 2 },
    upgrade: { soak: '0ms', approvals: { before: ['finish'] } },
    during: async ({ sample, until, handle }) => {
      await until('both are upgraded', (s) => awaitedApproval(s)?.step === 'finish');
      await expectVersion(sample, '2.0.0');
      await handle.rollback({ by: 'the test' });
    },
    after: async ({ sample }, { state: ended }) => {
      expect(outcomeOf(ended), runLog(ended)).toBe('rolled-back');
      await expectVersion(sample, '1.0.0');
    },
  });
  expect(state.switchovers.map((s) => s.group).sort()).toEqual(['s1', 's1', 's2', 's2']);
  expect(state.writes).toMatchObject({ lost: 0, linearizability: { verdict: 'linearizable' } });
  const proofs = state.writes?.groups?.map((g) => [g.id, g.lost, g.acknowledged > 0, g.writeGaps.length > 0]);
  expect(proofs).toEqual([
    ['s1', 0, true, true],
    ['s2', 0, true, true],
  ]);
});
