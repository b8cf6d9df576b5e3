import { execSync } from 'node:child_process';
import { readlinkSync, symlinkSync } from 'node:fs';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import type { EffectContext } from '../../../../core/index.js';
import { statePaths } from '../../../../adapters/hosts/installed/data-files.js';
import { createInstalledHost } from '../../../../adapters/hosts/installed/host.js';
import { majorCommands } from '../../../../adapters/hosts/installed/major/commands.js';
import { InstalledHostSettings } from '../../../../adapters/hosts/installed/settings.js';
import { installedNode } from '../../../support/machines/installed-node.js';
import { permitOnly } from '../../../support/machines/permit-only.js';
import { createStubHost, type StubHost } from '../../../support/machines/stub-host.js';

const ctx: EffectContext = {
  signal: new AbortController().signal,
  heartbeat: () => undefined,
  runId: 'r',
  token: 2,
};
const change = { to: '18', artifacts: {}, isSupervised: false };
const lookup = createInstalledHost();
let stub: StubHost;

function hostWith(settings: object = {}, unit = 'postgresql@17-main') {
  const node = installedNode(stub, 'home', unit);
  return lookup({ ...node, host: { ...node.host, ...settings } });
}
const causes = async (host = hostWith()) =>
  (await host.majors.check(change, ctx)).map(({ cause, code }) => cause ?? code);
const standUnits = ({ files = '', command = 'pg_ctlcluster', state = 'inactive' } = {}) =>
  stub.stand(
    'systemctl',
    `case $* in *FragmentPath*) echo ${files} ;; *ActiveState*) echo ${state} ;;
      *ExecStart*) echo 'ExecStart={ path=x ; argv[]=${command} ; ignore_errors=no }' ;; esac`,
  );

beforeEach(() => {
  stub = createStubHost();
  stub.login('root', 0);
  for (const name of ['apt-get', 'apt-mark', 'dpkg', 'install', 'sync', 'cp', 'find']) stub.stand(name);
  stub.stand('rm', 'case $* in */etc/*) ;; *) exec /bin/rm "$@" ;; esac');
  stub.stand('pg_conftool', 'echo off');
  stub.stand('dpkg-query', "echo 'postgresql-17: /a.so'; echo 'postgresql-17-cron:amd64: /b.so'");
  standUnits();
});
afterEach(() => stub.remove());

describe('the upgraded settings', () => {
  it.each([
    ['/var/lib/postgresql/17/main', '/var/lib/postgresql/18/main', undefined],
    ['/data/pg17', '/data/pg18', undefined],
    ['/data/pg17', '/data/pg18', '/state/17'],
    ['/data/pg', '/data/pg', undefined],
  ])('turn %s into %s and keep the state files (record: %s)', (dataDir, expected, record) => {
    const upgraded = InstalledHostSettings.parse(hostWith({ dataDir, record }).majors.upgraded(change));
    expect(upgraded).toMatchObject({
      dataDir: expected,
      service: { unit: 'postgresql@18-main' },
      package: { name: 'postgresql-18' },
    });
    expect(statePaths(upgraded)).toEqual(statePaths({ dataDir, record }));
    const again = InstalledHostSettings.parse(hostWith(upgraded).majors.upgraded({ ...change, to: '19' }));
    expect(statePaths(again)).toEqual(statePaths({ dataDir, record }));
  });

  it("keep a supervisor's unit", () => {
    expect(hostWith({}, 'patroni@17-main').majors.upgraded({ ...change, isSupervised: true })).toMatchObject({
      service: { unit: 'patroni@17-main' },
    });
  });
});

describe('the packages of a new major version', () => {
  it('are installed with the generated rules alone, after repairing an interrupted installation', async () => {
    const host = hostWith();
    const permit = (...extensions: string[]) =>
      permitOnly(
        stub,
        majorCommands(InstalledHostSettings.parse(host.node.host), change, extensions).map((words) =>
          words.join(' '),
        ),
      );
    permit();
    expect(await causes()).toEqual(['HOST_RIGHTS']);
    permit('postgresql-18-cron');
    stub.stand(
      'apt-get',
      `case $* in 'install -y'*) grep -q '^dpkg ' "$desk/calls" || { echo 'dpkg --configure -a'; exit 100; } ;; esac`,
    );
    await host.majors.install(change, ctx);
    const installed = stub.calls('apt-get').filter((call) => call.startsWith('install -y'));
    expect(installed.map((call) => call.split(' ').at(-1))).toEqual([
      'postgresql-18',
      'postgresql-18',
      'postgresql-18-cron',
    ]);
  });

  it.each([
    ['', 'postgresql-18-jit'],
    ['case $* in *-jit) exit 100 ;; esac', 'postgresql-18-cron'],
  ])('include JIT compilation only if it is available (%s)', async (apt, last) => {
    stub.stand('apt-get', apt);
    await hostWith().majors.install(change, ctx);
    expect(stub.calls('apt-get').at(-1)?.split(' ').at(-1)).toBe(last);
  });

  it('leave no override of create_main_cluster after a failure', async () => {
    stub.stand('apt-get', `case $* in 'install -y'*) exit 100 ;; esac`);
    await expect(hostWith().majors.install(change, ctx)).rejects.toMatchObject({
      code: 'HOST_INSTALL_FAILED',
    });
    expect(stub.calls('rm')).toContain('-f /etc/postgresql-common/createcluster.d/zz-rollgate.conf');
  });

  it.each([
    ['server', 'exit 100'],
    ['extension', 'case $* in *cron) exit 100 ;; esac'],
    ['restart', "echo 'Inst postgresql-17 [17.5] (17.10)'"],
  ])('fail the check with cause %s', async (cause, apt) => {
    stub.stand('apt-get', apt);
    expect(await hostWith().majors.check(change, ctx)).toMatchObject([
      { code: 'HOST_MAJOR_PACKAGES', cause },
    ]);
  });

  it('include only the available extensions with dnf', async () => {
    stub.stand('rpm', `[ $1 = -qa ] && printf '%s /usr/pgsql-17/lib/a.so\\n' pg_cron_17 postgis33_17`);
    stub.stand('dnf', 'case $* in *postgis*) ;; *) echo found ;; esac');
    const host = hostWith({ package: { kind: 'dnf', name: 'postgresql17-server' } });
    await host.majors.install(change, ctx);
    const installed = stub.calls('dnf').filter((call) => call.startsWith('install'));
    expect(installed.map((call) => call.split(' ').at(-1))).toEqual(['postgresql18-server', 'pg_cron_18']);
  });

  it('leave the default tools and the profile on the old version until it is retired', async () => {
    for (const path of ['usr/pgsql-17/bin/pg_dump', 'usr/pgsql-18/bin/pg_dump', 'usr/bin/sh', 'var/log/old'])
      stub.write(`root/${path}`, '');
    const alternatives = `/usr/bin/update-alternatives --root ${stub.directory}/root`;
    const register = (major: number) =>
      `${alternatives} --install /usr/bin/pg_dump pgsql-pg_dump /usr/pgsql-${major}/bin/pg_dump ${major}`;
    execSync(register(17));
    stub.stand('update-alternatives', `exec ${alternatives} "$@"`);
    stub.stand('cp', 'exec /bin/cp "$@"');
    stub.stand('rpm');
    stub.stand('dnf', `echo found; [ $1 != install ] || { ${register(18)}; echo >"$HOME/.bash_profile"; }`);
    const profile = (major: number) => `PGDATA=/pg/${major}\nPATH=/usr/pgsql-${major}/bin\n`;
    stub.write('home/.bash_profile', profile(17));
    const host = hostWith(
      {
        package: { kind: 'dnf', name: 'postgresql17-server' },
        dataDir: '/pg/17',
        record: `${stub.directory}/record`,
      },
      'patroni',
    );
    const expectDefaults = (major: number) =>
      expect([
        readlinkSync(`${stub.directory}/root/etc/alternatives/pgsql-pg_dump`),
        stub.read('home/.bash_profile'),
      ]).toEqual([`/usr/pgsql-${major}/bin/pg_dump`, profile(major)]);
    const supervised = { ...change, isSupervised: true };
    await host.majors.install(supervised, ctx);
    expectDefaults(17);
    await host.majors.moveSchedules?.(supervised, ctx);
    expectDefaults(18);
  });
});

describe('the service of a new major version', () => {
  it('is rejected if it cannot be adapted', async () => {
    expect(await causes(hostWith({ package: { kind: 'dnf', name: 'postgresql-server' } }))).toEqual([
      'installer',
    ]);
    expect(await causes(hostWith({ record: `${stub.directory}/home/.rollgate` }))).toEqual(['record']);
    expect(await causes(hostWith({}, 'pg'))).toEqual(['unit-command']);
    symlinkSync(stub.write('defaults', 'BIN=/usr/lib/postgresql/17/bin'), `${stub.directory}/env`);
    standUnits({ files: `${stub.directory}/env` });
    expect(await causes()).toEqual(['unit-file']);
    standUnits({ state: 'active' });
    expect(await causes()).toEqual(['unit-taken']);
  });

  it('takes over the enabled backup timers, and reports a risk without permission to', async () => {
    stub.stand('systemctl', `[ "$*" != 'is-enabled pg_dump@17-main.timer' ] || echo enabled`);
    const host = hostWith();
    await host.majors.moveSchedules?.(change, ctx);
    const rules = majorCommands(InstalledHostSettings.parse(host.node.host), change, ['postgresql-18-cron']);
    permitOnly(
      stub,
      rules.map((words) => words.join(' ')),
    );
    expect(await causes()).toEqual(['HOST_BACKUP_TIMERS']);
    await host.majors.moveSchedules?.(change, ctx);
    expect(stub.calls('systemctl').filter((call) => call.includes('--now'))).toEqual([
      'enable --now pg_dump@18-main.timer',
      'disable --now pg_dump@17-main.timer',
    ]);
  });

  it('fails the installation if it would start the old binaries', async () => {
    standUnits({ command: '/usr/lib/postgresql/17/bin/postgres' });
    await expect(hostWith({}, 'pg17').majors.install(change, ctx)).rejects.toMatchObject({
      code: 'HOST_INSTALL_FAILED',
    });
  });

  it('is enabled after the old one is disabled, and a superseded worker cannot revert that', async () => {
    const { majors } = hostWith({}, 'pg17');
    await majors.enable(change, 'new', ctx);
    await expect(majors.enable(change, 'old', { ...ctx, token: 1 })).rejects.toMatchObject({
      code: 'EFFECT_OVERTAKEN',
    });
    expect(stub.calls('systemctl')).toEqual(['disable --no-reload pg17', 'enable --no-reload pg18']);
  });
});
