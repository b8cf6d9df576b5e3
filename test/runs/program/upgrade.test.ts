import { describe, expect, it } from 'vitest';
import { outcomeOf } from '../../../core/index.js';
import { runShelfScenario } from '../../../lab/scenario/shelf.js';
import { runLog } from '../../machines/upgrade.js';

describe('a third-party service with a custom adapter', () => {
  it('R-OWN-1: is upgraded from 1.0.0 to 2.0.0 with one switchover and no lost writes', async () => {
    const { state } = await runShelfScenario({
      after: async ({ sample, cluster }, { state: ended }) => {
        expect(outcomeOf(ended), runLog(ended)).toBe('completed');
        for (const { id } of cluster.nodes)
          expect(await sample.admin(id, 'status')).toContain('version=2.0.0\n');
      },
    });
    expect(state.switchovers).toHaveLength(1);
    expect(state.writes).toMatchObject({ lost: 0, linearizability: { verdict: 'linearizable' } });
  });
});
