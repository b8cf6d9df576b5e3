import { join } from 'node:path';
import { prepareGoTool } from '../etcd/binaries.js';
import { createValkeyCluster } from '../valkey/cluster.js';
import { killsAroundSwitchovers, valkeyDowngrade, valkeyUpgrade } from '../valkey/upgrade.js';
import { printHeading } from './print.js';
import type { DemoStage } from './stage.js';

const kills = killsAroundSwitchovers('b1');

/**
 * Demonstrates upgrading Valkey Cluster from 9.0 to 9.1, shard by shard, under sixteen writers while the
 * worker is killed twice. The demo then downgrades the cluster.
 */
export async function playValkey(stage: DemoStage): Promise<boolean> {
  const { client, work } = stage;
  const onProgress = (line: string): void => console.log(`  ${line}`);
  printHeading('Valkey Cluster 9.0.3: three shards with three nodes each, managed through a Python adapter');
  const { program } = await prepareGoTool('linearizability', onProgress);
  const sample = await createValkeyCluster({ directory: join(work, 'cluster'), onProgress });
  stage.onCleanup(() => sample.destroy());
  const { cluster } = sample;
  for (const node of cluster.nodes) console.log(`  ${node.id}  ${node.address}  shard ${node.group}`);
  stage.plan(kills, { ROLLGATE_HISTORY_CHECKER: program });

  const run = async (fields: object, killed: number): Promise<boolean> => {
    const upgrade = valkeyUpgrade(cluster, fields);
    const plan = await stage.show(() => client.plan(cluster, upgrade));
    printHeading(
      `Changing the version to ${upgrade.to} while sixteen clients write continuously, each to one shard`,
    );
    const handle = await client.start({ cluster, upgrade, expectPlan: plan.hash });
    return stage.follow(handle, { expected: 'completed', kills: killed });
  };
  if (!(await run({}, kills.length))) return false;
  printHeading('Downgrade to Valkey 9.0, which can read the data files of 9.1');
  return run(valkeyDowngrade, 0);
}
