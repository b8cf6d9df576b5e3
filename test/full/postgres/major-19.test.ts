import { describe, expect, it } from 'vitest';
import { outcomeOf, type RunState } from '../../../core/index.js';
import { debianVersion } from '../../../lab/postgres/binaries.js';
import { createSampleCluster } from '../../../lab/postgres/cluster.js';
import { shop } from '../../../lab/postgres/shop.js';
import { withSpareNodes } from '../../../lab/postgres/spare-nodes.js';
import { newDisk } from '../../../lab/postgres/storage.js';
import { startInPlace } from '../../../lab/scenario/crash/postgres-in-place.js';
import { sampleGrowth } from '../../../lab/scenario/postgres-growth.js';
import { queryEachNode, queryNode, runRestartScenario } from '../../../lab/scenario/restart.js';
import { runOn, type ScenarioSteps } from '../../../lab/scenario/run.js';
import { runLog } from '../../machines/upgrade.js';

const to = await debianVersion(19);

const after: NonNullable<ScenarioSteps['after']> = async ({ sample }, { state }: { state: RunState }) => {
  expect([outcomeOf(state), state.writes?.lost], runLog(state)).toEqual(['completed', 0]);
  expect(state.writes?.acknowledged).toBeGreaterThan(0);
  expect(await queryEachNode(sample, "SELECT current_setting('server_version_num')::int / 10000")).toEqual([
    19, 19, 19,
  ]);
};

describe.each(['14.23', '18.4'] as const)('from %s to 19', (version) => {
  it('upgrades in place', () =>
    runOn(
      {
        async make(where) {
          const sample = await createSampleCluster({ ...where, version, artifacts: [to] });
          await newDisk(sample);
          // Version 19 rewrites the multixacts, and transfers large objects differently.
          await queryNode(
            sample,
            'pg-1',
            shop(2000),
            "CREATE TABLE locked AS SELECT lo_from_bytea(0, 'kept') AS object, 0 AS n",
            'BEGIN; SELECT FROM locked FOR SHARE; SAVEPOINT s; UPDATE locked SET n = 1; COMMIT',
            'CHECKPOINT',
          );
          return sample;
        },
        start: (client, cluster) =>
          startInPlace(client, cluster, { to: '19', transferMode: 'link', approveFinalize: false }),
      },
      {
        async after(context, result) {
          await after(context, result);
          expect(
            await queryEachNode(context.sample, "SELECT encode(lo_get(object), 'escape') || n FROM locked"),
          ).toEqual(['kept1', 'kept1', 'kept1']);
        },
      },
    ));
});

it('restarts a cluster on version 19', () =>
  runRestartScenario({
    sample: { version: to, artifacts: [to] },
    pending: ['max_connections = 120'],
    after,
  }));

it('grows a cluster on version 19', () => {
  const add = ['pg-2', 'pg-3'];
  return runOn(
    {
      make: async (where) =>
        withSpareNodes(
          await createSampleCluster({ ...where, version: to, artifacts: [to], nodes: 1, synchronous: null }),
          add,
        ),
      start: (client, cluster) => client.startGrowth({ cluster, growth: sampleGrowth(cluster, { add }) }),
    },
    { after },
  );
});
