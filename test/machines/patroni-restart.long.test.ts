import { expect, it } from 'vitest';
import { outcomeOf } from '../../core/index.js';
import { onMachine } from '../../lab/machines/machine.js';
import { describeClientReport } from '../../lab/patroni/clients.js';
import { callPatroniApi } from '../../lab/patroni/cluster.js';
import { createServedCluster, type ServedCluster } from '../../lab/scenario/patroni.js';
import { sampleRestart, temporarySettings } from '../../lab/scenario/restart.js';
import {
  runOn,
  type ScenarioContext,
  type ScenarioResult,
  type ScenarioSteps,
} from '../../lab/scenario/run.js';
import { runLog } from './upgrade.js';

const sql = (machine: number, statement: string): Promise<string> =>
  onMachine(machine, `psql -U postgres -XAtc "${statement}"`);
const sqlOnAll = (statement: string): Promise<string[]> =>
  Promise.all([1, 2, 3].map((n) => sql(n, statement)));

/** Changes the dynamic configuration immediately before the run starts. */
const maintain = (
  config: object,
  fields: object,
  steps: ScenarioSteps<ServedCluster>,
): Promise<ScenarioResult> =>
  runOn(
    {
      make: createServedCluster,
      async start(client, cluster) {
        await callPatroniApi('n1', 'config', config);
        return client.startMaintenance({ cluster, maintenance: sampleRestart(cluster, fields) });
      },
    },
    steps,
  );

async function expectCompleted(
  { sample }: ScenarioContext<ServedCluster>,
  { state }: ScenarioResult,
): Promise<void> {
  const report = await sample.clients.finish();
  console.log(runLog(state), state.plan?.notes, describeClientReport(report));
  expect(outcomeOf(state)).toBe('completed');
  expect([report.lost, report.errors]).toEqual([0, {}]);
  expect(await sqlOnAll(temporarySettings)).toEqual(['', '', '']);
  for (const { id } of sample.cluster.nodes)
    expect(await callPatroniApi(id, 'patroni')).not.toHaveProperty('pending_restart');
}

it('lowers one limit and raises another under Patroni without a failover', async () => {
  const parameters = { max_connections: 90, max_wal_senders: 12, track_commit_timestamp: 'on' };
  const { state } = await maintain(
    { postgresql: { parameters } },
    {},
    {
      async after(context, result) {
        await expectCompleted(context, result);
        for (const [name, value] of Object.entries(parameters))
          expect(await sqlOnAll(`SHOW ${name}`)).toEqual([value, value, value].map(String));
        expect(await callPatroniApi('n1', 'patroni')).toMatchObject({ role: 'primary', timeline: 1 });
      },
    },
  );
  expect(state.plan?.nodes[0]?.pendingSettings).toBe(Object.keys(parameters).join(', '));
  expect(state.steps.map(({ id }) => id).slice(1, -1)).toEqual([
    'restart-first/n2',
    'restart-first/n3',
    'restart-first/n1',
    'restart/n2',
    'restart/n3',
  ]);
});
