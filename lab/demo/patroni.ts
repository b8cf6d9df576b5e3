import { join } from 'node:path';
import { RollingUpgradeSpec } from '../../core/kinds/rolling-upgrade/spec.js';
import { describeClientReport, startClients } from '../patroni/clients.js';
import { createPatroniCluster } from '../patroni/cluster.js';
import type { PlannedFault } from '../faults.js';
import { printHeading } from './print.js';
import type { DemoStage } from './stage.js';

const kills: readonly PlannedFault[] = [
  { activity: 'settlePrimary', node: 'n1', nth: 1, at: 'during', step: 'promote' },
];

/**
 * Demonstrates upgrading PostgreSQL 17.5 to 17.10 under Patroni while the worker is killed during the
 * switchover. Clients behind HAProxy and PgBouncer see a pause but no errors.
 */
export async function playPatroni(stage: DemoStage): Promise<boolean> {
  const { client, work } = stage;
  printHeading(
    'Three Debian hosts: PostgreSQL 17.5 with Patroni in synchronous mode, behind HAProxy and PgBouncer',
  );
  const sample = await createPatroniCluster({ directory: join(work, 'cluster'), name: 'orders' });
  stage.onCleanup(() => sample.destroy());
  const { cluster } = sample;
  for (const { name, role, state } of await sample.members()) console.log(`  ${name}  ${role}, ${state}`);
  stage.plan(kills);

  const upgrade = RollingUpgradeSpec.parse({
    name: 'to-17.10',
    cluster: cluster.name,
    to: '17.10',
    soak: '2s',
  });
  const plan = await stage.show(() => client.plan(cluster, upgrade));
  printHeading(
    'Upgrading with eight writers and eight readers connected through PgBouncer (the demo kills the worker during the switchover)',
  );
  const clients = await startClients();
  stage.onCleanup(() => clients.leave());
  const handle = await client.start({ cluster, upgrade, expectPlan: plan.hash });
  const passed = await stage.follow(handle, { expected: 'completed', kills: kills.length });
  const report = await clients.finish();
  printHeading(`Application clients: ${describeClientReport(report)}`);
  for (const [error, times] of Object.entries(report.errors))
    console.log(`  ${times.length} × ${error}, first at ${times[0] ?? ''}`);
  return passed && report.lost === 0 && Object.keys(report.errors).length === 0;
}
