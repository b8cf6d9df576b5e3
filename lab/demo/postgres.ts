import { join } from 'node:path';
import { RollingUpgradeSpec } from '../../core/kinds/rolling-upgrade/spec.js';
import type { PlannedFault } from '../faults.js';
import { withBrokenTarget } from '../postgres/binaries.js';
import { createSampleCluster } from '../postgres/cluster.js';
import { printHeading } from './print.js';
import type { DemoStage } from './stage.js';

const kills: readonly PlannedFault[] = [
  { activity: 'drainNode', at: 'during', nth: 1 },
  { activity: 'settlePrimary', at: 'during', step: 'promote', nth: 1, node: 'pg-1' },
  { activity: 'installArtifact', at: 'during', nth: 1, node: 'pg-1' },
];

/**
 * Demonstrates upgrading three PostgreSQL nodes from 17.5 to 17.10 under eight writers while the worker is
 * killed three times. With `fail`, the target version does not start and the run rolls back.
 */
export async function playPostgres(stage: DemoStage, { fail }: { fail: boolean }): Promise<boolean> {
  const { client, work } = stage;
  printHeading('PostgreSQL 17.5: three nodes with synchronous replication (ANY 1)');
  const sample = await createSampleCluster({ directory: join(work, 'cluster'), name: 'orders' });
  stage.onCleanup(() => sample.destroy());
  const cluster = fail ? await withBrokenTarget(sample.cluster, work, 'dies') : sample.cluster;
  for (const node of cluster.nodes) console.log(`  ${node.id}  ${node.address}`);

  stage.plan(fail ? [] : kills);
  const upgrade = RollingUpgradeSpec.parse({
    name: 'orders-17.10',
    cluster: 'orders',
    to: '17.10',
    onFailure: 'rollback',
    soak: '2s',
    timeouts: fail ? { start: '15s' } : {},
    probe: { writers: 8, interval: '5ms' },
  });
  const plan = await stage.show(() => client.plan(cluster, upgrade));
  printHeading('Upgrading while eight clients write continuously');
  if (!fail)
    console.log(
      '  The demo kills its only worker three times. One kill interrupts the switchover, so writes stop until the worker has restarted.',
    );
  const handle = await client.start({ cluster, upgrade, expectPlan: plan.hash });
  return stage.follow(handle, {
    expected: fail ? 'rolled-back' : 'completed',
    kills: fail ? 0 : kills.length,
  });
}
