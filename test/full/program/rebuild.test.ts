import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { outcomeOf } from '../../../core/index.js';
import { runShelfScenario } from '../../../lab/scenario/shelf.js';
import { runLog } from '../../machines/upgrade.js';

it('R-FORM-5: an adapter on the hosts rebuilds a node with a corrupt Raft log from a snapshot', async () => {
  await runShelfScenario({
    sample: { version: '2.0.0' },
    growth: { rebuild: ['n1'] },
    before: async (sample) => {
      await sample.admin('n2', 'transfer', 'n2');
      await sample.admin('n2', 'put', 'color', 'green');
      // From this point, a joining node receives a snapshot.
      await sample.admin('n2', 'level', '2');
      await sample.node('n1', 'stop');
      await writeFile(join(sample.directory, 'n1/data/raft.db'), 'damaged');
      return { ...sample.cluster, settings: { ...sample.cluster.settings, runs: 'node' } };
    },
    after: async ({ sample }, { state }) => {
      expect(state.plan?.refusals).toEqual([]);
      expect(outcomeOf(state), runLog(state)).toBe('completed');
      expect(state.writes).toMatchObject({ lost: 0, linearizability: { verdict: 'linearizable' } });
      expect(await sample.admin('n1', 'get', '--stale', 'color')).toBe('green\n');
      const kept = state.nodes.find((n) => n.id === 'n1')?.kept ?? '';
      expect(await readFile(join(kept, 'raft.db'), 'utf8')).toBe('damaged');
    },
  });
});
