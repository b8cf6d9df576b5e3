import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { describe, expect, it } from 'vitest';
import { currentFailure, outcomeOf, awaitedApproval } from '../../../core/index.js';
import { RollingUpgradeSpec } from '../../../core/kinds/rolling-upgrade/spec.js';
import { inCheckout } from '../../../lab/checkout.js';
import { prepareGoTool } from '../../../lab/etcd/binaries.js';
import { machineAddress, onMachine } from '../../../lab/machines/machine.js';
import { etc, type MachineCluster } from '../../../lab/machines/postgres-cluster.js';
import { type Clients, lightLoad, startClients } from '../../../lab/patroni/clients.js';
import { routerMachine } from '../../../lab/patroni/routers.js';
import { until } from '../../../lab/postgres/sample-cluster.js';
import { behindRouters, expectNoClientErrors, bypassHaproxy, pgbouncer } from '../routers.js';
import { runLog, upgradePostgres } from '../upgrade.js';

const machines = [1, 2, 3];
const home = '/var/lib/postgresql';
const address = machineAddress;

/** A replication login setup that works only with the original primary. */
interface LoginSetup {
  /** The `pg_hba.conf` rule. It applies to all nodes unless `ruleOf` is set. */
  readonly rule: string;
  readonly ruleOf?: 'the first';
  /** Additional options for each node's `primary_conninfo`. */
  readonly options: string;
  /** Returns a function that builds the script which writes a host's files. */
  files?(directory: string): Promise<(machine: number) => string>;
  /** Returns the script that fixes the setup. */
  fix(directory: string): string;
}

const file = (name: string, text: string): string =>
  `install -o postgres -g postgres -m 600 /dev/null ${home}/${name}; cat > ${home}/${name} <<'X'\n${text}\nX`;
const passwords = (host: string): string => file('replicas.pgpass', `${host}:5432:*:replicator:secret`);

const loginSetups: Readonly<Record<string, LoginSetup>> = {
  'pg_hba.conf': {
    rule: 'host replication replicator 10.78.0.0/24 trust',
    ruleOf: 'the first',
    options: '',
    fix: () => `echo 'host replication replicator 10.78.0.0/24 trust' >> ${etc}/pg_hba.conf`,
  },
  'a password file': {
    rule: 'host replication replicator 10.78.0.0/24 scram-sha-256',
    options: `passfile=${home}/replicas.pgpass`,
    files: () => Promise.resolve(() => passwords(address(1))),
    fix: () => passwords('*'),
  },
  'a service file': {
    rule: 'host replication replicator 10.78.0.0/24 trust',
    options: 'service=upstream',
    files: () =>
      Promise.resolve(() => file('.pg_service.conf', `[upstream]\nhostaddr=${address(1)}\nuser=replicator`)),
    fix: () => file('.pg_service.conf', '[upstream]\nuser=replicator'),
  },
  'a client certificate': {
    rule: 'hostssl replication replicator 10.78.0.0/24 trust clientcert=verify-ca',
    options: `sslmode=require sslcert=${home}/client.pem sslkey=${home}/client.key`,
    async files(directory) {
      const { program } = await prepareGoTool('certificates');
      for (const name of ['known', 'other']) {
        await mkdir(join(directory, name), { recursive: true });
        await promisify(execFile)(program, [join(directory, name)]);
      }
      const text = (name: string): string => readFileSync(join(directory, name), 'utf8').trim();
      return (machine) =>
        [
          file('client.pem', text('known/client.pem')),
          file('client.key', text('known/client.key')),
          file('server.pem', text('known/server.pem')),
          file('server.key', text('known/server.key')),
          file('ca.pem', text(machine === 1 ? 'known/ca.pem' : 'other/ca.pem')),
          `cat > ${etc}/conf.d/tls.conf <<'X'
ssl = on
ssl_cert_file = '${home}/server.pem'
ssl_key_file = '${home}/server.key'
ssl_ca_file = '${home}/ca.pem'
X`,
        ].join('\n');
    },
    fix: (directory) => file('ca.pem', readFileSync(join(directory, 'known/ca.pem'), 'utf8').trim()),
  },
};

const rules = `${etc}/pg_hba.conf`;
const reload = 'su postgres -c "psql -XAtqc \'SELECT pg_reload_conf()\'"';
const logInAgain = 'pkill -f walreceiver || true';

async function setUp(sample: MachineCluster, setup: LoginSetup): Promise<void> {
  const primary = await sample.connect('n1');
  await primary.query("CREATE ROLE replicator REPLICATION LOGIN PASSWORD 'secret'");
  const files = await setup.files?.(sample.directory);
  for (const n of machines) {
    const rule = setup.ruleOf === undefined || n === 1 ? setup.rule : '';
    const conninfo = `host=${address(1)} port=5432 application_name=n${n} ${setup.options === 'service=upstream' ? '' : 'user=replicator '}${setup.options}`;
    await onMachine(
      n,
      `[ -e ${rules}.before ] || cp -p ${rules} ${rules}.before
       sed -i '/replication/d' ${rules}
       printf '%s\\n' 'host all all 10.78.0.0/24 trust' '${rule}' >> ${rules}
       ${files?.(n) ?? ''}
       echo "primary_conninfo = '${conninfo}'" > ${etc}/conf.d/way.conf
       ${reload}`,
    );
  }
  await primary.query('SELECT pg_terminate_backend(pid) FROM pg_stat_replication');
  await until('the replicas have logged in so', async () => {
    const { rows } = await primary.query("SELECT FROM pg_stat_replication WHERE usename = 'replicator'");
    return rows.length === 2;
  });
  await primary.end();
}

const restoreConfig = (): Promise<unknown> =>
  Promise.all(
    machines.map((n) =>
      onMachine(
        n,
        `! [ -e ${rules}.before ] || mv ${rules}.before ${rules}
         rm -f ${etc}/conf.d/way.conf ${etc}/conf.d/tls.conf ${home}/.pg_service.conf`,
      ),
    ),
  );

describe('R-PLAN-2, R-SAGA-7: only the original primary accepts replication logins', () => {
  it.each(Object.entries(loginSetups))(
    'because of %s: the plan is rejected; without that check, the stall is diagnosed and rolled back',
    async (_, setup) => {
      const { state } = await upgradePostgres({
        env: { ROLLGATE_PLUGINS: inCheckout('test/support/plugin/unchecked.mjs') },
        upgrade: { onFailure: 'wait', timeouts: { start: '5s' }, approvals: { before: ['switchover'] } },
        before: async (sample) => {
          await setUp(sample, setup);
          return { ...sample.cluster, system: 'unchecked' };
        },
        during: async ({ sample, cluster, client, handle, until: untilRun }) => {
          const { plan } = await untilRun('it is to be approved', (s) => awaitedApproval(s) !== undefined);
          const checked = { ...cluster, system: 'postgres' };
          const upgrade = RollingUpgradeSpec.parse({ name: 'u', cluster: cluster.name, to: '17.10' });
          const refused = await client.plan(checked, upgrade);
          const found = refused.refusals.filter((r) => r.code === 'REPLICATION_LOGIN');
          console.log(found.map((r) => `${r.message}\n  → ${r.remedy}`).join('\n'));
          expect(found.length).toBeGreaterThan(0);
          await handle.approve({ by: 'the test', step: 'switchover/default', planHash: plan?.hash });

          const { stall } = await untilRun(
            'it is known why writers wait',
            (s) => s.stall !== undefined && s.stall.causes.length > 0,
          );
          expect(stall?.causes.map((c) => c.code)).toContain('REPLICATION_LOGIN');
          await handle.rollback({ by: 'the test', reason: 'writes first' });
          await untilRun('writes pass', (s) => s.stall === undefined);
          // A replica that connected to the wrong node stays connected until it logs in again.
          for (const n of machines)
            await onMachine(n, `${setup.fix(sample.directory)}\n${reload}\n${logInAgain}`);
          const { status } = await handle.status();
          if (status.kind === 'blocked') await handle.retry({ by: 'the test' });
        },
      }).finally(restoreConfig);
      console.log(runLog(state));
      expect(outcomeOf(state), runLog(state)).toBe('rolled-back');
      expect(state.writes?.lost).toBe(0);
    },
  );
});

describe('R-SAGA-7, R-ROUTE-2: paused clients that cannot be routed to the new primary', () => {
  it.each(['app', '*'] as const)(
    'resume on the previous primary without errors (entry %s in an included file)',
    async (entry) => {
      let clients: Clients | undefined;
      const { state } = await upgradePostgres({
        env: { ROLLGATE_PLUGINS: inCheckout('test/support/plugin/locked.mjs') },
        before: async (sample) => {
          const cluster = await behindRouters(sample);
          await bypassHaproxy(entry);
          clients = await startClients({ ...lightLoad, readers: 0 });
          return { ...cluster, routing: { kind: 'locked', as: { ...pgbouncer, writes: ['app'] } } };
        },
        upgrade: { onFailure: 'wait' },
        during: async ({ handle, until: untilRun }) => {
          await untilRun(
            'the switchover is reverted',
            (s) => s.status.kind === 'blocked' && currentFailure(s)?.code === 'ROUTER_REFUSED',
          );
          // The preflight check before each node would reject the rollback while the file is read-only.
          await onMachine(routerMachine, 'chown postgres /etc/pgbouncer/databases.ini');
          await handle.rollback({ by: 'the test' });
        },
        after: async (_context, { state: ended }) => {
          if (clients) await expectNoClientErrors(clients, runLog(ended));
        },
      }).finally(() => clients?.leave());
      console.log(runLog(state));
      expect(outcomeOf(state), runLog(state)).toBe('rolled-back');
      expect(runLog(state)).toMatch(/blocked: .*app.* paused by PgBouncer/);
      expect(runLog(state)).toContain('n1 is the primary again');
    },
  );
});
