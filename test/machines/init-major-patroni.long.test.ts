import { appendFile, readFile } from 'node:fs/promises';
import { afterEach, expect, it, onTestFinished } from 'vitest';
import { boot, machineAddress, onMachine, resetMachines } from '../../lab/machines/machine.js';
import { runSql } from '../../lab/machines/majors.js';
import { lightLoad, startClients } from '../../lab/patroni/clients.js';
import { callPatroniApi, createPatroniCluster, dataDir } from '../../lab/patroni/cluster.js';
import { onHosts } from './before-init.js';
import { addAdmin, emptyHost, startOperator, suggested } from './empty-hosts.js';
import { expectNoClientErrors } from './routers.js';

afterEach(resetMachines);

/** Runs a script that limits replication to the source's own hosts, and waits until Patroni has applied it. */
async function admitOnlySourceReplicas(script: string): Promise<void> {
  await onHosts(`${script}; systemctl reload patroni`);
  await expect
    .poll(() => onHosts(`grep -c 10.78.0.0/30 ${dataDir}/pg_hba.conf || true`), { timeout: 60_000 })
    .toEqual(['1', '1', '1']);
}

it('prepares hosts for a Patroni cluster behind PgBouncer and HAProxy, moves all routes, and starts Patroni at boot only while it has data', async () => {
  const targets = [5, 6];
  const { initSource, chooseBlueGreen, replaceWorker, upgrade, exits, name, directory, path } =
    await startOperator(targets);
  await Promise.all([createPatroniCluster({ name, directory }), ...targets.map(boot)]);
  await onHosts(`${emptyHost}; dpkg --purge patroni >/dev/null`, targets);
  await onHosts(addAdmin, [1, 2, 3, 4, ...targets]);
  await runSql(1, 'postgres', "ALTER ROLE postgres PASSWORD 's3cret'");
  await admitOnlySourceReplicas(
    `sed -i 's,replicator 10.78.0.0/24,replicator 10.78.0.0/30,' /etc/patroni/config.yml`,
  );
  await initSource(0, `--proxy-hosts=${machineAddress(4)}`, '--write-pgpass', '--yes');
  await appendFile(path('cluster.yaml'), '# Edited by the operator\n');
  const prepare = [...(await chooseBlueGreen()), '--accept-host-keys', '--write-pgpass'];
  const output = await exits(0, ...prepare, '--yes');
  await exits(0, ...prepare);
  expect(await readFile(path('cluster.yaml'), 'utf8')).toContain('# Edited by the operator');
  const bootStates = () => onHosts('systemctl is-enabled patroni || true', targets);
  expect(await bootStates()).toEqual(['disabled', 'disabled']);

  const abandoned = upgrade(output);
  await abandoned.awaitApproval('cutover');
  expect(await bootStates()).toEqual(['enabled', 'enabled']);
  await exits(0, 'rollback', name);
  expect((await abandoned.ended).code).toBe(3);
  expect(await bootStates()).toEqual(['disabled', 'disabled']);

  const clients = await startClients({ ...lightLoad, pauseMs: 100 });
  onTestFinished(() => clients.leave());
  const run = upgrade(output);
  const routes = () =>
    onMachine(
      4,
      `for port in 5000 5001; do
         psql -XAt -h 127.0.0.1 -p $port -U app app -c "SELECT current_setting('server_version'), pg_is_in_recovery()"
       done`,
    );
  await run.approve('cutover');
  await run.awaitApproval('finalize');
  expect(await routes()).toBe('18.4|f\n18.4|t');
  await exits(0, 'rollback', name);
  await run.awaitApproval('cutover/2');
  expect(await routes()).toBe('17.5|f\n17.5|t');
  // The worker crashes after the target has become writable, and before HAProxy receives the redirect.
  await onMachine(
    4,
    `printf '%s\\n' '#!/bin/sh' 'case $* in *"state maint"*) if mkdir /tmp/redirecting 2>/dev/null; then sleep 20; exit 1; fi ;; esac' 'exec /usr/bin/perl "$@"' >/usr/local/bin/perl
     chmod 755 /usr/local/bin/perl`,
  );
  await run.approve('cutover/2');
  await expect.poll(() => onMachine(4, 'ls /tmp'), { interval: 300 }).toContain('redirecting');
  await replaceWorker();
  await expect
    .poll(() => routes().catch(String), { timeout: 120_000, interval: 1000 })
    .toBe('18.4|f\n18.4|t');
  await run.approve('finalize');
  expect((await run.ended).code).toBe(0);
  await expectNoClientErrors(clients);
  await onMachine(4, 'systemctl restart haproxy');
  await expect.poll(() => routes().catch(String), { timeout: 60_000 }).toBe('18.4|f\n18.4|t');
  await exits(0, 'switchover', path('cluster-18.yaml'), '--dry-run', '--accept', 'asynchronous-replication');
  expect(await callPatroniApi('n5', 'cluster')).toMatchObject({
    scope: `${name}-18`,
    members: [{ name: 'lab-a5', role: 'leader' }, { name: 'lab-a6' }],
  });
});

it('adds rules and wal_level to the DCS, reaches a local etcd from the target, and omits callbacks', async () => {
  const { init, exits, name, directory } = await startOperator([5]);
  const variant = {
    unit: 'patroni',
    script: "sed -i '/wal_level:/s/logical/replica/' /etc/patroni/config.yml",
  };
  await Promise.all([createPatroniCluster({ name, directory, variant }), boot(5)]);
  await onMachine(5, emptyHost);
  await onHosts(addAdmin, [1, 2, 3, 5]);
  await runSql(1, 'postgres', "ALTER ROLE postgres PASSWORD 's3cret'");
  const rules = [
    'local all all trust',
    'host all,replication all 127.0.0.1/32 trust',
    'host all all 10.78.0.0/24 trust',
    'host replication replicator 10.78.0.0/30 scram-sha-256',
  ];
  await callPatroniApi('n1', 'config', { postgresql: { pg_hba: rules } });
  await admitOnlySourceReplicas(
    `sed -i '/^  pg_hba:/,$d; s/^  hosts: .*/  host: 127.0.0.1:2379/' /etc/patroni/config.yml
     echo '  callbacks: { on_role_change: /bin/true }' >>/etc/patroni/config.yml`,
  );
  await init(0, '--proxy-hosts=none', '--yes');
  const output = await init(0, '--proxy-hosts=none');
  await exits(0, ...suggested(output, 'restart'), '--yes');
  await exits(0, ...suggested(output, 'upgrade'), '--dry-run');
  expect(await callPatroniApi('n1', 'config')).toMatchObject({
    postgresql: { pg_hba: ['host replication replicator 10.78.0.5/32 scram-sha-256', ...rules] },
  });
  expect(await onMachine(5, 'cat /etc/patroni/config.yml')).not.toContain('callbacks');
});
