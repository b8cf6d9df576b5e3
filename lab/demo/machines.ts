import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { loadSpecs } from '../../adapters/spec/index.js';
import { RollingUpgradeSpec } from '../../core/kinds/rolling-upgrade/spec.js';
import { inCheckout } from '../checkout.js';
import { boot, cutPower, machineAddress, machineName, onMachine, sshConfig } from '../machines/machine.js';
import { createMachineCluster, machineOf, packageOf } from '../machines/postgres-cluster.js';
import { printHeading } from './print.js';
import type { DemoStage } from './stage.js';

/**
 * Demonstrates `rollgate discover` and an upgrade with apt over SSH on three Debian hosts, one of which loses
 * power during the run. Afterward, it verifies that manual package upgrades still work.
 */
export async function playMachines(stage: DemoStage): Promise<boolean> {
  const { client, work } = stage;
  printHeading('Three Debian hosts: PostgreSQL 17.5 packages, systemd, synchronous replication (ANY 1)');
  const sample = await createMachineCluster({ directory: join(work, 'cluster'), name: 'orders' });
  stage.onCleanup(() => sample.destroy());

  const replica = `postgres://postgres@${machineAddress(2)}:5432`;
  printHeading(`rollgate discover ${replica} --login rollgate > cluster.yaml`);
  const options = ['--name', 'orders', '--login', 'rollgate', '--ssh-config', sshConfig()];
  const file = join(work, 'cluster.yaml');
  const yaml = await rollgate(['discover', replica, ...options]);
  await writeFile(file, yaml);
  console.log(yaml.trimEnd().replace(/^/gm, '  '));
  const cluster = (await loadSpecs([file])).clusters.get('orders');
  if (!cluster) throw new Error('the cluster file does not define the cluster "orders"');

  stage.plan([]);
  const upgrade = RollingUpgradeSpec.parse({
    name: 'to-17.10',
    cluster: 'orders',
    to: '17.10',
    soak: '2s',
    approvals: { before: ['switchover'] },
    probe: { writers: 8, interval: '5ms' },
  });
  const plan = await stage.show(() => client.plan(cluster, upgrade));
  printHeading('Upgrading while eight clients write continuously and a replica host loses power');
  const handle = await client.start({ cluster, upgrade, expectPlan: plan.hash });
  const passed = await stage.follow(handle, {
    expected: 'completed',
    kills: 0,
    onApproval: async () => {
      const victim = machineOf('n2');
      console.log(`  ✗ Cutting the power to ${machineName(victim)}`);
      await cutPower(victim);
      await boot(victim);
      console.log(`  ${machineName(victim)} is up again`);
      return false;
    },
  });

  printHeading(
    'Checking that plain apt still works: downgrading each host to 17.5 and upgrading it to 17.10 again',
  );
  for (const { id } of cluster.nodes) {
    const number = machineOf(id);
    const versions = [];
    for (const pin of [`=${packageOf('17.5')}`, '']) {
      await onMachine(number, `apt-get install -y --allow-downgrades postgresql-17${pin} >/dev/null 2>&1`);
      versions.push(await onMachine(number, `runuser -u postgres -- psql -Atc 'SHOW server_version'`));
    }
    console.log(`  ${machineName(number)}  ${versions.join(' → ')}`);
    if (versions.join() !== '17.5,17.10') return false;
  }
  return passed;
}

async function rollgate(args: readonly string[]): Promise<string> {
  const child = spawn(process.execPath, [inCheckout('dist/client/cli/main.js'), ...args], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  let out = '';
  child.stdout.on('data', (chunk: Buffer) => (out += chunk.toString()));
  const [code] = (await once(child, 'close')) as [number | null];
  if (code !== 0) throw new Error(`rollgate ${args.join(' ')} exited with code ${String(code)}`);
  return out;
}
