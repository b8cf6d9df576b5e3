import { appendFile, copyFile, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { inCheckout } from '../../lab/checkout.js';
import { machineAddress, onMachine, sshConfig } from '../../lab/machines/machine.js';
import { bootIdOf } from '../../lab/machines/maintenance.js';
import { createMachineCluster, etc, unit } from '../../lab/machines/postgres-cluster.js';
import { newUser } from '../runs/embedded/fixture.js';
import { installPackageFile } from '../runs/package/installed.js';
import { startApplication } from '../support/postgres/application.js';
import { onHosts, onlyAdmin, requirePassword, setPassword } from './before-init.js';

const machines = [1, 2, 3];

it('the installed package sets up a cluster, upgrades it on the embedded service, and reboots the host of its primary', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'rollgate-quick-start-'));
  onTestFinished(() => rm(directory, { recursive: true }));
  // The test network has no registry, so the dependencies must be the versions that `npm ci` has cached.
  await copyFile(inCheckout('package-lock.json'), join(directory, 'package-lock.json'));
  await Promise.all([
    installPackageFile(directory, '--offline'),
    createMachineCluster({ name: 'plain', directory }),
  ]);
  await onMachine(1, setPassword);
  await onHosts(`${onlyAdmin}; ${requirePassword(etc, 'all')}; systemctl reload ${unit}`);
  const login = {
    user: 'postgres',
    password: 's3cret',
    database: 'postgres',
    connectionTimeoutMillis: 10_000,
  };
  const application = await startApplication(
    machines.map((n) => [`n${n}`, { ...login, host: machineAddress(n) }]),
  );

  const { home, succeed } = await newUser(join(directory, 'node_modules/.bin/rollgate'));
  await writeFile(join(home, 'sudo'), "it's me\n");
  await writeFile(join(home, 'password'), `${login.password}\n`);
  const asAdmin = '--admin-user admin --sudo-password-file sudo --yes';
  await succeed(
    `init postgres://postgres@${machineAddress(1)} --password-file password --ssh-config ${sshConfig()} --accept-host-keys --proxy-hosts none --embedded ${asAdmin}`,
  );
  const completes = async (command: string) => {
    expect(JSON.parse((await succeed(`${command} --embedded --yes -o json`)).stdout)).toMatchObject({
      status: { outcome: 'completed' },
      switchovers: [{ result: 'done' }],
      writes: { lost: 0 },
    });
    return application.verify();
  };
  const upgraded = await completes('upgrade cluster.yaml --to latest');
  expect(upgraded.versions).toEqual(['17.10', '17.10', '17.10']);

  const ruleFiles = await onHosts('ls /etc/sudoers.d');
  await appendFile(join(home, 'cluster.yaml'), '  tasks: { patch: { update: all, reboot: always } }\n');
  await succeed(`host-access -f cluster.yaml ${asAdmin}`);
  expect(await onHosts('ls /etc/sudoers.d')).toEqual(ruleFiles);
  const before = await Promise.all(machines.map(bootIdOf));
  await completes(`maintain cluster.yaml --task patch --nodes ${upgraded.primary}`);
  const after = await Promise.all(machines.map(bootIdOf));
  expect(machines.filter((_, i) => after[i] !== before[i]).map((n) => `n${n}`)).toEqual([upgraded.primary]);
});
