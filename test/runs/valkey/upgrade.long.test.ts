import { appendFile, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { awaitedApproval, outcomeOf } from '../../../core/index.js';
import { sampleRestart } from '../../../lab/scenario/restart.js';
import { runOn, type ScenarioSetup } from '../../../lab/scenario/run.js';
import { createDeployment, type Deployment } from '../../../lab/valkey/deployment.js';
import { valkeyUpgrade } from '../../../lab/valkey/upgrade.js';
import { runLog } from '../../machines/upgrade.js';
import { configFileOf, editConfigFiles } from '../../support/valkey-config.js';
import { expectRolled } from '../../support/valkey.js';
import { expectRolesSurviveRestart, startWriters } from '../../support/valkey-writer.js';

const upgradeOf = (
  options: Parameters<typeof createDeployment>[0],
  fields: object,
): ScenarioSetup<Deployment> => ({
  make: (where) => createDeployment({ ...where, ...options }),
  start: (client, cluster) =>
    client.start({
      cluster,
      upgrade: valkeyUpgrade(cluster, { probe: { writers: 2, interval: '50ms' }, ...fields }),
    }),
});

it('upgrades Redis 7.2 to 7.4 with Sentinel, passwords and min-replicas-to-write, despite a worker crash', async () => {
  let writers: ReturnType<typeof startWriters>;
  const deployment = { product: 'redis', sentinels: 3, config: ['min-replicas-to-write 1'] } as const;
  await runOn(upgradeOf(deployment, { to: '7.4.7', approvals: { before: ['finish'] } }), {
    faults: [{ activity: 'settlePrimary', at: 'during', nth: 1, node: 'n1', step: 'announce' }],
    async during({ sample, handle, until }) {
      writers = startWriters(sample);
      const { plan } = await until('all nodes are upgraded', (s) => awaitedApproval(s)?.step === 'finish');
      await expect(handle.rollback({ by: 'the test' })).rejects.toMatchObject({ code: 'CONTROL_REFUSED' });
      await handle.approve({ by: 'the test', step: 'finish', planHash: plan?.hash ?? '' });
    },
    async after({ sample }, { state, fired }) {
      expect(outcomeOf(state), runLog(state)).toBe('completed');
      expect(fired).toHaveLength(1);
      expect(state.plan?.pointOfNoReturn).toMatch(/^switchover\//);
      expect(state.writes).toMatchObject({ lost: 0, resurrected: 0 });
      await writers.expectSentinelClientWrites();
      await expectRolesSurviveRestart(sample, 'n2');
      for (const { id } of sample.cluster.nodes) expect(await sample.version(id)).toBe('7.4.7');
      await writers.expectNoneLost('n2');
    },
  });
});

it.each([
  { product: 'redis', from: '7.2.11', to: '7.4.7', before: 'switchover', resyncs: true, sentinels: 0 },
  { product: 'valkey', from: '9.0.3', to: '9.1.0', before: 'finish', resyncs: false, sentinels: 3 },
] as const)(
  'rolls back $product $to before the $before step',
  async ({ product, from, to, before, resyncs, sentinels }) => {
    let writers: ReturnType<typeof startWriters>;
    let expectEditApplied: () => Promise<void>;
    const accept = ['asynchronous-replication', 'min-replicas-lowered'];
    await runOn(
      upgradeOf(
        { product, sentinels, config: ['min-replicas-to-write 2'] },
        { to, accept, approvals: { before: [before] } },
      ),
      {
        async before(sample) {
          expectEditApplied = await editConfigFiles(sample);
          return sample.cluster;
        },
        async during({ sample, handle, until }) {
          writers = startWriters(sample);
          await until('the run waits for approval', (s) => awaitedApproval(s) !== undefined);
          expect(await sample.version('n3')).toBe(to);
          await handle.rollback({ by: 'the test' });
        },
        async after({ sample }, { state }) {
          expect(outcomeOf(state), runLog(state)).toBe('rolled-back');
          expect(state.writes).toMatchObject({ lost: 0, resurrected: 0 });
          await expectRolesSurviveRestart(sample, 'n1');
          await expectEditApplied();
          for (const { id } of sample.cluster.nodes) {
            expect(await sample.version(id)).toBe(from);
            expect(await sample.call(id, 'CONFIG', 'GET', 'min-replicas-to-write')).toMatch(/\n2$/);
          }
          const files = await readdir(join(sample.directory, 'n3', 'data'));
          expect(files.some((name) => name.startsWith(`dump.rdb.rollgate-${to}`))).toBe(resyncs);
          await writers.expectNoneLost('n1');
        },
      },
    );
  },
);

it('upgrades two shards in cluster mode', async () => {
  let expectEditApplied: () => Promise<void>;
  const accept = ['asynchronous-replication', 'sole-replica-down'];
  await runOn(upgradeOf({ mode: 'cluster', shards: 2, nodesEach: 2 }, { accept }), {
    async before(sample) {
      expectEditApplied = await editConfigFiles(sample);
      return sample.cluster;
    },
    async after(context, { state }) {
      await expectRolled(context, state, '9.1.0');
      await expectEditApplied();
    },
  });
});

it('restarts a cache without persistence, and never promotes a replica with priority 0', async () => {
  let writers: ReturnType<typeof startWriters>;
  const fields = { ifPending: false, accept: ['asynchronous-replication', 'no-persistence'] };
  await runOn(
    {
      make: (where) => createDeployment({ ...where, config: ['appendonly no', 'save ""'] }),
      start: (client, cluster) =>
        client.startMaintenance({ cluster, maintenance: sampleRestart(cluster, fields) }),
    },
    {
      async before(sample) {
        await sample.call('n2', 'CONFIG', 'SET', 'replica-priority', '0');
        await appendFile(configFileOf(sample, 'n2'), 'replica-priority 0\n');
        writers = startWriters(sample);
        return sample.cluster;
      },
      async after(_, { state }) {
        expect(outcomeOf(state), runLog(state)).toBe('completed');
        expect(state.switchovers.map(({ to }) => to)).toEqual(['n3']);
        await writers.expectNoneLost('n3');
      },
    },
  );
});
