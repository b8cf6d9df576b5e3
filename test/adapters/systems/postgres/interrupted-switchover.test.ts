import { MockActivityEnvironment } from '@temporalio/testing';
import { expect, it, onTestFinished } from 'vitest';
import { createActivities } from '../../../../activities/index.js';
import { ClusterGrowthSpec } from '../../../../core/kinds/cluster-growth/spec.js';
import { nodeSpec, type Plan } from '../../../../core/index.js';
import { RollingUpgradeSpec } from '../../../../core/kinds/rolling-upgrade/spec.js';
import { StorageChangeSpec } from '../../../../core/kinds/storage-change/spec.js';
import { wireDependencies } from '../../../../worker/wiring.js';
import { realCluster } from './fixture.js';

it('R-SAGA-1: upgrades, growth and storage changes plan to recover a switchover that a terminated run left unfinished', async () => {
  const real = await realCluster({ checksums: false });
  onTestFinished(() => real.dispose());
  const { cluster, ctx } = real;
  const admitted = {
    mode: 'cluster',
    checkpoint: 'admitted',
    runId: 'old',
    at: new Date().toISOString(),
    resumeHint: '',
  } as const;
  await real.host(nodeSpec(cluster, 'pg-2')).data.writeMode(admitted, ctx);

  const activities = createActivities(wireDependencies({ artifacts: real.sample.directory, temporal: 't' }));
  const document = { name: 'again', cluster: cluster.name };
  const input = {
    cluster,
    runId: 'new',
    upgrade: RollingUpgradeSpec.parse({ ...document, to: '17.10' }),
    growth: ClusterGrowthSpec.parse({ ...document, rebuild: ['pg-2'], restart: true }),
    storageChange: StorageChangeSpec.parse({ ...document, to: { checksums: true } }),
  };
  const expectRecovery = async () => {
    for (const name of ['makePlan', 'makeGrowthPlan', 'makeStoragePlan'] as const) {
      const plan: Plan = await new MockActivityEnvironment().run(() => activities[name](input));
      expect.soft(plan.cutOff, `${name}: ${plan.refusals.map((r) => r.code).join()}`).toEqual(['default']);
    }
  };

  const options = { timeoutMs: 60_000, pollMs: 20, epoch: 1, heir: 'pg-2' };
  const fence = await real.switchover.fence(cluster, 'pg-1', options, ctx);
  await expectRecovery();
  await real.switchover.promote(cluster, 'pg-2', fence, { ...options, begun: false }, ctx);
  await expectRecovery();
});
