import { execFile } from 'node:child_process';
import { existsSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterEach, beforeEach, expect, it } from 'vitest';
import type { EffectContext, LaunchSpec, NodeSpec, PackageArtifact } from '../../core/index.js';
import { until } from '../../lab/postgres/sample-cluster.js';
import { discoverHost } from '../../hosts/installed/discover.js';
import { createInstalledHost } from '../../hosts/installed/host.js';
import { createDesk, type Desk } from '../support/machines/desk.js';
import { installedNode } from '../support/machines/installed-node.js';
import { createRedHat, remaker, type RedHat } from '../support/machines/red-hat.js';

const ctx: EffectContext = {
  signal: new AbortController().signal,
  heartbeat: () => undefined,
  runId: 'r-1',
  token: 1,
};
const launch: LaunchSpec = { executable: 'postgres', args: [], env: {}, stopSignal: 'SIGINT' };
const names = ['postgresql17', 'postgresql17-contrib', 'postgresql17-libs', 'postgresql17-server'];
const packagesOf = (version: string): PackageArtifact => ({
  packages: Object.fromEntries(names.map((name) => [name, `${version}-1PGDG.rhel9`])),
});
const artifacts = { '17.5': packagesOf('17.5'), '17.10': packagesOf('17.10') } as const;

let desk: Desk;
let redHat: RedHat;
let node: NodeSpec;
const host = createInstalledHost();
/** As a command there. */
const there = async (...command: string[]): Promise<string> => {
  const [shell = '', ...args] = desk.machine.kind === 'command' ? desk.machine.command : [];
  return (await promisify(execFile)(shell, [...args, ...command])).stdout;
};
const stateOf = async (version: keyof typeof artifacts) =>
  (await host(node).software.verify(version, artifacts[version], ctx)).state;
beforeEach(async () => {
  desk = createDesk();
  desk.stand('systemctl', 'echo 0');
  const installed = installedNode(desk, 'home', 'postgresql-17');
  node = { ...installed, host: { ...installed.host, package: { kind: 'dnf', name: 'postgresql17-server' } } };
  redHat = await createRedHat(desk, ['17.5', '17.10']);
  await there('dnf', 'install', '-y', ...names.map((name) => `${name}-17.5`));
});
afterEach(() => {
  redHat.close();
  desk.remove();
});

it('R-HOST-3: dnf installs a newer version and the former one, without its repository', async () => {
  expect(await host(node).software.installedVersion(ctx)).toBe('17.5');
  for (const version of ['17.5', '17.10'] as const) {
    expect(await stateOf(version)).toMatchObject({ kind: 'ok', fetch: true });
    await host(node).software.fetch?.(version, artifacts[version], ctx);
    expect(await stateOf(version)).not.toHaveProperty('fetch');
  }
  redHat.online = false;
  // As after a refresh, when repositories have dropped them.
  await there('dnf', 'clean', 'all');
  await there('dnf', 'versionlock', '--disablerepo=*', 'add', 'postgresql17-server');
  for (const version of ['17.10', '17.5'] as const) {
    await host(node).software.install(version, artifacts[version], launch, ctx);
    expect(await host(node).software.installedVersion(ctx)).toBe(version);
    expect(await there('dnf', 'versionlock', '--disablerepo=*', 'list', '-q')).toBe(
      `postgresql17-server-0:${version}-1PGDG.rhel9.*\n`,
    );
  }
});

it('R-HOST-3: packages of a repository in the file system of their machine are kept like others', async () => {
  redHat.mount();
  for (const version of ['17.5', '17.10'] as const) {
    expect(await stateOf(version)).toMatchObject({ kind: 'ok', fetch: true });
    await host(node).software.fetch?.(version, artifacts[version], ctx);
    expect(await stateOf(version)).not.toHaveProperty('fetch');
    redHat.drop(version);
  }
  for (const version of ['17.10', '17.5'] as const) {
    await host(node).software.install(version, artifacts[version], launch, ctx);
    expect(await host(node).software.installedVersion(ctx)).toBe(version);
  }
});

it('R-HOST-3: packages without the signature that their repository has to have are not kept', async () => {
  const repository = 'red-hat/etc/yum.repos.d/pgdg.repo';
  const settings = desk.read(repository);
  desk.write(repository, settings.replace('gpgcheck=0', 'gpgcheck=1'));
  await expect(host(node).software.fetch?.('17.10', artifacts['17.10'], ctx)).rejects.toMatchObject({
    code: 'HOST_INSTALL_FAILED',
    message: expect.stringContaining('GPG check FAILED') as unknown,
  });
  desk.write(repository, settings);
  expect(await stateOf('17.10')).toMatchObject({ kind: 'ok', fetch: true });
});

it('R-HOST-3: where no repository has the former version any more dnf goes back by packages that were made anew', async () => {
  redHat.drop('17.5');
  expect(await stateOf('17.5')).toMatchObject({
    kind: 'missing',
    remedy: expect.stringContaining('dnf install epel-release') as unknown,
  });
  desk.stand('rpmrebuild', remaker(redHat.root));
  for (const version of ['17.5', '17.10'] as const) {
    expect(await stateOf(version)).toMatchObject({ kind: 'ok', fetch: true });
    await host(node).software.fetch?.(version, artifacts[version], ctx);
    expect(await stateOf(version)).not.toHaveProperty('fetch');
  }
  expect(desk.calls('rpmrebuild')).toHaveLength(names.length);
  for (const version of ['17.10', '17.5', '17.10'] as const) {
    await host(node).software.install(version, artifacts[version], launch, ctx);
    expect(await host(node).software.installedVersion(ctx)).toBe(version);
    expect(readFileSync(join(redHat.root, 'usr/pgsql-17/bin/postgres'), 'utf8')).toBe(`${version}\n`);
  }
  // dnf does not know which repository had what rpm has installed.
  redHat.drop('17.10');
  await there('find', '/var/cache', '-name', '*.rpm', '-delete');
  await host(node).software.fetch?.('17.10', artifacts['17.10'], ctx);
  expect(desk.calls('rpmrebuild')).toHaveLength(2 * names.length);
});

it('R-HOST-3: an installation by dnf that was cut off is begun again, whichever way it goes', async () => {
  for (const version of ['17.5', '17.10'] as const)
    await host(node).software.fetch?.(version, artifacts[version], ctx);
  for (const version of ['17.10', '17.5'] as const) {
    desk.write('red-hat/busy', '');
    rmSync(join(redHat.root, 'restarted'), { force: true });
    const cutOff = host(node).software.install(version, artifacts[version], launch, ctx);
    const failed = expect(cutOff).rejects.toMatchObject({ code: 'HOST_INSTALL_FAILED' });
    await until('its scriptlet runs', () => Promise.resolve(existsSync(join(redHat.root, 'restarted'))));
    process.kill(Number(desk.read('rpm.pid')), 'SIGKILL');
    await failed;
    rmSync(join(redHat.root, 'busy'));
    expect(await host(node).software.installedVersion(ctx)).toBeUndefined();
    await host(node).software.install(version, artifacts[version], launch, ctx);
    expect(await host(node).software.installedVersion(ctx)).toBe(version);
    expect(readFileSync(join(redHat.root, 'usr/pgsql-17/bin/postgres'), 'utf8')).toBe(`${version}\n`);
    expect((await there('rpm', '-qa')).trim().split('\n')).toHaveLength(names.length);
  }
});

it('R-PLAN-2: what dnf cannot install, or would install without being asked, is told at the plan', async () => {
  const all = Object.entries(artifacts['17.10'].packages);
  const packages = Object.fromEntries(all.filter(([name]) => name !== 'postgresql17-contrib'));
  const forgotten = await host(node).software.verify('17.10', { packages }, ctx);
  expect(forgotten.state).toMatchObject({
    seen: expect.stringMatching(/^postgresql17-contrib .* postgresql17-server /) as unknown,
  });
  const gone = await host(node).software.verify('17.99', packagesOf('17.99'), ctx);
  expect(gone.state).toMatchObject({ seen: expect.stringContaining('Unable to find a match') as unknown });
  const undeclared = await host(node).software.verify('17.10', undefined, ctx);
  expect(undeclared.state).toMatchObject({ kind: 'ok', packages: artifacts['17.10'].packages });
});

it('R-HOST-2: a server of Red Hat is found with its package, what belongs to it, and what its repository has', async () => {
  desk.stand('readlink', 'echo /usr/pgsql-17/bin/postgres');
  const server = {
    pid: process.pid,
    program: 'postgres',
    file: 'postmaster.pid',
    dataDir: '/var/lib/pgsql/17/data',
  };
  const found = await discoverHost(desk.machine, { id: 'n-1', version: '17.5', process: server }, ctx);
  expect(found.host).toMatchObject({ package: node.host['package'], dataDir: server.dataDir });
  expect(found.artifacts).toEqual(artifacts);
});

it('R-PLAN-2: the plan names a new dependency, and the version can be installed after its remedy', async () => {
  redHat.publishWithDependency('17.11', 'openssl-libs');
  await there('dnf', 'makecache', '--refresh');
  const artifact = packagesOf('17.11');
  expect((await host(node).software.verify('17.11', artifact, ctx)).state).toMatchObject({
    kind: 'missing',
    remedy: expect.stringContaining('dnf install openssl-libs-3.5-1.') as unknown,
  });
  await there('dnf', 'install', '-y', 'openssl-libs-3.5-1');
  await host(node).software.install('17.11', artifact, launch, ctx);
  expect(await host(node).software.installedVersion(ctx)).toBe('17.11');
});
