import { join } from 'node:path';
import type { RunHandle } from '../../client/index.js';
import { MaintenanceSpec } from '../../core/kinds/maintenance/spec.js';
import type { PlannedFault } from '../faults.js';
import { boot, isUp, machineName, onMachine } from '../machines/machine.js';
import { bootIdOf, breakNextReboot, publishUpdates, withTasks } from '../machines/maintenance.js';
import { machineOf } from '../machines/postgres-cluster.js';
import { countErrors, describeClientReport, lightLoad, startClients } from '../patroni/clients.js';
import { callPatroniApi, createPatroniCluster, versionsOf } from '../patroni/cluster.js';
import { printChecks, printHeading } from './print.js';
import type { DemoStage } from './stage.js';

const machines = [1, 2, 3];
const kills: readonly PlannedFault[] = [{ activity: 'rebootHost', nth: 2, at: 'after' }];

const onAll = (script: string): Promise<string[]> => Promise.all(machines.map((n) => onMachine(n, script)));
const isPatroniUpdated = async (machine: number): Promise<boolean> =>
  (await onMachine(machine, 'dpkg-query -W patroni')).endsWith('+2');

/**
 * Demonstrates a rolling restart for `shared_buffers`, and then a package update with a reboot of every database
 * host. The first host stays off after its reboot, which blocks the run.
 */
export async function playMaintenance(stage: DemoStage): Promise<boolean> {
  const { client, work } = stage;
  printHeading('Three Debian hosts with PostgreSQL 17.5, Patroni and etcd, behind HAProxy and PgBouncer');
  const sample = await createPatroniCluster({ directory: join(work, 'cluster'), name: 'orders' });
  stage.onCleanup(() => sample.destroy());
  stage.plan(kills);
  await Promise.all(machines.map(publishUpdates));
  const cluster = await withTasks(sample.cluster, {
    'os-update': {
      update: 'all',
      reboot: 'if-required',
      timeouts: { reboot: '45s' },
    },
  });
  const clients = await startClients(lightLoad);
  stage.onCleanup(() => clients.leave());
  const common = { cluster: cluster.name, soak: '1s', probe: { writers: 2, interval: '50ms' } };

  printHeading('Setting shared_buffers to 160MB, then: rollgate restart cluster.yaml --if-pending');
  await callPatroniApi('n1', 'config', { postgresql: { parameters: { shared_buffers: '160MB' } } });
  const restart = MaintenanceSpec.parse({ ...common, name: 'restart', ifPending: true });
  const { hash } = await stage.show(() => client.planMaintenance({ cluster, maintenance: restart }));
  const restarting = await client.startMaintenance({ cluster, maintenance: restart, expectPlan: hash });
  if (!(await stage.follow(restarting, { expected: 'completed', kills: 0, onBlocked: abort }))) return false;
  const buffers = await onAll(`psql -U postgres -XAtc 'SHOW shared_buffers'`);

  printHeading(
    'rollgate maintain cluster.yaml --task os-update (one host stays off, and the demo kills the worker)',
  );
  const maintenance = MaintenanceSpec.parse({ ...common, name: 'os-update', task: 'os-update' });
  const plan = await stage.show(() => client.planMaintenance({ cluster, maintenance }));
  const [victim = 1] = plan.steps.flatMap(({ action }) => ('node' in action ? machineOf(action.node) : []));
  const bootIds = await Promise.all(machines.map(bootIdOf));
  const hasRebooted = async (machine: number): Promise<boolean> => !bootIds.includes(await bootIdOf(machine));
  await breakNextReboot(victim);
  let othersWereUntouched = false;
  const passed = await stage.follow(
    await client.startMaintenance({ cluster, maintenance, expectPlan: plan.hash }),
    {
      expected: 'completed',
      kills: kills.length,
      async onBlocked(handle, { code }) {
        if (code !== 'HOST_NOT_READY' || isUp(victim)) return abort(handle);
        const changes = machines
          .filter((n) => n !== victim)
          .flatMap((n) => [hasRebooted(n), isPatroniUpdated(n)]);
        othersWereUntouched = !(await Promise.all(changes)).includes(true);
        console.log(`  → Powering on ${machineName(victim)}, then: rollgate retry orders`);
        await boot(victim);
        await handle.retry({ by: 'the demo', reason: 'the host is up again' });
      },
    },
  );
  const report = await clients.finish();
  for (const [error, times] of Object.entries(report.errors))
    console.log(`  ${times.length} × ${error}, first at ${times[0] ?? ''}`);
  printHeading('Result');
  return (
    passed &&
    printChecks([
      [
        buffers.every((value) => value === '160MB'),
        `shared_buffers after the restart: ${buffers.join(', ')}`,
      ],
      [othersWereUntouched, `No other host was changed while ${machineName(victim)} was down`],
      [!(await Promise.all(machines.map(hasRebooted))).includes(false), 'Every host has a new boot ID'],
      [
        !(await Promise.all(machines.map(isPatroniUpdated))).includes(false),
        'Every host has the new Patroni package',
      ],
      [
        (await versionsOf(sample)).every((version) => version === '17.5'),
        'PostgreSQL is still 17.5, although apt offers 17.10',
      ],
      [(await onAll('apt-mark showhold')).join('') === '', 'No package hold remains'],
      [
        report.lost === 0 && countErrors(report) === 0,
        `Application clients: ${describeClientReport(report)}`,
      ],
    ])
  );
}

async function abort(handle: RunHandle): Promise<void> {
  await handle.abort({ by: 'the demo', reason: 'unexpected failure' });
}
