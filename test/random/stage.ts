import { StorageChangeSpec } from '../../core/index.js';
import { createSampleCluster } from '../../lab/postgres/cluster.js';
import type { SampleCluster } from '../../lab/postgres/sample-cluster.js';
import { withSpareNodes } from '../../lab/postgres/spare-nodes.js';
import { sampleGrowth } from '../../lab/scenario/postgres-growth.js';
import { sampleUpgrade, type Stage } from '../../lab/scenario/run.js';
import type { RandomRun } from './generate.js';

const rules = { any: undefined, first: 'FIRST 1 (*)', nobody: null };

/** The real cluster of a random run, and how that run is started. @param dataOf the disk of a node that has one of its own */
export function stageOf(plan: RandomRun, dataOf: (node: string) => string | undefined): Stage<SampleCluster> {
  const { kind, nodes, commits, approvals, onFailure } = plan;
  const [add = [], rebuild = []] = [plan.add, plan.rebuild].map((some) => some.map((i) => `pg-${i + 1}`));
  const fields = {
    ...{ approvals: { before: approvals }, onFailure },
    timeouts: { gate: '30s', drain: '20s', start: '30s', rejoin: '30s' },
    accept: { any: [], first: ['old-storage-rests'], nobody: ['asynchronous-replication'] }[commits],
  };
  return {
    async make(where) {
      const shape = { nodes: nodes - add.length, synchronous: rules[commits], checksums: kind !== 'storage' };
      const sample = await createSampleCluster({ ...where, ...shape, dataOf });
      return kind === 'upgrade' ? sample : withSpareNodes(sample, add);
    },
    start(client, cluster) {
      switch (kind) {
        case 'upgrade':
          return client.start({ cluster, upgrade: sampleUpgrade(cluster, fields) });
        case 'growth':
          return client.startGrowth({
            cluster,
            growth: sampleGrowth(cluster, { ...fields, add, rebuild, catchUp: '30s' }),
          });
        case 'storage': {
          const change = {
            name: 's',
            cluster: cluster.name,
            to: { checksums: true },
            feedFor: '500ms',
            soak: '500ms',
          };
          return client.startStorageChange({
            cluster,
            storageChange: StorageChangeSpec.parse({ ...change, ...fields }),
          });
        }
      }
    },
  };
}
