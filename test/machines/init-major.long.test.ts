import { afterEach, expect, it } from 'vitest';
import { machineAddress, onMachine, resetMachines } from '../../lab/machines/machine.js';
import { installMajor, runSql } from '../../lab/machines/majors.js';
import { onHosts } from './before-init.js';
import { addAdmin, emptyHost, startOperator, suggested } from './empty-hosts.js';

afterEach(resetMachines);

it('prepares a host for PostgreSQL 14 with a replica, a tablespace and a locale, repeatably and only with consent', async () => {
  const { init, upgrade, exits } = await startOperator([3]);
  const [etc, tablespace] = ['/etc/postgresql/14/main', '/srv/disk/spaces/archive'];
  await onHosts(addAdmin);
  await onMachine(3, emptyHost);
  await onHosts(
    `pg_dropcluster 17 main; echo 'deb [trusted=yes] file:/srv/repo/current ./' >>/etc/apt/sources.list
     ${installMajor(14)}; DEBIAN_FRONTEND=noninteractive apt-get install -y locales >/dev/null
     echo 'de_DE.UTF-8 UTF-8' >>/etc/locale.gen; locale-gen >/dev/null
     pg_createcluster 14 main --port 5432 --locale de_DE.UTF-8 >/dev/null
     printf '%s\\n' "listen_addresses = '*'" 'trace_recovery_messages = notice' "synchronous_standby_names = 'n2, \\"lab-a1\\"'" >${etc}/conf.d/team.conf
     printf 'host %s scram-sha-256\\n' 'all postgres 10.78.0.254/32' 'replication streamer '10.78.0.{1,2}/32 >>${etc}/pg_hba.conf
     install -d -o postgres -g postgres -m 700 /srv/disk/spaces ${tablespace}
     mkdir /etc/systemd/system/postgresql@14-main.service.d
     printf '%s\\n' '[Service]' LimitNOFILE=4321 >/etc/systemd/system/postgresql@14-main.service.d/limits.conf; systemctl daemon-reload`,
    [1, 2],
  );
  await onMachine(1, 'systemctl start postgresql@14-main');
  await runSql(
    1,
    'postgres',
    `SET synchronous_commit = local; ALTER ROLE postgres PASSWORD 's3cret'; CREATE ROLE streamer LOGIN REPLICATION PASSWORD 'str:eam';
     CREATE TABLESPACE archive LOCATION '${tablespace}'; CREATE TABLE t (i int PRIMARY KEY) TABLESPACE archive; INSERT INTO t VALUES (1)`,
  );
  await onMachine(
    2,
    `cd /; rm -r /var/lib/postgresql/14/main
     runuser -u postgres -- /usr/lib/postgresql/14/bin/pg_basebackup -d 'host=${machineAddress(1)} user=streamer password=str:eam application_name=n2' -D /var/lib/postgresql/14/main -c fast -R -C -S n2
     systemctl start postgresql@14-main`,
  );

  const flags = ['--proxy-hosts=none', '--yes'];
  const refused = await init(0, ...flags);
  expect(refused.match(/Failed check: \w+/g)).toEqual(['Failed check: PG_WAL_LEVEL']);
  await exits(
    0,
    ...suggested(refused, 'restart'),
    '--yes',
    '--switch-back',
    '--accept',
    'sole-synchronous-replica-down',
  );

  // Without --yes and without a terminal, any pending change is an error.
  const output = await init(0, '--proxy-hosts=none');
  await onMachine(3, 'rm /etc/postgresql/18/main/pg_ident.conf');
  expect(await init(2, '--proxy-hosts=none')).toContain('/etc/postgresql/18/main/pg_ident.conf');
  await onMachine(3, '[ ! -e /etc/postgresql/18/main/pg_ident.conf ]');
  await init(0, ...flags);

  const run = upgrade(output);
  await run.approve('cutover');
  await run.approve('finalize');
  expect((await run.ended).code).toBe(0);
  expect(
    await runSql(
      3,
      'postgres',
      "SELECT i, datcollate, to_regrole('replicator_18') FROM t, pg_database WHERE datname = 'postgres'",
    ),
  ).toBe('1|de_DE.UTF-8|');
  expect(await onMachine(3, 'systemctl show -p LimitNOFILE --value postgresql@18-main')).toBe('4321');
});

it('compares the methods, and prepares a host for a server that keeps its configuration in the data directory', async () => {
  const { init, upgrade, exits, path } = await startOperator([2]);
  await onHosts(addAdmin, [1, 2]);
  await onMachine(2, emptyHost);
  // This is the layout of the PGDG packages for Red Hat.
  const data = '/var/lib/pgsql/17/data';
  await onMachine(
    1,
    `pg_dropcluster 17 main; install -d -o postgres /var/lib/pgsql/17; cd /
     runuser -u postgres -- /usr/lib/postgresql/17/bin/initdb -D ${data} --locale C.UTF-8 >/dev/null
     printf '%s\\n' "listen_addresses = '${machineAddress(1)}'" wal_level=logical "unix_socket_directories = '/var/run/postgresql'" >>${data}/postgresql.conf
     echo 'host all postgres 10.78.0.254/32 scram-sha-256' >>${data}/pg_hba.conf
     printf '%s\\n' '[Service]' User=postgres Environment=PGDATA=${data} 'ExecStart=/usr/lib/postgresql/17/bin/postgres -D \${PGDATA}' \\
       KillMode=mixed KillSignal=SIGINT '[Install]' WantedBy=multi-user.target >/etc/systemd/system/postgresql-17.service
     systemctl enable -q --now postgresql-17; until pg_isready -q -h /var/run/postgresql; do sleep 0.1; done`,
  );
  await runSql(1, 'postgres', "ALTER ROLE postgres PASSWORD 's3cret'; CREATE TABLE t AS SELECT 1 AS i");
  const output = await init(0, '--proxy-hosts=none', '--yes');
  const methods = await exits(1, 'upgrade', path('cluster.yaml'), '--to=18');
  expect(methods.match(/Outage: +about \d+ s/g)).toHaveLength(2);
  const run = upgrade(output);
  await run.approve('cutover');
  await run.approve('finalize');
  expect((await run.ended).code).toBe(0);
  expect(await runSql(2, 'postgres', "SELECT i, current_setting('config_file') FROM t")).toBe(
    '1|/var/lib/pgsql/18/data/postgresql.conf',
  );
  expect(await onMachine(2, 'systemctl is-enabled postgresql-18')).toBe('enabled');
});

it('admits the PgBouncer host to a single server and its target, and plans no copy to a target that rejects it', async () => {
  const { init, initSource, upgrade, exits } = await startOperator([2]);
  const hba = (major: number): string => `/etc/postgresql/${major}/main/pg_hba.conf`;
  const [source, pooler] = [machineAddress(1), machineAddress(3)];
  await onHosts(addAdmin);
  await onMachine(2, emptyHost);
  await onMachine(
    1,
    `cd /etc/postgresql/17/main; echo auto >start.conf; echo "listen_addresses = '*'" >conf.d/team.conf
     printf 'host %s md5\\n' 'all postgres 10.78.0.254/32' 'shop shop ${pooler}/32' >>pg_hba.conf; cp pg_hba.conf /root
     systemctl daemon-reload; systemctl start postgresql@17-main`,
  );
  await runSql(
    1,
    'postgres',
    "ALTER ROLE postgres PASSWORD 's3cret'; CREATE ROLE shop LOGIN PASSWORD 'shop'",
  );
  await runSql(1, 'postgres', 'CREATE DATABASE shop OWNER shop');
  await onMachine(
    3,
    `cd /etc/pgbouncer; echo '"shop" "shop"' >userlist.txt
     sed -i -E 's/^\\[databases\\]/&\\nshop = host=${source} port=5432/; s/^;?auth_type.*/auth_type = scram-sha-256/; s/^;pool_mode.*/pool_mode = transaction/' pgbouncer.ini
     systemctl start pgbouncer`,
  );
  const flags = [`--proxy-hosts=${pooler}`, '--write-pgpass', '--yes'];
  const rule = `hostssl postgres postgres ${pooler}/32`;
  expect(await initSource(0, ...flags)).toContain(`${rule} scram-sha-256`);

  await onMachine(1, `cat /root/pg_hba.conf >${hba(17)}; systemctl reload postgresql@17-main`);
  const output = await init(0, ...flags);
  await exits(0, ...suggested(output, 'restart'), '--yes');

  // An application that uses rollgate's role is connected from the target host.
  const application = `systemd-run -q -u application -E PGPASSWORD=s3cret psql -h ${source} -U postgres -c 'SELECT pg_sleep(600)' shop`;
  await onMachine(
    2,
    `cp ${hba(18)} /root; sed -i '\\,${rule},d; \\,all postgres ${machineAddress(2)}/,d' ${hba(18)}
     ${application}`,
  );
  const refused = await exits(1, ...suggested(output, 'upgrade'), '--dry-run');
  expect(refused).toContain(`"${rule}"`);
  expect(refused).toContain(`shop postgres ${machineAddress(2)}/32"`);
  await runSql(
    1,
    'postgres',
    "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE wait_event = 'PgSleep'",
  );
  await onMachine(2, `cat /root/pg_hba.conf >${hba(18)}`);

  const run = upgrade(output);
  await run.approve('cutover');
  await run.approve('finalize');
  expect((await run.ended).code).toBe(0);
  expect(
    await onMachine(3, "PGPASSWORD=shop psql -XAt -h 127.0.0.1 -p 6432 -U shop -c 'SHOW server_version'"),
  ).toMatch(/^18/);
});
