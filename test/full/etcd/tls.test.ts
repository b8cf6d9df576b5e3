import { expect, it } from 'vitest';
import { RollingUpgradeSpec } from '../../../core/kinds/rolling-upgrade/spec.js';
import { runEtcdScenario } from '../../../lab/scenario/etcd.js';
import { expectProof, startCounts } from '../../support/etcd/proof.js';
import { type Tls, withClientTls } from '../../support/etcd/tls.js';

it('R-PLAN-2, R-ROLL-5: upgrades over mutual TLS, and rejects a plan without a client certificate', async () => {
  const result = await runEtcdScenario({
    before: withClientTls,
    after: async ({ sample, cluster, client }) => {
      const upgrade = RollingUpgradeSpec.parse({ name: 'u', cluster: cluster.name, to: '3.6.16' });
      expect(await client.plan(cluster, upgrade)).toMatchObject({ kind: 'done', refusals: [] });
      const { ca } = cluster.settings['tls'] as Tls;
      const stranger = { ...cluster, settings: { ...cluster.settings, tls: { ca } } };
      const refused = await client.plan(stranger, upgrade);
      expect(refused.kind).toBe('refused');
      const rejecting = refused.refusals.filter((r) => r.code === 'AUTH_REFUSED').map((r) => r.node);
      expect(rejecting).toEqual(['etcd-1', 'etcd-2', 'etcd-3']);
      // Plaintext connections are still rejected.
      await expect(sample.status('etcd-1')).rejects.toThrow();
    },
  });
  expectProof(result.state, 'completed');
  expect(startCounts(result)).toEqual({ 'etcd-1': 1, 'etcd-2': 1, 'etcd-3': 1 });
  expect(result.state.switches).toMatchObject([{ how: 'by-last-node', to: '3.6' }]);
});
