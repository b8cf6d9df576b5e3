import { join } from 'node:path';
import { expect, it } from 'vitest';
import { outcomeOf } from '../../../core/index.js';
import { inCheckout } from '../../../lab/checkout.js';
import { runShelfScenario } from '../../../lab/scenario/shelf.js';
import { runLog } from '../../machines/upgrade.js';

it('R-OWN-1: a host with only the lifecycle, software and lock ports upgrades a service through its adapter', async () => {
  const script = inCheckout('lab/shelf/node.sh');
  const { state } = await runShelfScenario({
    env: { ROLLGATE_PLUGINS: inCheckout('docs/examples/minimal-host.mjs') },
    before: ({ cluster, directory }) =>
      Promise.resolve({
        ...cluster,
        nodes: cluster.nodes.map((node) => ({
          ...node,
          host: { kind: 'minimal', script, directory: join(directory, node.id) },
        })),
      }),
    after: async ({ sample, cluster }, { state: ended }) => {
      expect(outcomeOf(ended), runLog(ended)).toBe('completed');
      for (const { id, host } of cluster.nodes) {
        expect(host.kind).toBe('minimal');
        expect(await sample.admin(id, 'status')).toContain('version=2.0.0\n');
      }
    },
  });
  expect(state.switchovers).toHaveLength(1);
  expect(state.writes).toMatchObject({ lost: 0, linearizability: { verdict: 'linearizable' } });
});
