import { expect, it } from 'vitest';
import { currentFailure, outcomeOf } from '../../core/index.js';
import { onMachine } from '../../lab/machines/machine.js';
import { withTasks } from '../../lab/machines/maintenance.js';
import { until as waitUntil } from '../../lab/postgres/sample-cluster.js';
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
  console.log(describeClientReport(report));
  expect(outcomeOf(state), runLog(state)).toBe('completed');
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
  expect(state.plan?.notes).toContainEqual(expect.stringMatching(/max_connections .*100.*90/));
  expect(state.plan?.nodes[0]?.pendingSettings).toBe(Object.keys(parameters).join(', '));
  expect(state.steps.map(({ id }) => id).slice(1, -1)).toEqual([
    'restart-first/n2',
    'restart-first/n3',
    'restart-first/n1',
    'restart/n2',
    'restart/n3',
  ]);
});

it('switches over while settings that Patroni passes on the command line are pending on the primary', async () => {
  const parameters = { wal_level: 'logical', max_replication_slots: 16, track_commit_timestamp: 'on' };
  const { state } = await maintain(
    { postgresql: { parameters } },
    {},
    {
      async after(context, result) {
        await expectCompleted(context, result);
        for (const [name, value] of Object.entries(parameters))
          expect(await sqlOnAll(`SHOW ${name}`)).toEqual([value, value, value].map(String));
      },
    },
  );
  expect(state.switchovers).toMatchObject([{ from: 'n1', result: 'done' }]);
});

/** Gives Patroni's service a copy of glibc that reports version 2.99, once the test allows the task to continue. */
const updateGlibc = String.raw`
  until [ -e /run/continue ]; do sleep 0.2; done
  mkdir -p /opt/glibc /run/systemd/system/patroni.service.d
  perl -0777 -pe 's/(?<!GLIBC_)2\.\d\d\x00/2.99\x00/g' /usr/lib/*-linux-gnu/libc.so.6 >/opt/glibc/libc.so.6
  printf '[Service]\nEnvironment=LD_LIBRARY_PATH=/opt/glibc\n' >/run/systemd/system/patroni.service.d/glibc.conf
  systemctl daemon-reload`;

/** The test hosts have only the C locales, for which PostgreSQL reports no version. */
const addLocale = `ln -sfn C.utf8 /usr/lib/locale/en_US.utf8`;

it('retains WAL without a member slot, blocks on a new glibc, and continues once that is acknowledged', async () => {
  const config = {
    member_slots_ttl: 0,
    postgresql: { parameters: { wal_keep_size: '16MB', max_connections: 120 } },
  };
  const fields = { task: 'glibc', ifPending: false, onFailure: 'wait', accept: [] as string[] };
  const { state } = await maintain(config, fields, {
    async before({ cluster }) {
      for (const n of [1, 2, 3])
        await onMachine(n, `${addLocale}; cat >/opt/update-glibc <<'X'${updateGlibc}\nX`);
      await sql(1, "CREATE COLLATION english (locale = 'en_US.utf8')");
      return withTasks(cluster, { glibc: { command: ['/bin/sh', '/opt/update-glibc'], runAs: 'root' } });
    },
    async during(context) {
      await context.until('n2 is stopped', (s) => 'current' in s && s.current?.stage === 'task');
      const slots = "SELECT count(*) FROM pg_replication_slots WHERE slot_name = 'n2'";
      await waitUntil('Patroni has dropped the slot', async () => (await sql(1, slots)) === '0', 90_000);
      for (let i = 0; i < 4; i++)
        await sql(1, "SELECT pg_create_restore_point('test'); SELECT pg_switch_wal(); CHECKPOINT");
      for (const n of [1, 2, 3]) await onMachine(n, 'touch /run/continue');

      const blocked = await context.until(
        'the run is blocked',
        (s) => s.status.kind === 'blocked' || ('current' in s && s.current?.node !== 'n2'),
      );
      expect(currentFailure(blocked), runLog(blocked)).toMatchObject({
        code: 'PG_COLLATIONS',
        step: 'maintain/n2',
      });
      await context.handle.rollback({ by: 'the test' });
      const ended = await context.handle.result();
      expect([outcomeOf(ended), ended.switchovers], runLog(ended)).toEqual(['rolled-back', []]);
      fields.accept.push('collation-versions');
      await context.startAgain();
    },
    async after(context, result) {
      await expectCompleted(context, result);
      expect(await sqlOnAll('SHOW max_connections')).toEqual(['120', '120', '120']);
    },
  });
  expect(state.switchovers).toMatchObject([{ from: 'n1', result: 'done' }]);
  expect(state.followUps).toMatchObject([{ command: expect.stringMatching(/^reindexdb/) as string }]);
}, 900_000);
