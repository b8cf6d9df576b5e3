import { expect, it } from 'vitest';
import { awaitedApproval, chaptersOf } from '../../../core/index.js';
import { withOnly } from '../../../core/with-only.js';
import { createSampleCluster } from '../../../lab/postgres/cluster.js';
import { withSpareNodes } from '../../../lab/postgres/spare-nodes.js';
import { inspectNodes } from '../../../lab/scenario/leftovers.js';
import { runOn } from '../../../lab/scenario/run.js';
import { runLog } from '../../machines/upgrade.js';
import * as spec from '../../../client/core.js';

const add = ['pg-2', 'pg-3'];

function pipelineOf(cluster: spec.ClusterSpec) {
  const base = { cluster: cluster.name, onFailure: 'rollback' };
  const common = { ...base, soak: '0s', probe: { writers: 1, interval: '200ms' } };
  const storage = {
    to: { checksums: true },
    nodes: ['pg-1'],
    feedFor: '0s',
    approvals: { before: ['restart/pg-1'] },
  };
  return {
    cluster,
    pipeline: spec.PipelineSpec.parse({ ...base, name: 'p', stages: ['g', 'm', 'u', 's'] }),
    stages: [
      { cluster, growth: spec.ClusterGrowthSpec.parse({ ...common, name: 'g', add }) },
      { cluster, maintenance: spec.MaintenanceSpec.parse({ ...common, name: 'm', nodes: ['pg-3'] }) },
      { cluster, upgrade: spec.RollingUpgradeSpec.parse({ ...common, name: 'u', to: '17.10' }) },
      { cluster, storageChange: spec.StorageChangeSpec.parse({ ...common, name: 's', ...storage }) },
    ],
  };
}

it('R-SWITCH-5: one rollback returns a grown, upgraded and converted cluster to a single server', async () => {
  const shape = { nodes: 1, synchronous: null, checksums: false };
  await runOn(
    {
      make: async (where) => withSpareNodes(await createSampleCluster({ ...where, ...shape }), add),
      start: (client, cluster) => client.startPipeline(pipelineOf(cluster)),
    },
    {
      inventory: true,
      during: async ({ until, handle }) => {
        await until('pg-1 has checksums', (s) => awaitedApproval(s) !== undefined);
        await handle.rollback({ by: 'the test' });
      },
      after: async ({ sample, cluster }, { state }) => {
        expect(state.pipeline?.stages.map((s) => s.outcome)).toEqual([
          'rolled-back',
          'completed',
          'rolled-back',
          'rolled-back',
        ]);
        for (const chapter of chaptersOf(state))
          expect(chapter).toMatchObject({ borrowed: [], leftUndone: [], writes: { lost: 0 } });
        expect(await inspectNodes({ ...sample, cluster: withOnly(cluster, ['pg-1']) })).toMatchObject([
          { primary: true, version: '17.5', synchronousStandbyNames: '', ours: [], idleSlots: [] },
        ]);
      },
    },
  );
});

it('a pipeline grows a server, applies a minor release and upgrades the cluster in place', async () => {
  const shape = { nodes: 1, synchronous: null, artifacts: ['17.10', '18.4'] } as const;
  await runOn(
    {
      make: async (where) => withSpareNodes(await createSampleCluster({ ...where, ...shape }), add),
      start(client, cluster) {
        const { pipeline, stages } = pipelineOf(cluster);
        const inPlace = spec.InPlaceUpgradeSpec.parse({
          name: 'i',
          cluster: cluster.name,
          method: 'pg-upgrade',
          to: '18',
          cutover: { approval: false, maxWritePause: '10m' },
          approveFinalize: false,
        });
        return client.startPipeline({
          cluster,
          pipeline: { ...pipeline, stages: ['g', 'u', 'i'] },
          stages: [...stages.filter((s) => 'growth' in s || 'upgrade' in s), { cluster, inPlace }],
        });
      },
    },
    {
      inventory: true,
      after: async ({ sample }, { state }) => {
        expect(state.pipeline?.outcome, runLog(state)).toBe('completed');
        for (const chapter of chaptersOf(state))
          expect(chapter).toMatchObject({ leftUndone: [], writes: { lost: 0 } });
        expect((await inspectNodes(sample)).map(({ version }) => version)).toEqual(['18.4', '18.4', '18.4']);
      },
    },
  );
});
