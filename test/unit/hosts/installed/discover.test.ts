import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, symlinkSync } from 'node:fs';
import { userInfo } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import type { EffectContext } from '../../../../core/index.js';
import { statePaths } from '../../../../adapters/hosts/installed/data-files.js';
import { discoverHost } from '../../../../adapters/hosts/installed/discover.js';
import { InstalledHostSettings } from '../../../../adapters/hosts/installed/settings.js';
import { createRandom } from '../../core/random.js';
import { createStubHost, type StubHost } from '../../../support/machines/stub-host.js';

const ctx: EffectContext = {
  signal: new AbortController().signal,
  heartbeat: () => undefined,
  runId: 'r-1',
};
let stub: StubHost;
let server: ChildProcess;
const data = (): string => join(stub.directory, 'data');

/** Starts a fake server that appears to belong to a systemd unit and holds a data file open. */
beforeEach(async () => {
  stub = createStubHost();
  stub.write('data/server.lock', '');
  const script = 'exec 5<"$1"; echo begun; exec cat';
  server = spawn('/bin/sh', ['-c', script, 'sh', join(data(), 'server.lock')], {
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  if (server.stdout) await once(server.stdout, 'data');
  stub.login(userInfo().username, 0);
  stub.stand('sed', `case "$*" in *"/proc/${server.pid}/cgroup") echo db ;; *) exec /bin/sed "$@" ;; esac`);
});
afterEach(() => {
  server.stdin?.end();
  stub.remove();
});
const found = (pid = server.pid) =>
  discoverHost(
    stub.machine,
    { id: 'n-1', version: '1.2.3', process: { program: 'cat', file: 'server.lock', ...(pid && { pid }) } },
    ctx,
  );

test.each(['cat', 'bin/cat', 'src/cat'])(
  "R-HOST-2: discovers a node's unit, installation symlink and version directories with %s",
  async (binary) => {
    for (const version of ['thing-1.2.3', 'thing-1.2.4']) stub.write(`${version}/${binary}`, '');
    const programs = ['thing-1.2.3', 'thing-1.2.4'].map((name) => join(stub.directory, name, binary));
    stub.stand('test', 'exec /usr/bin/test "$@"');
    for (const program of programs) await once(spawn('chmod', ['+x', program]), 'exit');
    symlinkSync('thing-1.2.3', join(stub.directory, 'thing'));
    const execStart = `{ path=${stub.directory}/thing/${binary} ; argv[]=cat --wal-path=/elsewhere ; ignore_errors=no ; }`;
    stub.stand('systemctl', `case "$3" in MainPID) echo ${server.pid} ;; *) echo '${execStart}' ;; esac`);
    const { host, artifacts, decide } = await found();
    expect(decide).toEqual([]);
    expect(host).toMatchObject({
      dataDir: data(),
      user: userInfo().username,
      service: { kind: 'systemd', unit: 'db' },
      package: { kind: 'directory', link: join(stub.directory, 'thing') },
    });
    expect(Object.keys(artifacts)).toEqual(['1.2.3', '1.2.4']);
  },
);

test("R-HOST-2: parses a unit's binary path regardless of its arguments", async () => {
  const seed = Number(process.env['ROLLGATE_SEED'] ?? 8);
  const { pick, next } = createRandom(seed);
  for (let round = 0; round < 8; round++) {
    const link = join(stub.directory, `${pick(['thing', 'my thing', 'path=x'])}-${round}`);
    symlinkSync('thing-1.2.3', link);
    const words = ['--data-path=/x', 'path=/y', ';', '{', '}', 'a b', '$HOME'] as const;
    const args = Array.from({ length: Math.floor(next() * 5) }, () => pick(words)).join(' ');
    const shown = `{ path=${link}/cat ; argv[]=${link}/cat ${args} ; ignore_errors=no ; pid=0 ; status=0/0 }`;
    stub.write('shown', `${shown}\n`);
    stub.stand('systemctl', `case "$3" in MainPID) echo ${server.pid} ;; *) cat "$desk/shown" ;; esac`);
    expect((await found()).host.package, `seed ${seed}, round ${round}: ${shown}`).toEqual({
      kind: 'directory',
      link,
    });
  }
});

test('R-HOST-2: discovers an apt package and its versions, even through a link to its directory', async () => {
  symlinkSync('thing/17/bin', join(stub.directory, 'current'));
  const execStart = `{ path=${stub.directory}/current/cat ; argv[]=cat ; ignore_errors=no ; }`;
  stub.stand('systemctl', `case "$3" in MainPID) echo ${server.pid} ;; *) echo '${execStart}' ;; esac`);
  stub.stand('dpkg', 'echo "thing-17: $2"');
  stub.stand(
    'dpkg-query',
    `case $3 in *Depends*) echo 'installed plthing x, thing-17 (= 17.5-1)' ;; *) echo 17.5-1 ;; esac`,
  );
  stub.stand('apt-cache', "printf 'thing-17 | %s | http://x\\n' 17.10-1 17.5-1");
  const { host, artifacts } = await found();
  expect(host.package).toEqual({ kind: 'apt', name: 'thing-17' });
  expect(artifacts).toEqual({
    '17.10': { packages: { 'thing-17': '17.10-1', plthing: '17.10-1' } },
    '17.5': { packages: { 'thing-17': '17.5-1', plthing: '17.5-1' } },
  });
});

test('R-HOST-2: queries the repositories for the target version', async () => {
  stub.stand('systemctl', `[ "$3" != MainPID ] || echo ${server.pid}`);
  stub.stand('dpkg', 'echo "thing-17: $2"');
  stub.stand('dpkg-query', `case $3 in *Depends*) ;; *) echo 17.5-1 ;; esac`);
  stub.stand('apt-get', 'touch "$desk/heard"');
  stub.stand('apt-cache', `[ ! -e "$desk/heard" ] || echo 'thing-17 | 17.10-1 | http://x'`);
  const process = { program: 'cat', file: 'server.lock', ...(server.pid && { pid: server.pid }) };
  const offered = async (to?: string) => {
    const found = await discoverHost(stub.machine, { id: 'n-1', process, to }, ctx);
    return [Object.keys(found.artifacts), found.decide.length];
  };
  expect(await offered()).toEqual([['17.5'], 0]);
  expect(await offered('17.10')).toEqual([['17.10', '17.5'], 0]);
  expect(await offered('17.11')).toEqual([['17.10', '17.5'], 1]);
});

test('R-HOST-2: discovers an RPM package and its related packages', async () => {
  stub.stand('systemctl', `[ "$3" != MainPID ] || echo ${server.pid}`);
  stub.stand('dpkg', 'exit 1');
  stub.stand(
    'rpm',
    `case "$*" in
      -qf*) echo thing17-server ;;
      -qa*) printf '%s 1:17.5-1.el9 %s\\n' thing17-server 'thing17(x86-64) = 1:17.5-1.el9' other 'lib(x) = 1:17.5-1' other /bin/sh ;;
      *) printf 1:17.5-1.el9 ;;
    esac`,
  );
  stub.stand('dnf', "printf 'thing17-server-%s\\n\\n' 1:17.5-1.el9 1:17.10-1.el9 1:17.10-2.el9");
  const { host, artifacts } = await found();
  expect(host.package).toEqual({ kind: 'dnf', name: 'thing17-server' });
  const both = (version: string) => ({ packages: { 'thing17-server': version, thing17: version } });
  expect(artifacts).toEqual({ '17.10': both('1:17.10-2.el9'), '17.5': both('1:17.5-1.el9') });
});

test('R-HOST-2: discovers a standalone binary only if it is statically linked', async () => {
  stub.stand('systemctl', `[ "$3" != MainPID ] || echo ${server.pid}`);
  for (const name of ['dpkg', 'rpm']) stub.stand(name, 'exit 1');
  stub.stand('ldd', 'exit 1');
  const { host, artifacts } = await found();
  expect(host.package).toMatchObject({ kind: 'file', path: expect.stringMatching(/\/bin\/cat$/) as unknown });
  expect(artifacts).toMatchObject({ '1.2.3': { path: '/var/cache/rollgate/cat-1.2.3' } });
  stub.stand('ldd');
  expect((await found()).decide).toEqual([expect.stringContaining('host.package') as unknown]);
});

test('R-HOST-2: a binary that its unit starts through /bin/bash is found from the process', async () => {
  const shown = '{ path=/bin/bash ; argv[]=/bin/bash -c cat ; ignore_errors=no ; }';
  stub.stand('systemctl', `case "$3" in MainPID) echo ${server.pid} ;; *) echo '${shown}' ;; esac`);
  for (const name of ['dpkg', 'rpm', 'ldd']) stub.stand(name, 'exit 1');
  const { host } = await found();
  expect(host.package).toMatchObject({ kind: 'file', path: expect.stringMatching(/\/bin\/cat$/) as unknown });
  const replacesBin = { ...host, package: { kind: 'directory', link: '/bin' } };
  expect(InstalledHostSettings.safeParse(replacesBin).error?.message).toContain('system directory');
});

test('R-HOST-2: without sudo, discovers public details and reports what needs permissions', async () => {
  stub.login('rollgate', 1000);
  stub.stand('sudo', 'exit 1');
  stub.stand('dpkg', 'echo "thing-17: $2"');
  stub.stand('dpkg-query', `case $3 in *Depends*) ;; *) echo 17.5-1 ;; esac`);
  stub.stand('apt-cache', "printf 'thing-17 | %s | http://x\\n' 17.5-1");
  stub.stand('systemctl', `[ "$3" != MainPID ] || echo ${server.pid}`);
  const process = { program: 'cat', file: 'server.lock', ...(server.pid && { pid: server.pid }) };
  const at = (more: object) =>
    discoverHost(stub.machine, { id: 'n-1', process: { ...process, ...more } }, ctx);
  const { host, decide } = await at({ dataDir: data() });
  expect(decide).toEqual([]);
  expect(host).toMatchObject({ dataDir: data(), package: { kind: 'apt', name: 'thing-17' } });
  expect(host).not.toHaveProperty('record');
  expect((await at({})).decide).toEqual([expect.stringMatching(/rollgate .*sudo.*host\.dataDir/) as unknown]);
});

test('R-HOST-2: without sudo, finds the data directory in a flag, variable or configuration file', async () => {
  stub.login('rollgate', 1000);
  stub.stand('sudo', 'exit 1');
  const dataDirBy = ['data-dir', 'THING_DATA_DIR'] as const;
  const file = stub.write('thing.yml', 'name: x\ndata-dir: "/data/by-file"\n');
  const dataDirOf = async (...args: string[]): Promise<unknown> => {
    const thing = spawn('/bin/sh', ['-c', 'echo begun; read x', 'thing', ...args]);
    await once(thing.stdout, 'data');
    const process = { program: 'sh', file: 'server.lock', dataDirBy, ...(thing.pid && { pid: thing.pid }) };
    const seen = await discoverHost(stub.machine, { id: 'n-1', process }, ctx);
    thing.stdin.end();
    return seen.host.dataDir;
  };
  stub.stand('systemctl', 'echo');
  expect(await dataDirOf('--data-dir', '/data/apart')).toBe('/data/apart');
  expect(await dataDirOf('--name=x', '--data-dir=/data/at-once')).toBe('/data/at-once');
  expect(await dataDirOf(`--config-file=${file}`)).toBe('/data/by-file');
  const hcl = stub.write('thing.hcl', 'storage "raft" {\n  data-dir = "/data/by-hcl"\n}\n');
  expect(await dataDirOf(`-config=${hcl}`)).toBe('/data/by-hcl');
  expect(await dataDirOf('--data-dir=elsewhere')).toBeUndefined();
  stub.stand('systemctl', `[ "$3" != Environment ] || echo 'A=b THING_DATA_DIR=/data/by-unit'`);
  expect(await dataDirOf()).toBe('/data/by-unit');
});

test('R-HOST-2: points to Patroni discovery for a server that Patroni manages', async () => {
  const patroni = spawn('sh', ['-c', 'read x', '/usr/bin/patroni']);
  stub.stand('systemctl', `[ "$3" != MainPID ] || echo ${patroni.pid}`);
  try {
    expect((await found()).decide[0]).toMatch(/Patroni .*\(db\)/);
  } finally {
    patroni.kill();
  }
});

test('leaves undiscoverable settings for the operator to fill in', async () => {
  const gone = { id: 'n-1', process: { program: 'no-such-program', file: 'x' } };
  const { decide } = await discoverHost(stub.machine, gone, ctx);
  expect(decide).toEqual(expect.arrayContaining([expect.stringMatching(/^(?!.*sudo).*host\.dataDir/)]));
});

test('R-HOST-2: without sudo, the package of a binary is found through a symbolic link', async () => {
  stub.write('versions/17/cat', '');
  symlinkSync('versions/17', join(stub.directory, 'current'));
  stub.login('rollgate', 1000);
  stub.stand('sudo', 'exit 1');
  stub.stand('head', 'echo "$desk/current/cat"');
  stub.stand('dpkg', 'case $2 in */versions/17/cat) echo "thing-17: $2" ;; *) exit 1 ;; esac');
  for (const name of ['systemctl', 'dpkg-query', 'apt-cache']) stub.stand(name);
  const process = { program: 'cat', file: 'server.lock', pid: server.pid ?? 0, supervised: true } as const;
  const { host } = await discoverHost(stub.machine, { id: 'n-1', process }, ctx);
  expect(host.package).toEqual({ kind: 'apt', name: 'thing-17' });
});

test('R-HOST-2: discovers a self-contained server under /opt with its tools and the releases next to it', async () => {
  for (const path of ['db/bin/cat', 'db/bin/db-cli', 'db/bin/other', 'db-1.2.4/bin/cat', 'db-1.2.5/src/cat'])
    chmodSync(stub.write(`opt/${path}`, ''), 0o755);
  const opt = join(stub.directory, 'opt');
  symlinkSync('cat', join(opt, 'db/bin/db-sentinel'));
  const shown = `{ path=${opt}/db/bin/cat ; argv[]=cat ; ignore_errors=no ; }`;
  stub.stand('systemctl', `case "$3" in MainPID) echo ${server.pid} ;; *) echo '${shown}' ;; esac`);
  for (const name of ['dpkg', 'rpm']) stub.stand(name, 'exit 1');
  stub.stand('ldd');
  const process = { program: 'cat', file: 'server.lock', pid: server.pid, toolPrefix: 'db-' };
  const node = { id: 'n-1', version: '1.2.3', process: { ...process, isSelfContained: true as const } };
  const { host, artifacts } = await discoverHost(stub.machine, node, ctx);
  expect(host.package).toEqual({ kind: 'file', path: `${opt}/db/bin/cat`, tools: ['db-cli'] });
  expect(artifacts).toMatchObject({
    '1.2.4': { path: `${opt}/db-1.2.4/bin` },
    '1.2.5': { path: `${opt}/db-1.2.5/src` },
  });
});

test('R-HOST-2: distinguishes a server from an agent with the same binary', async () => {
  const program = `db${process.pid}`;
  symlinkSync('/bin/sh', join(stub.directory, program));
  stub.stand('systemctl');
  const children = ['server', 'agent'].map((subcommand) => {
    stub.write(subcommand, `exec 5<"$1"; echo begun; read x`);
    const lock = stub.write(`${subcommand}-data/server.lock`, '');
    return spawn(join(stub.directory, program), [subcommand, lock], { cwd: stub.directory });
  });
  await Promise.all(children.map(({ stdout }) => once(stdout, 'data')));
  const node = { id: 'n-1', process: { program, subcommand: 'server', file: 'server.lock' } };
  const { host } = await discoverHost(stub.machine, node, ctx).finally(() => {
    for (const { stdin } of children) stdin.end();
  });
  expect(host.dataDir).toBe(join(stub.directory, 'server-data'));
});

test('R-HOST-2: lists only the three newest of the older versions in a repository', async () => {
  stub.stand('systemctl', `[ "$3" != MainPID ] || echo ${server.pid}`);
  stub.stand('dpkg', 'echo "thing: $2"');
  stub.stand('dpkg-query', `case $3 in *Depends*) ;; *) echo 1.2.3-1 ;; esac`);
  stub.stand('apt-cache', "printf 'thing | %s-1 | http://x\\n' 1.3.0 1.2.3 1.2.2 1.2.1 1.2.0 1.1.10 1.0.0");
  expect(Object.keys((await found()).artifacts)).toEqual(['1.3.0', '1.2.3', '1.2.2', '1.2.1', '1.2.0']);
});

test.each([
  { dataDir: '18/main', files: ['17/main.rollgate-token'], stateOf: '17/main' },
  { dataDir: 'pg18', files: ['pg14.rollgate-token'], stateOf: 'pg14' },
  { dataDir: '18/main', files: ['14/main.rollgate-token', '17/main.rollgate-token'], stateOf: '17/main' },
  { dataDir: '18/main', files: ['17/main.rollgate-token', '18/main.rollgate-token'], stateOf: '18/main' },
  { dataDir: '18/main', files: ['17/main.rollgate-token', '17/main/PG_VERSION'], stateOf: '18/main' },
  { dataDir: '18/main', files: [], stateOf: '18/main' },
])(
  'R-HOST-2: with $files, $dataDir uses the state files of $stateOf',
  async ({ dataDir, files, stateOf }) => {
    for (const file of [`${dataDir}/PG_VERSION`, ...files]) stub.write(file, '');
    stub.stand('systemctl', 'echo');
    stub.stand('test', 'exec /usr/bin/test "$@"');
    const [path, expected] = [join(stub.directory, dataDir), join(stub.directory, stateOf)];
    const process = { program: 'cat', file: 'server.lock', pid: server.pid ?? 0, dataDir: path };
    const { host } = await discoverHost(stub.machine, { id: 'n-1', version: '18.4', process }, ctx);
    expect(statePaths({ ...host, dataDir: path })).toEqual(statePaths({ dataDir: expected }));
  },
);
