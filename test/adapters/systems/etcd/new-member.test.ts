import { afterAll, beforeAll, expect, it } from 'vitest';
import type { ActivityDependencies } from '../../../../activities/effect.js';
import { makePlan } from '../../../../activities/kinds/rolling-upgrade/plan.js';
import { RollingUpgradeSpec } from '../../../../core/kinds/rolling-upgrade/spec.js';
import { createEtcdSampleCluster } from '../../../../lab/etcd/cluster.js';
import type { EtcdSampleCluster } from '../../../../lab/etcd/sample-cluster.js';
import { createLocalHost } from '../../../../adapters/hosts/local/host.js';
import { createEtcdSystem } from '../../../../adapters/systems/etcd/system.js';
import { createAdapters } from '../../../../adapters/registry/adapters.js';
import { ctx, noSecrets as secrets } from './fixture.js';
import { overrideHost } from '../../../support/hosts/overrides.js';

const replacements = { 'etcd-1': 'etcd-4', 'etcd-2': 'etcd-5', 'etcd-3': 'etcd-6' };
const local = createLocalHost();
let sample: EtcdSampleCluster;

beforeAll(async () => {
  sample = await createEtcdSampleCluster({ spares: Object.values(replacements) });
});
afterAll(() => sample.destroy());

function plan(withUnit: readonly string[]) {
  const { cluster } = sample;
  const host = overrideHost(local, ({ node }) =>
    withUnit.includes(node.id) ? { lifecycle: { usesServiceConfig: true } } : {},
  );
  const system = createEtcdSystem({ host, secrets });
  const deps = { ...createAdapters({ secrets }), secrets, temporal: 't', host, system: () => system };
  const upgrade = RollingUpgradeSpec.parse({
    name: 'u',
    cluster: cluster.name,
    to: '3.6.16',
    strategy: 'by-membership',
    replacements,
  });
  return makePlan(deps as unknown as ActivityDependencies, { cluster, upgrade }, ctx);
}

it('R-PLAN-2, R-ROLL-11: rejects by-membership if an old or new node is run by a service manager', async () => {
  expect(await plan([])).toMatchObject({ kind: 'possible', refusals: [] });
  for (const node of ['etcd-5', 'etcd-2']) {
    const { refusals } = await plan([node]);
    expect(refusals.find((r) => r.code === 'STRATEGY_UNSUPPORTED')?.message).toMatch(
      new RegExp(`"local".* ${node} `),
    );
  }
});
