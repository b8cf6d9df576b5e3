import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import type { EffectContext, LaunchSpec, NodeSpec } from '../../../../core/index.js';
import { createInstalledHost } from '../../../../adapters/hosts/installed/host.js';
import { createStubHost, type StubHost } from '../../../support/machines/stub-host.js';
import { installedNode } from '../../../support/machines/installed-node.js';

const ctx = (token?: number): EffectContext => ({
  signal: new AbortController().signal,
  heartbeat: () => undefined,
  runId: 'r-1',
  ...(token !== undefined && { token }),
});
const launch: LaunchSpec = {
  executable: 'bin/sleep',
  args: [],
  env: {},
  stopSignal: 'SIGTERM',
  pidFile: 'server.pid',
};
const unit = 'postgresql@17-main';

/**
 * A fake `systemctl` whose unit runs `sleep` in the data directory. The `active` file lists other active
 * units.
 */
const systemctl = `
pid=$(cat "$desk/data/server.pid" 2>/dev/null)
case "$*" in
  reset-failed*) rm "$desk/state" ;;
  *ActiveState*postgresql*) cat "$desk/state" 2>/dev/null || echo inactive ;;
  'start --no-block '*) cd "$desk/data"; setsid sleep 600 </dev/null >/dev/null 2>&1 & echo $! >"$desk/data/server.pid" ;;
  *MainPID*) [ -e "/proc/$pid/exe" ] && echo "$pid" || echo 0 ;;
  *'Job '*) echo; echo dead ;;
  *Restart*) echo on-failure ;;
  'is-enabled -q old-db') ;;
  'is-enabled '*) exit 1 ;;
  'is-active -q '*) grep -qxF "$3" "$desk/active" ;;
  'stop apt'*) sed -i "/^$2\\$/d" "$desk/active" ;;
  'start apt'*) echo "$2" >>"$desk/active" ;;
  *ActiveState*) grep -qxF "$5" "$desk/active" && echo activating || echo inactive ;;
  list-units*) printf '%s.service loaded active running\\n' postgresql@17-main postgresql@17-other ;;
esac`;

let stub: StubHost;
let node: NodeSpec;
const host = createInstalledHost();
beforeEach(() => {
  stub = createStubHost();
  stub.stand('systemctl', systemctl);
  stub.write('active', 'apt-daily.timer\n');
  stub.write('data/PG_VERSION', '17\n');
  node = installedNode(stub, 'data', unit);
});
afterEach(async () => {
  await host(node).lifecycle.stop(launch, { timeoutMs: 10_000, pollMs: 10 }, ctx());
  stub.remove();
});
const changes = (): string[] => stub.calls('systemctl').filter((call) => /^(?:start|stop|reset)/.test(call));

test.each(['exit-code\nfailed', 'success\nactivating', 'exit-code\ninactive'])(
  'R-HOST-3: a unit that reports %j is reset and started, and stopped before systemd can restart it',
  async (state) => {
    stub.write('state', state);
    await host(node).lifecycle.start(launch, ctx(1));
    expect(await host(node).lifecycle.status(launch, ctx())).toMatchObject({ kind: 'running' });
    await host(node).lifecycle.stop(launch, { timeoutMs: 10_000, pollMs: 10 }, ctx(2));
    expect(await host(node).lifecycle.status(launch, ctx())).toEqual({ kind: 'stopped', ours: true });
    expect(changes()).toEqual([
      `reset-failed ${unit}`,
      `start --no-block ${unit}`,
      `stop --no-block ${unit}`,
    ]);
  },
);

test('R-HOST-2: stops active update timers during a run and restarts them afterward', async () => {
  const holder = { cluster: 'a', temporal: 't', runId: 'r-1', since: '2026-01-01T00:00:00Z' };
  await host(node).lock.acquire(holder, ctx(1));
  await host(node).lock.acquire(holder, ctx(1));
  expect(stub.read('active')).toBe('');
  await host(node).lock.release('r-1', ctx(2));
  expect(stub.read('active')).toBe('apt-daily.timer\n');
  expect(changes()).toEqual(['stop apt-daily.timer', 'start apt-daily.timer']);
});

test('R-TRAIN-2: restarts the timers while a run waits, but keeps the lock', async () => {
  const holder = { cluster: 'a', temporal: 't', runId: 'r-1', since: '2026-01-01T00:00:00Z' };
  await host(node).lock.acquire(holder, ctx(1));
  await host(node).lock.releaseTimers?.('another run', ctx(2));
  expect(stub.read('active')).toBe('');
  await host(node).lock.releaseTimers?.('r-1', ctx(2));
  expect([stub.read('active'), await host(node).lock.holder(ctx())]).toEqual(['apt-daily.timer\n', holder]);
  await host(node).lock.acquire(holder, ctx(3));
  expect(stub.read('active')).toBe('');
  await host(node).lock.release('r-1', ctx(4));
  expect(stub.read('active')).toBe('apt-daily.timer\n');
});

test('R-PLAN-5: reports missing permissions and other tools that can restart the server', async () => {
  await host(node).lifecycle.start(launch, ctx(1));
  stub.write('active', 'puppet\npacemaker\napt-daily-upgrade.service\n');
  stub.stand('cibadmin');
  stub.stand('grep', 'case "$*" in *crontab*) echo /etc/cron.d/team ;; *) exec /bin/grep "$@" ;; esac');
  stub.login('rollgate', 1000);
  stub.stand(
    'sudo',
    'shift; case "$*" in *"-l "*reset-failed*) exit 1 ;; "-k -l"*) exit ;; -u*) shift 3 ;; esac; exec "$@"',
  );
  const found = await createInstalledHost()(node).lifecycle.preflight?.(launch, {}, ctx());
  expect(found?.map(({ code, message }) => [code, /(?:: |^)(?!.*: )(.*)/.exec(message)?.[1]])).toEqual([
    ['HOST_RIGHTS', `systemctl reset-failed ${unit}`],
    ['UPGRADE_UNDER_WAY', expect.stringContaining('apt-daily-upgrade.service') as unknown],
    ['FAILOVER_MANAGER', expect.stringContaining('pacemaker') as unknown],
    ['CONFIGURATION_MANAGER', expect.stringContaining('puppet, /etc/cron.d/team ') as unknown],
    ['PACKAGE_SHARED', 'postgresql@17-other'],
  ]);
});

test("R-PLAN-5: reports leftover package units that could start on the node's data", async () => {
  stub.stand('dpkg-query', 'printf "/usr/lib/systemd/system/%s.service\\n" db thing@ old-db');
  stub.stand('pg_lsclusters', 'printf "17 %s 5432 down postgres $desk/%s /x.log\\n" left data other other');
  const patroni = { ...node, host: { ...node.host, service: { kind: 'systemd', unit: 'db.service' } } };
  const found = async () =>
    (await host(patroni).lifecycle.preflight?.(launch, {}, ctx()))?.filter(
      (o) => o.code === 'UNIT_LEFT_OVER',
    );
  expect(await found()).toMatchObject([
    {
      message: /n-1 .* db.service.* old-db$/,
      remedy: /systemctl disable old-db/,
    },
    {
      message: /postgresql@17-left/,
      remedy: /echo manual >\/etc\/postgresql\/17\/left\/start.conf/,
    },
  ]);
  stub.stand('sed', 'case "$*" in *start.conf) echo manual ;; *) exec /bin/sed "$@" ;; esac');
  expect(await found()).toHaveLength(1);
});

test("R-PLAN-5: an upgrade is rejected if a stopped cluster would start on the node's port", async () => {
  const port = node.address.split(':')[1];
  stub.stand(
    'pg_lsclusters',
    `printf "%s %s %s %s postgres $desk/%s /x.log\\n" 15 main ${port} down old 14 main ${port} down,binaries_missing older 17 wiki 5433 down wiki 17 own ${port} online data`,
  );
  const found = async (upgrade?: { members: [] }) =>
    (await host(node).lifecycle.preflight?.(launch, {}, ctx(), upgrade))
      ?.filter(({ message }) => message.includes('stopped cluster'))
      .map(({ code, remedy }) => [code, /\/etc\S+/.exec(remedy)?.[0]]);
  expect(await found({ members: [] })).toEqual([]);
  stub.write('active', 'postgresql\n');
  expect(await found({ members: [] })).toEqual([['UNIT_LEFT_OVER', '/etc/postgresql/15/main/start.conf']]);
  expect(await found()).toEqual([]);
});

test('R-PLAN-5: under Patroni, another running cluster of the same major version shares the package', async () => {
  stub.stand(
    'pg_lsclusters',
    'printf "%s %s 5432 online postgres $desk/%s /x.log\\n" 17 main data 17 wiki wiki 17 idle idle 16 old old',
  );
  stub.write('active', 'postgresql@17-main\npostgresql@17-wiki\npostgresql@16-old\n');
  const patroni = { ...node, host: { ...node.host, service: { kind: 'systemd', unit: 'patroni' } } };
  const found = await host(patroni).lifecycle.preflight?.(launch, {}, ctx());
  expect(found?.filter((o) => o.code === 'PACKAGE_SHARED')).toMatchObject([
    { message: /: postgresql@17-wiki$/ },
  ]);
});

test('R-SAGA-2: a lock alone leaves the update timers running', async () => {
  const holder = { cluster: 'a', temporal: 't', runId: 'r-1', since: '2026-01-01T00:00:00Z' };
  await host(node).lock.acquire(holder, ctx(1), { lockOnly: true });
  expect([stub.read('active'), await host(node).lock.holder(ctx())]).toEqual(['apt-daily.timer\n', holder]);
});

test('R-PLAN-5: reports other services that an RPM upgrade would restart', async () => {
  const { host: settings } = node;
  const own = { service: { kind: 'systemd', unit }, package: { kind: 'dnf', name: 'postgresql17-server' } };
  stub.write('active', 'postgresql-17\n');
  stub.stand('rpm', 'echo /usr/lib/systemd/system/postgresql-17.service');
  const found = await host({ ...node, host: { ...settings, ...own } }).lifecycle.preflight?.(
    launch,
    {},
    ctx(),
  );
  expect(found?.filter((o) => o.code === 'PACKAGE_SHARED')).toMatchObject([
    { message: /: postgresql@17-other, postgresql-17$/ },
  ]);
});

test('R-PLAN-2: reports a server that runs as a user other than host.user', async () => {
  await host(node).lifecycle.start(launch, ctx(1));
  stub.login('rollgate', 1000);
  stub.stand('stat', 'case "$*" in *%U*) echo ubuntu ;; *) exec /usr/bin/stat "$@" ;; esac');
  const other = { ...node, host: { ...node.host, user: 'postgres' } };
  const found = await createInstalledHost()(other).lifecycle.preflight?.(launch, {}, ctx());
  expect(found).toContainEqual({
    code: 'HOST_RIGHTS',
    node: 'n-1',
    remedy: expect.stringContaining('host.user to ubuntu') as unknown,
    message: /process \d+ \(sleep\) .* ubuntu/,
  });
});

test('R-HOST-2: recognizes a running server whose unit is still starting', async () => {
  await host(node).lifecycle.start(launch, ctx(1));
  stub.stand(
    'systemctl',
    'case "$*" in *MainPID*) echo 0 ;; *"Job "*) echo 7; echo start ;; *) exit 1 ;; esac',
  );
  const found = async () =>
    (await host(node).lifecycle.preflight?.(launch, {}, ctx()))?.map(({ code }) => code);
  expect(await found()).toContain('HOST_SERVICE');
  stub.stand('sed', `case "$*" in */cgroup) echo ${unit}.service ;; *) exec /bin/sed "$@" ;; esac`);
  expect(await found()).not.toContain('HOST_SERVICE');
  // The unit finishes starting between the MainPID query and the job query.
  stub.stand(
    'systemctl',
    `case "$*" in
      *MainPID*) if [ -e "$desk/started" ]; then head -n 1 "$desk/data/${String(launch.pidFile)}"; else echo 0; fi ;;
      *"Job "*) touch "$desk/started"; echo 0; echo running ;;
      *) exit 1 ;;
    esac`,
  );
  expect(await found()).not.toContain('HOST_SERVICE');
  stub.stand('systemctl', systemctl);
});

test('R-HOST-3: rejects a supervised node that was started outside its service', async () => {
  const supervised = { ...launch, supervisor: 'active' } as const;
  await host(node).lifecycle.start(launch, ctx(1));
  await expect(host(node).lifecycle.start(supervised, ctx(2))).rejects.toThrow(
    /outside its configured service/,
  );
  const found = await host(node).lifecycle.preflight?.(supervised, {}, ctx());
  expect(found?.map(({ code }) => code)).toContain('HOST_SERVICE');
  stub.stand('systemctl', `case "$*" in *MainPID*) echo ${process.pid} ;; *) exit 1 ;; esac`);
  await host(node).lifecycle.start(supervised, ctx(3));
  stub.stand(
    'sed',
    `case "$*" in */proc/${process.pid}/cgroup) echo patroni.service ;; */cgroup) echo db.service ;; *) exec /bin/sed "$@" ;; esac`,
  );
  await expect(host(node).lifecycle.start(supervised, ctx(4))).rejects.toThrow(
    /server is process \d+ \(sleep\) .* db.service/,
  );
  stub.stand('systemctl', systemctl);
});

test('runs a command with input and environment, and inspects a directory', async () => {
  const program = { artifact: '', executable: 'sh', timeoutMs: 5000, input: 'words', env: { HERE: "it's" } };
  const args = ['-c', 'echo "$HERE $1 $(cat)"', 'sh', 'a b'];
  expect(await host(node).exec.run({ ...program, args }, ctx())).toMatchObject({
    code: 0,
    stdout: "it's a b words\n",
  });
  expect(await host(node).data.inspect(ctx())).toMatchObject({
    empty: false,
    path: join(stub.directory, 'data'),
  });
  expect(await host(node).data.inspect(ctx(), 'gone')).toBeUndefined();
});

test('R-SAGA-2: fails with DATA_HELD if another run wins the race for the lock', async () => {
  const holder = { cluster: 'a', temporal: 't', runId: 'r-1', since: '2026-01-01T00:00:00Z' };
  stub.write('other', JSON.stringify({ ...holder, cluster: 'b', runId: 'r-2' }));
  stub.stand('ln', 'cat "$desk/other" >"$2"; exec /bin/ln "$@"');
  await expect(host(node).lock.acquire(holder, ctx(1))).rejects.toMatchObject({ code: 'DATA_HELD' });
});

test('reports a missing data directory', async () => {
  const other = { ...node, host: { ...node.host, dataDir: join(stub.directory, 'gone') } };
  await expect(host(other).files.read('f', ctx())).rejects.toThrow(`${stub.directory}/gone does not exist`);
});
