import { execFile } from 'node:child_process';
import { existsSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterEach, beforeEach, expect, it } from 'vitest';
import type { EffectContext, LaunchSpec, NodeSpec, PackageArtifact } from '../../core/index.js';
import { until } from '../../lab/postgres/sample-cluster.js';
import { discoverHost } from '../../adapters/hosts/installed/discover.js';
import { createInstalledHost } from '../../adapters/hosts/installed/host.js';
import { createStubHost, type StubHost } from '../support/machines/stub-host.js';
import { installedNode } from '../support/machines/installed-node.js';
import { createRedHat, rpmrebuildStub, type RedHat } from '../support/machines/red-hat.js';
import { endOfJob, parseTask } from '../support/hosts/tasks.js';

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

let stubHost: StubHost;
let redHat: RedHat;
let node: NodeSpec;
const host = createInstalledHost();
/** Runs a command on the stub host and returns its output. */
const runOnHost = async (...command: string[]): Promise<string> => {
  const [shell = '', ...args] = stubHost.machine.kind === 'command' ? stubHost.machine.command : [];
  return (await promisify(execFile)(shell, [...args, ...command])).stdout;
};
const stateOf = async (version: keyof typeof artifacts) =>
  (await host(node).software.verify(version, artifacts[version], ctx)).state;
beforeEach(async () => {
  stubHost = createStubHost();
  stubHost.stand('systemctl', 'echo 0');
  const installed = installedNode(stubHost, 'home', 'postgresql-17');
  node = { ...installed, host: { ...installed.host, package: { kind: 'dnf', name: 'postgresql17-server' } } };
  redHat = await createRedHat(stubHost, ['17.5', '17.10']);
  await runOnHost('dnf', 'install', '-y', ...names.map((name) => `${name}-17.5`));
});
afterEach(() => {
  redHat.close();
  stubHost.remove();
});

it('R-HOST-3: dnf upgrades and downgrades from cached packages while the repository is offline', async () => {
  expect(await host(node).software.installedVersion(ctx)).toBe('17.5');
  for (const version of ['17.5', '17.10'] as const) {
    expect(await stateOf(version)).toMatchObject({ kind: 'ok', fetch: true });
    await host(node).software.fetch?.(version, artifacts[version], ctx);
    expect(await stateOf(version)).not.toHaveProperty('fetch');
  }
  redHat.online = false;
  // Simulate a metadata refresh after the repository has dropped the packages.
  await runOnHost('dnf', 'clean', 'all');
  await runOnHost('dnf', 'versionlock', '--disablerepo=*', 'add', 'postgresql17-server');
  for (const version of ['17.10', '17.5'] as const) {
    await host(node).software.install(version, artifacts[version], launch, ctx);
    expect(await host(node).software.installedVersion(ctx)).toBe(version);
    expect(await runOnHost('dnf', 'versionlock', '--disablerepo=*', 'list', '-q')).toBe(
      `postgresql17-server-0:${version}-1PGDG.rhel9.*\n`,
    );
  }
});

it('R-HOST-3: caches packages from a file:// repository too', async () => {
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

it('R-HOST-3: does not cache packages that lack a required signature', async () => {
  const repository = 'red-hat/etc/yum.repos.d/pgdg.repo';
  const settings = stubHost.read(repository);
  stubHost.write(repository, settings.replace('gpgcheck=0', 'gpgcheck=1'));
  await expect(host(node).software.fetch?.('17.10', artifacts['17.10'], ctx)).rejects.toMatchObject({
    code: 'HOST_INSTALL_FAILED',
    message: expect.stringContaining('GPG check FAILED') as unknown,
  });
  stubHost.write(repository, settings);
  expect(await stateOf('17.10')).toMatchObject({ kind: 'ok', fetch: true });
});

it('R-HOST-3: downgrades with rebuilt packages if no repository has the previous version', async () => {
  redHat.drop('17.5');
  expect(await stateOf('17.5')).toMatchObject({
    kind: 'missing',
    remedy: expect.stringContaining('dnf install epel-release') as unknown,
  });
  stubHost.stand('rpmrebuild', rpmrebuildStub(redHat.root));
  for (const version of ['17.5', '17.10'] as const) {
    expect(await stateOf(version)).toMatchObject({ kind: 'ok', fetch: true });
    await host(node).software.fetch?.(version, artifacts[version], ctx);
    expect(await stateOf(version)).not.toHaveProperty('fetch');
  }
  expect(stubHost.calls('rpmrebuild')).toHaveLength(names.length);
  for (const version of ['17.10', '17.5', '17.10'] as const) {
    await host(node).software.install(version, artifacts[version], launch, ctx);
    expect(await host(node).software.installedVersion(ctx)).toBe(version);
    expect(readFileSync(join(redHat.root, 'usr/pgsql-17/bin/postgres'), 'utf8')).toBe(`${version}\n`);
  }
  // dnf does not know the source repository of a package that rpm installed.
  redHat.drop('17.10');
  await runOnHost('find', '/var/cache', '-name', '*.rpm', '-delete');
  await host(node).software.fetch?.('17.10', artifacts['17.10'], ctx);
  expect(stubHost.calls('rpmrebuild')).toHaveLength(2 * names.length);
});

it('R-HOST-3: repeats an interrupted upgrade or downgrade', async () => {
  for (const version of ['17.5', '17.10'] as const)
    await host(node).software.fetch?.(version, artifacts[version], ctx);
  for (const version of ['17.10', '17.5'] as const) {
    stubHost.write('red-hat/busy', '');
    rmSync(join(redHat.root, 'restarted'), { force: true });
    const cutOff = host(node).software.install(version, artifacts[version], launch, ctx);
    const failed = expect(cutOff).rejects.toMatchObject({ code: 'HOST_INSTALL_FAILED' });
    await until('its scriptlet runs', () => Promise.resolve(existsSync(join(redHat.root, 'restarted'))));
    process.kill(Number(stubHost.read('rpm.pid')), 'SIGKILL');
    await failed;
    rmSync(join(redHat.root, 'busy'));
    expect(await host(node).software.installedVersion(ctx)).toBeUndefined();
    await host(node).software.install(version, artifacts[version], launch, ctx);
    expect(await host(node).software.installedVersion(ctx)).toBe(version);
    expect(readFileSync(join(redHat.root, 'usr/pgsql-17/bin/postgres'), 'utf8')).toBe(`${version}\n`);
    expect((await runOnHost('rpm', '-qa')).trim().split('\n')).toHaveLength(names.length);
  }
});

it('R-PLAN-2: reports packages that dnf cannot install or would change implicitly', async () => {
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

it("R-HOST-2: discovers a Red Hat server's package, related packages and available versions", async () => {
  stubHost.stand('readlink', 'echo /usr/pgsql-17/bin/postgres');
  const server = {
    pid: process.pid,
    program: 'postgres',
    file: 'postmaster.pid',
    dataDir: '/var/lib/pgsql/17/data',
  };
  const found = await discoverHost(stubHost.machine, { id: 'n-1', version: '17.5', process: server }, ctx);
  expect(found.host).toMatchObject({ package: node.host['package'], dataDir: server.dataDir });
  expect(found.artifacts).toEqual(artifacts);
});

it('R-PLAN-2: the plan names a new dependency, and the version can be installed after its remedy', async () => {
  redHat.publishWithDependency('17.11', 'openssl-libs');
  await runOnHost('dnf', 'makecache', '--refresh');
  const artifact = packagesOf('17.11');
  expect((await host(node).software.verify('17.11', artifact, ctx)).state).toMatchObject({
    kind: 'missing',
    remedy: expect.stringContaining('dnf install openssl-libs-3.5-1"') as unknown,
  });
  await runOnHost('dnf', 'install', '-y', 'openssl-libs-3.5-1');
  await host(node).software.install('17.11', artifact, launch, ctx);
  expect(await host(node).software.installedVersion(ctx)).toBe('17.11');
});

it('installs a new major version and its extensions without restarting the old server', async () => {
  const change = { to: '18', artifacts: {}, isSupervised: true };
  const { majors } = host(node);
  expect(await majors.check(change, ctx)).toMatchObject([{ code: 'HOST_MAJOR_PACKAGES', cause: 'server' }]);
  redHat.publishWithDependency('18.4', 'liburing');
  await runOnHost('dnf', 'clean', 'all');
  expect(await majors.check(change, ctx)).toEqual([]);
  await runOnHost('dnf', 'versionlock', 'add', 'postgresql17-server');
  await majors.install(change, ctx);
  expect(await runOnHost('dnf', 'versionlock', 'list')).toContain('postgresql18-server');
  const packages = ['postgresql17-server', 'postgresql18-server', 'postgresql18-contrib'];
  expect(await runOnHost('rpm', '-q', '--qf', '%{VERSION} ', ...packages)).toBe('17.5 18.4 18.4 ');
  expect(existsSync(join(redHat.root, 'restarted'))).toBe(false);
});

it('a task updates other packages, and holds back the server with its siblings', async () => {
  const { tasks, software } = host(node);
  const update = async (id: string, packages: unknown, on = tasks) => {
    await on.startJob(id, parseTask({ update: packages }), 'update', ctx);
    return endOfJob(on, id, ctx);
  };
  expect(await update('all', 'all')).toMatchObject({ exitCode: 0, changes: [], keptBack: names });
  expect(await update('named', ['postgresql17-contrib'])).toMatchObject({ exitCode: 1, changes: [] });
  expect(await software.installedVersion(ctx)).toBe('17.5');
  const etcdHost = host({ ...node, host: { ...node.host, package: { kind: 'dnf', name: 'etcd' } } });
  expect(await update('other', 'all', etcdHost.tasks)).toMatchObject({
    changes: names.map((name) => `${name} 17.5-1PGDG.rhel9 → 17.10-1PGDG.rhel9`),
  });
});
