import { expect, it } from 'vitest';
import { awaitedApproval, outcomeOf } from '../../core/index.js';
import { SwitchoverSpec } from '../../core/kinds/switchover/spec.js';
import { describeClientReport } from '../../lab/patroni/clients.js';
import { callPatroniApi, untilCleanedUp } from '../../lab/patroni/cluster.js';
import { createServedCluster, type ServedCluster } from '../../lab/scenario/patroni.js';
import { runOn, type ScenarioSetup } from '../../lab/scenario/run.js';
import { runLog } from './upgrade.js';

const switchoverOf = (fields: object): ScenarioSetup<ServedCluster> => ({
  make: createServedCluster,
  start: (client, cluster) =>
    client.startRun({
      cluster,
      switchover: SwitchoverSpec.parse({
        name: 's',
        cluster: cluster.name,
        onFailure: 'wait',
        probe: { writers: 2, interval: '50ms' },
        ...fields,
      }),
    }),
});

async function expectServedBy(sample: ServedCluster, primary: string): Promise<void> {
  await untilCleanedUp(sample);
  const report = await sample.clients.finish();
  console.log(describeClientReport(report));
  expect(report.lost).toBe(0);
  for (const { id } of sample.cluster.nodes)
    expect(await callPatroniApi(id, 'patroni')).toMatchObject({
      state: 'running',
      role: id === primary ? 'primary' : 'replica',
    });
}

it.each(['n2', 'n3'])('promotes %s under Patroni, behind HAProxy and PgBouncer', async (to) => {
  await runOn(switchoverOf({ to }), {
    async after({ sample }, { state }) {
      expect(outcomeOf(state), runLog(state)).toBe('completed');
      expect(state.switchovers).toMatchObject([{ from: 'n1', to, result: 'done' }]);
      expect(state.writes).toMatchObject({ lost: 0 });
      await expectServedBy(sample, to);
    },
  });
});

it('switches back in a rollback', async () => {
  await runOn(switchoverOf({ approvals: { before: ['finish'] } }), {
    async during({ until, handle }) {
      await until('the primary has moved', (s) => awaitedApproval(s)?.step === 'finish');
      await handle.rollback({ by: 'the test' });
    },
    async after({ sample }, { state }) {
      expect(outcomeOf(state), runLog(state)).toBe('rolled-back');
      expect(state.switchovers).toMatchObject([{ from: 'n1' }, { to: 'n1', result: 'done' }]);
      expect(state.writes).toMatchObject({ lost: 0 });
      await expectServedBy(sample, 'n1');
    },
  });
});
