import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { NodeId } from '../../core/index.js';
import { RollingUpgradeSpec } from '../../core/kinds/rolling-upgrade/spec.js';
import { onMachine } from '../machines/machine.js';
import { queryColumn, createMachineCluster, unit } from '../machines/postgres-cluster.js';
import { clusterDocument } from '../postgres/configuration.js';
import { invalidateSlot } from '../postgres/invalidate-slot.js';
import { until } from '../postgres/sample-cluster.js';
import { sampleGrowth } from '../scenario/postgres-growth.js';
import { printHeading } from './print.js';
import type { DemoStage } from './stage.js';

const load = { soak: '1s', probe: { writers: 8, interval: '20ms' } };
const digest = "SELECT count(*) || ' orders, md5 ' || md5(string_agg(item, '' ORDER BY id)) FROM orders";

/**
 * Demonstrates growing a standalone PostgreSQL server under systemd into a synchronous three-host cluster,
 * upgrading it, and rebuilding a replica.
 */
export async function playGrow(stage: DemoStage): Promise<boolean> {
  const { client, work } = stage;
  printHeading(
    'One standalone PostgreSQL 17.5 server under systemd, and two Debian hosts with PostgreSQL installed but no data',
  );
  const sample = await createMachineCluster({
    directory: join(work, 'cluster'),
    name: 'orders',
    single: true,
  });
  stage.onCleanup(() => sample.destroy());
  const { cluster } = sample;
  await mkdir(sample.directory, { recursive: true });
  await writeFile(join(sample.directory, 'cluster.yaml'), clusterDocument(cluster));
  const query = async (node: NodeId, statement: string): Promise<string> =>
    (await queryColumn(sample, node, statement)).join();
  await query(
    'n1',
    'CREATE TABLE orders AS SELECT id, md5(random()::text) AS item FROM generate_series(1, 500000) id',
  );
  const orders = await query('n1', digest);
  console.log(`  n1  ${orders}`);

  stage.plan([{ activity: 'fillNode', nth: 1, at: 'after' }]);
  const grow = async (
    action: 'add' | 'rebuild',
    nodes: readonly NodeId[],
    kills: number,
  ): Promise<boolean> => {
    printHeading(`rollgate grow cluster.yaml --${action} ${nodes.join(' ')}`);
    const growth = sampleGrowth(cluster, { ...load, name: action, [action]: nodes });
    const plan = await stage.show(() => client.planGrowth({ cluster, growth }));
    printHeading('Running the plan while eight clients write continuously');
    return stage.follow(await client.startGrowth({ cluster, growth, expectPlan: plan.hash }), {
      expected: 'completed',
      kills,
    });
  };
  if (!(await grow('add', ['n2', 'n3'], 1))) return false;

  printHeading('Rolling upgrade of the three-node cluster: 17.5 → 17.10');
  const upgrade = RollingUpgradeSpec.parse({ ...load, name: 'to-17.10', cluster: 'orders', to: '17.10' });
  if (!(await stage.follow(await client.start({ cluster, upgrade }), { expected: 'completed', kills: 0 })))
    return false;

  const primary = (await query('n2', 'SELECT pg_is_in_recovery()')) === 'false' ? 'n2' : 'n3';
  printHeading(`Stopping replica n1 until primary ${primary} has removed WAL that n1 still needs`);
  await onMachine(1, `systemctl stop ${unit}`);
  await invalidateSlot((statement) => queryColumn(sample, primary, statement), 'n1');
  await onMachine(1, `systemctl start ${unit}`);
  await until('the plan reports PG_LOG_GONE', async () => {
    const { refusals } = await client.plan(cluster, { ...upgrade, to: '17.5' });
    const walMissing = refusals.find((r) => r.code === 'PG_LOG_GONE');
    if (walMissing) console.log(`  The plan is refused: ${walMissing.message}\n  ${walMissing.remedy}`);
    return walMissing !== undefined;
  });
  if (!(await grow('rebuild', ['n1'], 0))) return false;

  printHeading('Verifying the version, replication setting and data on each node');
  const expected = `17.10  ANY 1 ("n1", "n2", "n3")  ${orders}`;
  for (const { id } of cluster.nodes) {
    const values = await Promise.all(
      ['SHOW server_version', 'SHOW synchronous_standby_names', digest].map((s) => query(id, s)),
    );
    console.log(`  ${id}  ${values.join('  ')}`);
    if (values.join('  ') !== expected) return false;
  }
  return true;
}
