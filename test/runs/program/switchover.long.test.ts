import { expect, it } from 'vitest';
import { outcomeOf } from '../../../core/index.js';
import { runShelfScenario } from '../../../lab/scenario/shelf.js';
import type { ShelfCluster } from '../../../lab/shelf/cluster.js';
import { runLog } from '../../machines/upgrade.js';

async function leadersOf(sample: ShelfCluster): Promise<string[]> {
  const leaders: string[] = [];
  for (const { id } of sample.cluster.nodes)
    if ((await sample.admin(id, 'status')).includes('role=leader')) leaders.push(id);
  return leaders;
}

it('transfers the leadership of one shard to the requested node, and leaves the other shard alone', async () => {
  const switchover: { to?: string } = {};
  let leadersBefore: string[];
  await runShelfScenario({
    sample: { shards: 2 },
    switchover,
    async before(sample) {
      leadersBefore = await leadersOf(sample);
      switchover.to = sample.cluster.nodes.findLast(({ id }) => !leadersBefore.includes(id))?.id ?? '';
      return sample.cluster;
    },
    async after({ sample }, { state }) {
      expect(outcomeOf(state), runLog(state)).toBe('completed');
      expect(state.switchovers).toMatchObject([{ group: 's2', from: leadersBefore[1], result: 'done' }]);
      expect(await leadersOf(sample)).toEqual([leadersBefore[0], switchover.to]);
      expect(state.writes).toMatchObject({ lost: 0 });
    },
  });
});

it('lets a service without leadership transfer elect a leader, and restarts the previous one', async () => {
  let leadersBefore: string[];
  await runShelfScenario({
    sample: { lacks: ['leadership-transfer'] },
    switchover: {},
    async before(sample) {
      leadersBefore = await leadersOf(sample);
      return sample.cluster;
    },
    async after({ sample }, { state }) {
      expect(outcomeOf(state), runLog(state)).toBe('completed');
      expect(state.switchovers).toMatchObject([{ from: leadersBefore[0], result: 'done' }]);
      expect(await leadersOf(sample)).toEqual([expect.not.stringContaining(leadersBefore[0] ?? '')]);
      expect(state.writes).toMatchObject({ lost: 0 });
    },
  });
});
