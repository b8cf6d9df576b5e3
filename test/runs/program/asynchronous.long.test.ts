import { expect, it } from 'vitest';
import { outcomeOf, awaitedApproval } from '../../../core/index.js';
import { RollingUpgradeSpec } from '../../../core/kinds/rolling-upgrade/spec.js';
import { runOn } from '../../../lab/scenario/run.js';
import { runLog } from '../../machines/upgrade.js';
import { createValkeyReplication } from '../../support/valkey-replication.js';

it('R-OWN-1: upgrades and rolls back Valkey, repointing its replicas, without losing writes', async () => {
  let needReplicas: (count: number) => Promise<void>;
  const { state } = await runOn(
    {
      async make(where) {
        const sample = await createValkeyReplication(where);
        needReplicas = async (count) => {
          for (const { id } of sample.cluster.nodes) {
            await sample.call(id, 'CONFIG', 'SET', 'min-replicas-to-write', String(count));
            await sample.call(id, 'CONFIG', 'REWRITE');
          }
        };
        return sample;
      },
      start: async (client, cluster) => {
        const fields = {
          name: 'u',
          cluster: cluster.name,
          to: '9.1.0',
          soak: '200ms',
          onFailure: 'rollback',
          probe: { writers: 4, interval: '10ms' },
          approvals: { before: ['finish'] },
        };
        await expect.poll(() => client.workers(), { timeout: 120_000, interval: 500 }).not.toEqual([]);
        const { refusals } = await client.plan(cluster, RollingUpgradeSpec.parse(fields));
        expect(refusals).toMatchObject([
          { code: 'ASYNCHRONOUS_STORE', acceptAs: 'asynchronous-replication' },
        ]);
        const upgrade = RollingUpgradeSpec.parse({ ...fields, accept: ['asynchronous-replication'] });
        await needReplicas(2);
        expect((await client.plan(cluster, upgrade)).refusals[0]?.message).toContain(
          'min-replicas-to-write is 2',
        );
        await needReplicas(1);
        return client.start({ cluster, upgrade });
      },
    },
    {
      during: async ({ sample, cluster, handle, until }) => {
        await until('all nodes are on the target', (s) => awaitedApproval(s)?.step === 'finish');
        for (const { id } of cluster.nodes) expect(await sample.version(id)).toBe('9.1.0');
        await handle.rollback({ by: 'the test' });
      },
      after: async ({ sample, cluster }, { state: ended }) => {
        expect(outcomeOf(ended), runLog(ended)).toBe('rolled-back');
        for (const { id } of cluster.nodes) expect(await sample.version(id)).toBe('9.0.3');
        expect(await sample.info('n1', 'connected_slaves')).toBe('2');
        expect(await sample.call('n1', 'KEYS', '*')).toBe('rollgate:group');
        await sample.node('n1', 'stop');
        await sample.node('n1', 'start');
        await expect.poll(() => sample.info('n1', 'role'), { timeout: 60_000 }).toBe('master');
      },
    },
  );
  expect(state.switchovers.map((s) => s.result)).toEqual(['done', 'done']);
  expect(state.writes).toMatchObject({ lost: 0, resurrected: 0 });
  expect(state.writes?.acknowledged).toBeGreaterThan(100);
  // Only the uninvolved replica is repointed in each switchover. No node started as a second primary,
  // although none had `replicaof` in its configuration file.
  expect(state.timeline.filter((e) => e.text.includes('was configured to replicate'))).toHaveLength(2);
});
