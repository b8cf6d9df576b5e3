import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { Client } from 'pg';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { type ClusterSpec, type EffectContext, type NodeId, nodeSpec } from '../../core/index.js';
import { machineAddress, onMachine } from '../../lab/machines/machine.js';
import {
  createMachineCluster,
  type MachineCluster,
  machineOf,
  unit,
} from '../../lab/machines/postgres-cluster.js';
import { lightLoad, startClients } from '../../lab/patroni/clients.js';
import { pausedDatabases, pooler, routerMachine } from '../../lab/patroni/routers.js';
import { until } from '../../lab/postgres/sample-cluster.js';
import { createRouters } from '../../adapters/registry/routers.js';
import { behindRouters, expectNoClientErrors, bypassHaproxy, pgbouncer } from './routers.js';

const ctx: EffectContext = {
  signal: new AbortController().signal,
  heartbeat: () => undefined,
  runId: 'pgbouncer',
};
const databases = '/etc/pgbouncer/databases.ini';
const editEntries = (change: string): Promise<string> =>
  onMachine(routerMachine, `sed -i '${change}' ${databases}`);

/**
 * Two PgBouncer processes have separate configuration files that include one file of database entries. The
 * cluster file lists none of these files.
 */
describe('PgBouncer database entries in an included file', () => {
  let directory: string;
  let sample: MachineCluster;
  let cluster: ClusterSpec;

  beforeAll(async () => {
    directory = await mkdtemp(join(tmpdir(), 'rollgate-pgbouncer-'));
    sample = await createMachineCluster({ name: 'pgbouncer', directory });
    cluster = await behindRouters(sample);
  });
  afterAll(async () => {
    await sample.destroy();
    await rm(directory, { recursive: true });
  });

  const routerOf = (writes: readonly string[]) =>
    createRouters()({ ...cluster, routing: { ...pgbouncer, writes } });
  const findBlockers = async (writes: readonly string[]) =>
    (await routerOf(writes).obstacles?.(cluster, ctx))?.map(({ code, message }) => `${code}: ${message}`);
  /** Promotes `node` and makes the `replicas` stream from it. */
  const promote = async (node: NodeId, replicas: readonly NodeId[]): Promise<void> => {
    const next = await sample.connect(node);
    await next.query('SELECT pg_promote()');
    await next.query("ALTER SYSTEM SET synchronous_standby_names = ''");
    await next.query('SELECT pg_reload_conf()');
    for (const id of replicas) {
      await next.query('SELECT pg_create_physical_replication_slot($1)', [id]);
      const other = await sample.connect(id);
      const upstream = `host=${machineAddress(machineOf(node))} port=5432 user=postgres application_name=${id}`;
      await other.query(`ALTER SYSTEM SET primary_conninfo = '${upstream}'`);
      await other.query('SELECT pg_reload_conf()');
      await other.end();
    }
    await next.end();
  };

  it('R-ROUTE-2: reports unlisted entries and a read-only file before any change', async () => {
    await bypassHaproxy();
    expect(await findBlockers(['app'])).toEqual([]);
    await editEntries(`$ a billing = host=${machineAddress(1)}\\n* = host=${machineAddress(1)} port=5432`);
    await onMachine(routerMachine, 'systemctl reload pgbouncer@1 pgbouncer@2');
    const [left, ...more] = (await findBlockers(['app'])) ?? [];
    expect(more).toEqual([]);
    expect(left).toMatch(/^ROUTER_LEFT_OUT: .*: billing \(at .*:5432\), \* \(at .*:5432\)\. /);
    expect(await findBlockers(['app', 'billing', '*'])).toEqual([]);
    await editEntries('/^billing/d; /^[*]/d');
    await onMachine(routerMachine, `chown root ${databases}; systemctl reload pgbouncer@1 pgbouncer@2`);
    expect(await findBlockers(['app'])).toEqual([
      expect.stringMatching(`^ROUTER_RIGHTS: .* ${databases} is not writable`),
    ]);
    await onMachine(routerMachine, `chown postgres ${databases}`);
  });

  it('R-ROUTE-2: no client is paused when the file was changed after the plan, and the reason is reported', async () => {
    const router = routerOf(['app']);
    const clients = await startClients({ ...lightLoad, readers: 0 });
    await editEntries('s/^app = host=[^ ]*/app = dbname=app/');
    await expect(router.hold?.(cluster, nodeSpec(cluster, 'n1'), ctx)).rejects.toMatchObject({
      code: 'ROUTER_REFUSED',
      message: expect.stringContaining(`app has no host= in ${databases}`) as string,
    });
    expect(await pausedDatabases()).toEqual([]);
    await bypassHaproxy();
    const before = clients.confirmed();
    while (clients.confirmed() < before + 100) await delay(10);
    await expectNoClientErrors(clients);
  });

  it('R-ROUTE-2: reports a session pool and still pauses the other clients', async () => {
    const reload = 'systemctl reload pgbouncer@1 pgbouncer@2';
    await editEntries('$ a [users]\\npostgres = pool_mode=session');
    await onMachine(routerMachine, reload);
    const enter = async (): Promise<Client> => {
      const client = new Client({ ...pooler, user: 'postgres', database: 'app' });
      await client.connect();
      return client;
    };
    const lasting = await enter();
    await lasting.query('SELECT 1');
    expect(await findBlockers(['app'])).toEqual([
      expect.stringMatching(/^ROUTER_SESSION_POOL: .* app .*pool_mode=session for postgres, /),
    ]);
    const clients = await startClients({ ...lightLoad, readers: 0 });
    const router = routerOf(['app']);
    await until('clients wait', async () => {
      await router.hold?.(cluster, nodeSpec(cluster, 'n1'), ctx);
      return true;
    });
    expect(await pausedDatabases()).toEqual(['app of process 1', 'app of process 2']);
    expect((await lasting.query('SELECT 2 AS two')).rows).toEqual([{ two: 2 }]);
    const next = enter().then(async (client) => {
      await client.query('SELECT 1');
      await client.end();
    });
    await router.release?.(cluster, nodeSpec(cluster, 'n1'), ctx);
    await next;
    await lasting.end();
    await editEntries('s/^postgres = .*/postgres = pool_mode=transaction/');
    await onMachine(routerMachine, reload);
    await editEntries('/^.users./,$ d');
    await expectNoClientErrors(clients);
  });

  it('R-ROUTE-2: keeps the server connections opened after a resume when server TLS is configured', async () => {
    const set = (change: string): Promise<string> =>
      onMachine(
        routerMachine,
        `sed -i '${change}' /etc/pgbouncer/pgbouncer-[12].ini; systemctl reload pgbouncer@1 pgbouncer@2`,
      );
    await set('$ a server_tls_sslmode = prefer');
    const router = routerOf(['app']);
    const client = new Client({ ...pooler, database: 'app' });
    await client.connect();
    await router.hold?.(cluster, nodeSpec(cluster, 'n1'), ctx);
    const first = client.query('SELECT pg_backend_pid()');
    // After a change of roles, moving the readers also closes idle connections, which would hide a late reload.
    await router.release?.(cluster, nodeSpec(cluster, 'n1'), ctx, { keepsRoles: true });
    expect((await client.query('SELECT pg_backend_pid()')).rows).toEqual((await first).rows);
    await client.end();
    const settings = "psql -XAt -h /run/pgbouncer-1 -p 6432 -U postgres pgbouncer -c 'SHOW CONFIG'";
    expect(await onMachine(routerMachine, settings)).toContain('server_login_retry|1|');
    await set('/^server_tls_sslmode/d');
  });

  it('R-ROUTE-2: reports an entry that breaks during the pause, and resumes clients once it is fixed', async () => {
    const router = routerOf(['app']);
    const clients = await startClients({ ...lightLoad, readers: 0 });
    await until('clients wait', async () => {
      await router.hold?.(cluster, nodeSpec(cluster, 'n1'), ctx);
      return true;
    });
    await onMachine(1, `systemctl stop ${unit}`);
    await promote('n2', ['n3']);
    await editEntries('s/^app = host=[^ ]*/app = dbname=app/');
    await expect(router.release?.(cluster, nodeSpec(cluster, 'n2'), ctx)).rejects.toMatchObject({
      code: 'ROUTER_REFUSED',
      message: expect.stringContaining(`app has no host= in ${databases}`) as string,
    });
    await bypassHaproxy('app', 1);
    const before = clients.confirmed();
    while (clients.confirmed() < before + 100) await delay(10);
    await expectNoClientErrors(clients);
  });

  it.each([['app'], ['*']])(
    'R-ROUTE-2: reroutes every client of the fallback entry if writes lists %s',
    async (entry) => {
      const [from, to]: [NodeId, NodeId] = entry === 'app' ? ['n2', 'n3'] : ['n3', 'n3'];
      await bypassHaproxy('*', machineOf(from));
      const router = routerOf([entry]);
      const clients = await startClients({ ...lightLoad, readers: 0 });
      const other = new Client({ ...pooler, user: 'postgres', database: 'postgres' });
      await other.connect();
      await other.query('SELECT 1');
      expect(await findBlockers([entry])).not.toContainEqual(
        expect.stringMatching(/ROUTER_(ENTRY|LEFT_OUT|LACKS)/),
      );
      await until('clients wait', async () => {
        await router.hold?.(cluster, nodeSpec(cluster, from), ctx);
        return true;
      });
      // A process lists `app` only if a client of that database has connected to it.
      expect(await pausedDatabases()).toContainEqual(expect.stringMatching(/^app of process/));
      const answer = other.query('SELECT pg_is_in_recovery() AS replica');
      if (from !== to) {
        await onMachine(machineOf(from), `systemctl stop ${unit}`);
        await promote(to, []);
      }
      await router.release?.(cluster, nodeSpec(cluster, to), ctx);
      expect((await answer).rows).toEqual([{ replica: false }]);
      await other.end();
      const before = clients.confirmed();
      while (clients.confirmed() < before + 100) await delay(10);
      await expectNoClientErrors(clients);
      expect(await pausedDatabases()).toEqual([]);
    },
  );
});
