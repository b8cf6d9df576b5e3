import { expect, it } from 'vitest';
import { drainedNode, nodeSpec, outcomeOf } from '../../../core/index.js';
import { createSampleCluster } from '../../../lab/postgres/cluster.js';
import { sampleContext, sampleLaunch, type SampleCluster } from '../../../lab/postgres/sample-cluster.js';
import { inspectNodes } from '../../../lab/scenario/leftovers.js';
import { queryEachNode, queryNode, temporarySettings } from '../../../lab/scenario/restart.js';
import { runOn, type ScenarioContext } from '../../../lab/scenario/run.js';
import { createLocalHost } from '../../../adapters/hosts/local/host.js';

const node = 'pg-1';

/** Stops, upgrades and starts the node, like an external tool that is unaware of the run. */
async function updateExternally(sample: SampleCluster): Promise<void> {
  const { cluster } = sample;
  const [host, spec] = [createLocalHost(), nodeSpec(cluster, node)];
  const launch = sampleLaunch(spec);
  await host(spec).lifecycle.stop(launch, { timeoutMs: 60_000, pollMs: 20 }, sampleContext);
  // This exceeds `max_slot_wal_keep_size`, so the node can rejoin only if the run retains WAL.
  for (let i = 0; i < 3; i++)
    await queryNode(
      sample,
      'pg-2',
      "SELECT pg_create_restore_point('test')",
      'SELECT pg_switch_wal()',
      'CHECKPOINT',
    );
  await host(spec).software.install('17.10', cluster.artifacts['17.10'], launch, sampleContext);
  await host(spec).lifecycle.start(launch, sampleContext);
}

it('R-ROLL-4, 6, 7: the primary is drained, updated externally, and rejoins as a replica', async () => {
  const during = async ({ client, sample, cluster, until }: ScenarioContext): Promise<void> => {
    const { nodes } = await until('drained', (s) => drainedNode(s) === node);
    expect(nodes.map((n) => n.roleAfter)).toEqual(['replica', 'primary', 'replica']);
    // An interrupted script may repeat the request.
    await client.drain({ cluster, node });
    await updateExternally(sample);
    const state = await client.rejoin(cluster.name, node);
    expect(outcomeOf(state)).toBe('completed');
    await client.rejoin(cluster.name, node);
  };
  const { state, fired } = await runOn(
    {
      make: (where) => createSampleCluster({ ...where, settings: { max_slot_wal_keep_size: '16MB' } }),
      start: (client, cluster) => client.drain({ cluster, node }),
    },
    {
      // Kill the worker once before and once after the wait for the external update.
      faults: [
        { activity: 'drainNode', nth: 1, at: 'after' },
        // The first three calls are in the prepare step, and before and after the switchover.
        { activity: 'proveReplication', nth: 4, at: 'before' },
      ],
      during,
      after: async ({ sample }) => {
        expect(await queryEachNode(sample, temporarySettings)).toEqual([]);
        const seen = await inspectNodes(sample);
        expect(seen.map((n) => [n.version, n.primary, n.ours])).toEqual([
          ['17.10', false, []],
          ['17.5', true, []],
          ['17.5', false, []],
        ]);
      },
    },
  );
  expect(fired).toHaveLength(2);
  expect(state).toMatchObject({ borrowed: [], leftUndone: [] });
  expect(state.switchovers).toMatchObject([{ from: node, to: 'pg-2', result: 'done' }]);
});
