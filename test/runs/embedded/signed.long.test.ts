import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Client } from '@temporalio/client';
import { expect, it, onTestFinished } from 'vitest';
import { RollingUpgradeSpec } from '../../../core/kinds/rolling-upgrade/spec.js';
import type { RunState } from '../../../core/index.js';
import { awaitedApproval, outcomeOf } from '../../../core/run/status.js';
import { openRequestAuth } from '../../../worker/embedded/auth/index.js';
import { inCheckout } from '../../../lab/checkout.js';
import { createSampleCluster } from '../../../lab/postgres/cluster.js';
import { connectLoopback } from '../../../adapters/temporal/connection.js';
import { newUser } from './fixture.js';
import { queryStatus } from '../../../adapters/temporal/executions.js';

const slowPoll = { timeout: 600_000, interval: 2000 };

async function userWithCluster() {
  const sample = await createSampleCluster({ name: 'orders' });
  onTestFinished(() => sample.destroy());
  const user = await newUser();
  await writeFile(join(user.home, 'cluster.yaml'), sample.yaml);
  return { ...user, sample };
}

it('a launcher upgrades PostgreSQL with signed requests, and an unsigned approval has no effect', async () => {
  const { directory, sample, succeed, status } = await userWithCluster();
  await succeed('list --embedded');
  const { address } = await status();
  const { connection } = connectLoopback(address);
  onTestFinished(() => connection.close());
  const auth = await openRequestAuth(directory);
  const dataConverter = { payloadCodecs: auth.payloadCodecs() };
  const owner = new Client({ connection, dataConverter, interceptors: auth.clientInterceptors });
  const launcher = await owner.workflow.start('rollingUpgrade', {
    workflowId: 'launcher',
    taskQueue: 'rollgate',
    args: [
      {
        cluster: sample.cluster,
        upgrade: RollingUpgradeSpec.parse({
          name: 'u',
          cluster: 'orders',
          to: '17.10',
          soak: '0s',
          approvals: { before: ['switchover'] },
        }),
      },
    ],
  });
  const result = launcher.result();
  const unsigned = new Client({ connection }).workflow.getHandle('rollgate/orders');
  const approval = async () => awaitedApproval(await queryStatus<RunState>(unsigned));
  await Promise.race([result, expect.poll(approval, slowPoll).toBeDefined()]);

  await unsigned.signal('approve');
  await expect(unsigned.executeUpdate('rollback')).rejects.toMatchObject({ cause: { type: 'USAGE' } });
  expect(await approval()).toBeDefined();
  expect(JSON.stringify(await unsigned.query('__temporal_workflow_metadata'))).toContain('pg-1');
  expect(await (await unsigned.describe()).staticSummary()).toContain('17.10');

  await launcher.signal('approve');
  expect(outcomeOf((await result) as RunState)).toBe('completed');
  const history = JSON.stringify(await unsigned.fetchHistory());
  expect(history).toContain('"standBy"');
  expect(history).not.toContain('rejected activity');
});

it("a release train upgrades PostgreSQL with signed requests and the user's codec", async () => {
  const { home, succeed } = await userWithCluster();
  const spec = { to: '17.10', waves: [{ clusters: 'others', soak: '0s' }], lookEvery: '1s' };
  const train = { apiVersion: 'rollgate/v1', kind: 'ReleaseTrain', metadata: { name: 'fleet' }, spec };
  await writeFile(join(home, 'train.yaml'), JSON.stringify(train));
  const env = { ROLLGATE_EMBEDDED: '1', ROLLGATE_CODEC: inCheckout('test/support/codec.mjs') };
  await succeed('start -f train.yaml -f cluster.yaml', env);
  await succeed('train watch fleet', env);
  expect((await succeed('status orders', env)).stdout).toMatch(/completed/i);
});
