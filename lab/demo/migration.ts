import { join } from 'node:path';
import { StorageMigrationSpec } from '../../core/kinds/major-upgrade/spec.js';
import type { PlannedFault } from '../faults.js';
import { makeMigrationSample } from '../scenario/migration.js';
import { startShoppers } from '../postgres/shoppers.js';
import { rollBackOnce } from './roll-back.js';
import { printHeading } from './print.js';
import type { DemoStage } from './stage.js';

const kills: readonly PlannedFault[] = [
  { activity: 'copyRanges', at: 'during', nth: 1 },
  { activity: 'hashRanges', at: 'during', nth: 1 },
  { activity: 'fenceSide', at: 'during', step: 'receiver-permitted', nth: 1 },
];

/**
 * Demonstrates a major upgrade from PostgreSQL 17.10 to 18.4 under eight writers while the worker is killed
 * three times. The run cuts over, rolls back, cuts over again and finalizes.
 */
export async function playMigration(stage: DemoStage): Promise<boolean> {
  const { client, work } = stage;
  printHeading(
    'Source cluster: PostgreSQL 17.10 with two replicas. Target cluster: PostgreSQL 18.4 with one replica and no data',
  );
  const directory = join(work, 'pair');
  const sample = await makeMigrationSample(
    { name: 'orders', directory, nodes: 3, destinationNodes: 2 },
    200_000,
  );
  stage.onCleanup(() => sample.destroy());
  const { cluster, destination } = sample;
  for (const node of [...cluster.nodes, ...destination.nodes]) console.log(`  ${node.id}  ${node.address}`);
  stage.plan(kills);

  const migration = StorageMigrationSpec.parse({
    name: 'orders-to-18',
    source: cluster.name,
    destination: destination.name,
    observe: { for: '20s' },
    probe: { writers: 8, interval: '5ms' },
  });
  const input = { cluster, destination, migration };
  const plan = await stage.show(() => client.planMigration(input));
  printHeading(
    'Upgrading while eight clients write continuously and four simulated shop customers place orders',
  );
  const handle = await client.startMigration({ ...input, expectPlan: plan.hash });
  const { source, destination: target } = sample.pair;
  const customers = startShoppers(
    [source, target].flatMap((side) => side.cluster.nodes.map(({ id }) => side.connection(id))),
    { count: 4, pauseMs: 20 },
  );
  stage.onCleanup(() => customers.leave());
  const passed = await stage.follow(handle, {
    expected: 'completed',
    kills: kills.length,
    // Including the observation period, clients write to the target for one minute.
    onApproval: rollBackOnce(40_000),
  });
  const lost = await customers.finish();
  console.log(`  Shop purchases and invoices: ${customers.confirmed()} acknowledged, ${lost.length} lost`);
  return passed && lost.length === 0;
}
