import { expect, it } from 'vitest';
import { outcomeOf } from '../../../core/index.js';
import { SwitchoverSpec } from '../../../core/kinds/switchover/spec.js';
import { runOn, type ScenarioSetup } from '../../../lab/scenario/run.js';
import { createDeployment, type Deployment } from '../../../lab/valkey/deployment.js';
import { runLog } from '../../machines/upgrade.js';
import { expectRolesSurviveRestart, startWriters } from '../../support/valkey-writer.js';

const switchoverOf = (
  options: Parameters<typeof createDeployment>[0],
  fields: object,
): ScenarioSetup<Deployment> => ({
  make: (where) => createDeployment({ ...where, ...options }),
  start: (client, cluster) =>
    client.startRun({
      cluster,
      switchover: SwitchoverSpec.parse({
        name: 's',
        cluster: cluster.name,
        onFailure: 'rollback',
        accept: ['asynchronous-replication'],
        probe: { writers: 2, interval: '50ms' },
        ...fields,
      }),
    }),
});

it('promotes the requested replica, and Sentinel directs its clients there', async () => {
  let writers: ReturnType<typeof startWriters>;
  await runOn(switchoverOf({ product: 'redis', sentinels: 3 }, { to: 'n3' }), {
    before(sample) {
      writers = startWriters(sample);
      return sample.cluster;
    },
    async after({ sample }, { state }) {
      expect(outcomeOf(state), runLog(state)).toBe('completed');
      expect(state.writes).toMatchObject({ lost: 0, resurrected: 0 });
      await writers.expectSentinelClientWrites();
      await expectRolesSurviveRestart(sample, 'n3');
      await writers.expectNoneLost('n3');
    },
  });
});

it('switches over one shard in cluster mode', async () => {
  await runOn(switchoverOf({ mode: 'cluster', shards: 2, nodesEach: 2 }, { from: 'b1' }), {
    async after({ sample, cluster }, { state }) {
      expect(outcomeOf(state), runLog(state)).toBe('completed');
      expect(state.writes).toMatchObject({ lost: 0, resurrected: 0 });
      const roles = await Promise.all(cluster.nodes.map(({ id }) => sample.info(id, 'role')));
      expect(roles).toEqual(['master', 'slave', 'slave', 'master']);
    },
  });
});
