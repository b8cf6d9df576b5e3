import { join } from 'node:path';
import { RollingUpgradeSpec } from '../../core/kinds/rolling-upgrade/spec.js';
import { prepareGoTool } from '../etcd/binaries.js';
import { createEtcdSampleCluster } from '../etcd/cluster.js';
import type { PlannedFault } from '../faults.js';
import { printHeading } from './print.js';
import type { DemoStage } from './stage.js';

const kills: readonly PlannedFault[] = [
  { activity: 'drainNode', at: 'during', nth: 1 },
  { activity: 'settlePrimary', at: 'after', nth: 1 },
];

/**
 * Demonstrates upgrading a three-member etcd cluster from 3.5 to 3.6 under eight writers while the worker is
 * killed twice. The run needs approval before the last member, which raises the cluster version. The demo
 * then downgrades the cluster.
 */
export async function playEtcd(stage: DemoStage): Promise<boolean> {
  const { client, work } = stage;
  const onProgress = (line: string): void => console.log(`  ${line}`);
  printHeading('etcd 3.5.35: three members');
  const { program } = await prepareGoTool('linearizability', onProgress);
  const sample = await createEtcdSampleCluster({
    directory: join(work, 'cluster'),
    name: 'config',
    onProgress,
  });
  stage.onCleanup(() => sample.destroy());
  const { cluster } = sample;
  for (const node of cluster.nodes) console.log(`  ${node.id}  ${node.address}`);
  stage.plan(kills, { ROLLGATE_HISTORY_CHECKER: program });

  const run = async (name: string, to: string, killed: number): Promise<boolean> => {
    const upgrade = RollingUpgradeSpec.parse({
      name,
      cluster: 'config',
      to,
      onFailure: 'rollback',
      soak: '1s',
      switch: { approval: true, burnIn: '2s' },
      probe: { writers: 8, interval: '10ms' },
    });
    const plan = await stage.show(() => client.plan(cluster, upgrade));
    printHeading(`Changing the version to ${to} while eight clients write continuously`);
    const handle = await client.start({ cluster, upgrade, expectPlan: plan.hash });
    return stage.follow(handle, { expected: 'completed', kills: killed });
  };
  const upgraded = await run('config-3.6.16', '3.6.16', kills.length);
  if (!upgraded) return false;
  printHeading('Downgrade to etcd 3.5.35');
  return run('config-3.5.35', '3.5.35', 0);
}
