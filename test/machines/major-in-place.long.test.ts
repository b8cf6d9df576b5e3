import { mkdtemp, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { parseDocument, stringify } from 'yaml';
import { apiVersion } from '../../core/index.js';
import { inCheckout } from '../../lab/checkout.js';
import {
  boot,
  cutPower,
  grantAccessScript,
  machineAddress,
  onMachine,
  resetMachines,
  sshConfig,
} from '../../lab/machines/machine.js';
import { packagedNode } from '../../lab/machines/majors.js';
import { createMachineCluster, etc, packageOf } from '../../lab/machines/postgres-cluster.js';
import { loadScript } from '../../adapters/shell/load-script.js';
import { spawnCli } from '../support/client/cli-process.js';

let directory: string;
let file: string;
let name: string;
let worker: ReturnType<typeof spawnCli>;
const hosts = [1, 2, 3];
const start = (...args: string[]) =>
  spawnCli(args, { ROLLGATE_TASK_QUEUE: basename(directory), XDG_CONFIG_HOME: directory });
const onHosts = (script: string) => Promise.all(hosts.map((n) => onMachine(n, script)));
const sql = (statement: string): string =>
  `/opt/client/bin/psql -XAtq -h $(hostname) -U postgres -c "${statement}"`;
const installClient = 'mkdir /opt/client; cp -a /usr/lib/postgresql/17/{bin,lib} /opt/client';
const createTable = sql('CREATE TABLE t AS SELECT generate_series(1, 1000) i');

async function exits(code: number, { ended }: typeof worker): Promise<string> {
  const result = await ended;
  expect(result.code, result.stderr + result.stdout).toBe(code);
  return result.stderr + result.stdout;
}

/** Runs an in-place upgrade, or a rolling one if `to` is a minor release, and calls the hook of each step before approving the step. */
async function upgrade(to: string, code: number, hooks: Record<string, () => Promise<unknown>> = {}) {
  const isMinor = to.includes('.');
  const flags = isMinor ? [] : ['--method=pg-upgrade', '--max-write-pause=5m', '--accept=empty-cluster'];
  const run = start('upgrade', file, `--to=${to}`, '--yes', ...flags);
  let output = '';
  for (const stream of [run.child.stdout, run.child.stderr])
    stream.on('data', (chunk: Buffer) => {
      output += chunk.toString();
      console.log(chunk.toString().trimEnd());
    });
  try {
    for (const step of isMinor ? ['switchover'] : ['cutover', 'finalize']) {
      const approval = () => new RegExp(`--step ${step}\\S* --plan-hash \\w+`).exec(output)?.[0].split(' ');
      const isBlocked = () => output.includes('rollgate retry');
      await expect
        .poll(() => run.child.exitCode !== null || isBlocked() || approval(), { timeout: 300_000 })
        .toBeTruthy();
      expect(isBlocked()).toBe(false);
      if (run.child.exitCode !== null) break;
      await hooks[step]?.();
      await exits(0, start('approve', name, ...(approval() ?? [])));
    }
    return await exits(code, run);
  } finally {
    run.child.kill();
  }
}

/** Runs a shell command on the primary's host after the next `pg_upgrade` that converts data. */
const afterConversion = (major: number, command: string) =>
  onMachine(
    1,
    `cd /usr/lib/postgresql/${major}/bin; [ -e pg_upgrade.real ] || mv pg_upgrade pg_upgrade.real; rm -f /var/tmp/converted
cat >pg_upgrade <<'X'; chmod 755 pg_upgrade
#!/bin/sh
"$0.real" "$@" || exit
case $* in *--check* | *--version*) exit ;; esac
[ -e /var/tmp/converted ] || { touch /var/tmp/converted; ${command}; }
X`,
  );

const failedUnits = () => onHosts("systemctl list-units --failed --no-legend 'postgresql*' 'pg*'");
const reboot = (n: number) => cutPower(n).then(() => boot(n));
const runningMajors = `for p in $(pgrep -x postgres); do readlink /proc/$p/exe || :; done | grep -oE '[0-9]{2}' | sort -u`;

/** After a power failure of all hosts, only this version runs, and it replicates new writes. */
async function expectAfterReboot(version: string): Promise<void> {
  await Promise.all(hosts.map(reboot));
  await expect.poll(() => onHosts(sql('SHOW server_version'))).toEqual(hosts.map(() => version));
  expect(await onHosts(runningMajors)).toEqual(hosts.map(() => version.slice(0, 2)));
  expect(await failedUnits()).toEqual(['', '', '']);
  const summary = sql('SELECT count(*), sum(i) FROM t');
  const expected = await onMachine(1, `${sql('UPDATE t SET i = i + 1')}; ${summary}`);
  expect(expected).toMatch(/^1000\|/);
  await expect.poll(() => onHosts(summary)).toEqual(hosts.map(() => expected));
}

/** Replaces the sudo rules of each host with exactly those that `host-access` prints. */
async function grantAccess(...flags: string[]): Promise<void> {
  const stdout = await exits(0, start('host-access', '-f', file, ...flags));
  for (const rules of stdout.split('\n\n'))
    for (const [, n] of rules.matchAll(/ n(\d)\b/g))
      await onMachine(Number(n), grantAccessScript(`${rules}\n`));
}

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'rollgate-in-place-'));
  file = join(directory, 'cluster.yaml');
  name = basename(directory).toLowerCase();
  worker = start('worker', '--artifacts', join(directory, 'artifacts'));
  await onHosts(installClient);
});
afterEach(async ({ task }) => {
  worker.child.kill();
  await worker.ended;
  const logs = "tail -n 12 /var/log/postgresql/*; journalctl -n 20 -u 'postgresql*' -u 'pg*'";
  if (task.result?.state === 'fail') console.log((await onHosts(`set +e; ${logs}`)).join('\n'));
  await resetMachines();
  await rm(directory, { recursive: true });
});

/** Publishes an extension for 17 and 18 in a repository on the host, and installs it for 17. */
const installExtension = `
  mkdir /srv/extra; cd /srv/extra
  for v in 17 18; do
    d=$v/usr/share/postgresql/$v/extension; mkdir -p $d $v/DEBIAN
    echo "default_version = '1'" >$d/sample.control; echo 'SELECT 1' >$d/sample--1.sql
    printf 'Package: postgresql-%s-sample\\nVersion: 1\\nArchitecture: all\\nMaintainer: lab\\nDescription: test\\n' $v >$v/DEBIAN/control
    dpkg-deb -b $v $v.deb
    { cat $v/DEBIAN/control; echo "Filename: ./$v.deb"; stat -c 'Size: %s' $v.deb; echo "SHA256: $(sha256sum $v.deb | cut -c-64)"; echo; } >>Packages
  done
  echo 'deb [trusted=yes] file:/srv/extra ./' >>/etc/apt/sources.list; dpkg -i 17.deb; apt-mark hold postgresql-17`;

/** Turns the data directory of n1 and n3 into a mount point, and then applies the remedy from the manual. */
async function applyMountPointRemedy(): Promise<void> {
  const page = await readFile(inCheckout('docs/systems/postgres-in-place.md'), 'utf8');
  const [, remedy = ''] = /## Mount points[^]*?```sh([^]*?)```/.exec(page) ?? [];
  const whileStopped = (n: number, script: string) =>
    onMachine(n, `systemctl stop postgresql@17-main\n${script}\nsystemctl start postgresql@17-main`);
  const mount = `data=/var/lib/postgresql/17/main; mv $data /srv/disk/volume; mkdir $data
    echo "/srv/disk/volume $data none bind" >>/etc/fstab; mount $data`;
  await whileStopped(1, `${mount}\n${remedy}`);
  await whileStopped(3, mount);
  expect(await exits(1, start('plan', file, '--to=18', '--method=pg-upgrade'))).toContain(
    'HOST_MAJOR_LAYOUT',
  );
  await exits(0, start('drain', '-f', file, 'n3'));
  await whileStopped(3, remedy);
  await exits(0, start('rejoin', name, 'n3'));
}

it("upgrades Debian's layout after a rollback, although the primary's host loses power", async () => {
  await createMachineCluster({ name, directory });
  await onHosts(`${installExtension}; rm /etc/postgresql-common/createcluster.d/lab.conf /etc/sudoers.d/rollgate
    install -g postgres -m 640 /etc/ssl/private/ssl-cert-snakeoil.key ${etc}/server.key
    echo "ssl_key_file = '${etc}/server.key'" >${etc}/conf.d/tls.conf; echo 'admins root postgres' >>${etc}/pg_ident.conf`);
  await onMachine(1, `${createTable}; ${sql('CREATE EXTENSION sample')}`);
  await onHosts('systemctl enable --now pg_dump@17-main.timer');
  const flags = [
    '--admin-user=root',
    '--login=rollgate',
    '--accept-host-keys',
    `--ssh-config=${sshConfig()}`,
  ];
  await exits(
    0,
    start('init', `postgres://${machineAddress(1)}`, '--to=18', `--name=${name}`, '-f', file, '-y', ...flags),
  );
  await applyMountPointRemedy();

  const servers = () => onHosts(`pg_lsclusters -h; ${sql('SELECT pg_postmaster_start_time()')}`);
  const before = await servers();
  await onMachine(2, 'apt-get update; apt-get install -y postgresql-18; systemctl start postgresql@18-main');
  await upgrade('18', 3, {
    async cutover() {
      expect(await servers()).toEqual(before);
      await afterConversion(18, 'exit 1');
    },
  });
  await expectAfterReboot('17.5');

  let powerLoss: Promise<void> | undefined;
  await upgrade('18', 0, {
    async cutover() {
      await afterConversion(18, 'sleep 600');
      powerLoss = onMachine(1, 'until [ -e /var/tmp/converted ]; do sleep 0.1; done').then(() => reboot(1));
    },
    async finalize() {
      await powerLoss;
      expect(await failedUnits()).toEqual(['', '', '']);
      // The spare must not serve outdated rows.
      await Promise.all([2, 3].map(reboot));
      expect((await onHosts(runningMajors)).sort()).toEqual(['', '18', '18']);
    },
  });
  await expectAfterReboot('18.4');
  expect(await onHosts("systemctl list-units --state=active 'pg_*.timer' | grep -o 'pg_.*timer'")).toEqual(
    hosts.map(() => 'pg_dump@18-main.timer'),
  );
  const facts = `pg_lsclusters -h | cut -c-7; ${sql('SHOW ssl_key_file')}; ${sql('SELECT map_name FROM pg_ident_file_mappings')}
    dpkg-query -W -f '\${Status}' postgresql-18-sample; find /var/lib/postgresql -name '*.rollgate-run'`;
  expect(await onHosts(facts)).toEqual(
    hosts.map(() => '18 main\n/etc/postgresql/18/main/server.key\nadmins\nhold ok installed'),
  );
});

it("upgrades Debian's own PostgreSQL 15 with the commands from the README", async () => {
  await onHosts(`pg_dropcluster 17 main; dpkg --purge postgresql-17; rm /etc/postgresql-common/createcluster.d/lab.conf
    echo 'deb [trusted=yes] file:/srv/repo/current ./' >>/etc/apt/sources.list; apt-get update
    DEBIAN_FRONTEND=noninteractive apt-get install -y postgresql-15; pg_conftool 15 main set listen_addresses '*'
    printf 'host %s postgres samenet trust\\n' all replication | cat - /etc/postgresql/15/main/pg_hba.conf >/tmp/hba
    cat /tmp/hba >/etc/postgresql/15/main/pg_hba.conf; systemctl restart postgresql@15-main`);
  for (const n of [2, 3])
    await onMachine(
      n,
      `cd /var/lib/postgresql/15; systemctl stop postgresql@15-main; rm -r main
      runuser -u postgres -- pg_basebackup -R -c fast -D main -d 'host=${machineAddress(1)} application_name=n${n}'; systemctl start postgresql@15-main`,
    );
  await onMachine(
    1,
    `${createTable}; ${sql('ALTER TABLE t ALTER i TYPE bigint')}
    ${sql("ALTER SYSTEM SET synchronous_standby_names = 'ANY 1 (n2, n3)'")}; systemctl reload postgresql@15-main`,
  );
  const flags = [
    '--admin-user=root',
    '--login=rollgate',
    '--accept-host-keys',
    `--ssh-config=${sshConfig()}`,
    `--name=${name}`,
  ];
  const init = (to: string) =>
    start('init', `postgres://postgres@${machineAddress(1)}`, `--to=${to}`, '-f', file, '-y', ...flags);
  // The repository offers 18.4, which cannot read the catalogs of a current minor release.
  const { stdout, stderr } = await init('18').ended;
  expect(stdout + stderr).toContain('PG_DESTINATION_OLDER');
  await rm(file);
  await exits(0, init('17'));
  await upgrade('17', 0);
  expect(await onHosts(runningMajors)).toEqual(['17', '17', '17']);
  expect(await onHosts(sql('SELECT sum(i) FROM t'))).toEqual(hosts.map(() => '500500'));

  // A new file shares the node locks with the file that the upgrade wrote.
  await rm(file);
  await exits(0, init('17'));
  const recordsIn = async (path: string) => (await readFile(path, 'utf8')).match(/\brecord: .*/g);
  expect(await recordsIn(file)).toContain('record: /var/lib/postgresql/15');
  expect(await recordsIn(`${file}.upgraded`)).toContain('record: /var/lib/postgresql/15');
});

it('detects a data directory in an image layer, until it has been renamed once', async () => {
  const script = loadScript(import.meta.url, '../../adapters/systems/postgres/in-place/host/check-paths.sh');
  const data = '/var/lib/postgresql/17/main';
  const check = `sh -s ${data}.state ${data} ${data} ${data}.new '' '' 18 <<'END'\n${script}\nEND\nls ${data}/..`;
  expect(await onMachine(1, check)).toBe(`image-layer ${data}\nmain`);
  expect(await onMachine(1, `mv ${data} ${data}.x; mv ${data}.x ${data}\n${check}`)).toBe('main');
});

/** The unit and the data directory of each node. A drop-in sets the directory, as is usual with PGDG's RPMs. */
const customLayouts = [
  { unit: 'pg', dataDir: '/srv/pg/data' },
  { unit: 'pg-14', dataDir: '/srv/pg/data14' },
  { unit: 'pg-14', dataDir: '/srv/pg/data' },
];

const createCustomNode = (n: number, { unit, dataDir }: (typeof customLayouts)[number]): string => `
  bin=/usr/lib/postgresql/14/bin; install -d -o postgres /srv/pg; cd /etc/systemd/system; mkdir ${unit}.service.d
  printf '%s\\n' '[Service]' User=postgres KillSignal=SIGINT KillMode=mixed "ExecStart=$bin/postgres" '[Install]' WantedBy=multi-user.target >${unit}.service
  printf '%s\\n' '[Service]' Environment=PGDATA=${dataDir} >${unit}.service.d/data.conf
  if [ ${n} = 1 ]; then
    runuser -u postgres -- $bin/initdb -N ${dataDir}; cd ${dataDir}
    echo 'host all,replication all 10.78.0.0/24 trust' >>pg_hba.conf; echo "include 'site.conf'" >>postgresql.conf
    printf '%s\\n' "listen_addresses = '*'" 'wal_keep_size = 256MB' 'vacuum_defer_cleanup_age = 0' "synchronous_standby_names = 'ANY 1 (n1, n2, n3)'" >site.conf
  else runuser -u postgres -- $bin/pg_basebackup -R -c fast -C -S n${n} -D ${dataDir} -d 'host=${machineAddress(1)} application_name=n${n}'; fi
  systemctl enable --now ${unit}; until $bin/pg_isready -h localhost; do sleep 0.1; done`;

it('upgrades custom units and directories after a rollback, and then installs a minor release', async () => {
  await onHosts(
    'pg_dropcluster 17 main; dpkg --purge postgresql-17; apt-get update; apt-get install -y postgresql-14',
  );
  for (const [i, layout] of customLayouts.entries()) await onMachine(i + 1, createCustomNode(i + 1, layout));
  await onMachine(1, createTable);
  const release = (version: string) => ({ packages: { 'postgresql-17': packageOf(version) } });
  const nodes = customLayouts.map((layout, i) => packagedNode(`n${i + 1}`, { major: 14, ...layout }));
  const spec = {
    system: 'postgres',
    settings: { user: 'postgres' },
    nodes,
    artifacts: { '17.5': release('17.5') },
  };
  await writeFile(file, stringify({ apiVersion, kind: 'Cluster', metadata: { name }, spec }));
  await grantAccess();
  expect(await exits(1, start('plan', file, '--to=17', '--method=pg-upgrade'))).toContain('HOST_RIGHTS');
  await grantAccess('--to=17');

  await upgrade('17', 3, { cutover: () => afterConversion(17, 'exit 1') });
  await expectAfterReboot('14.23');
  expect(await upgrade('17', 0)).toContain('vacuum_defer_cleanup_age');
  await expectAfterReboot('17.5');

  await rename(`${file}.upgraded`, file);
  const document = parseDocument(await readFile(file, 'utf8'));
  document.setIn(['spec', 'artifacts', '17.10'], release('17.10'));
  await writeFile(file, document.toString());
  await grantAccess();
  await upgrade('17.10', 0);
  expect(await onHosts(sql('SHOW server_version'))).toEqual(hosts.map(() => '17.10'));
});
