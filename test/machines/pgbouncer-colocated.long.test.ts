import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Client } from 'pg';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { type ClusterSpec, type EffectContext, nodeSpec } from '../../core/index.js';
import { execPrefix, machineAddress, onMachine } from '../../lab/machines/machine.js';
import { createMachineCluster, type MachineCluster, unit } from '../../lab/machines/postgres-cluster.js';
import { until } from '../../lab/postgres/sample-cluster.js';
import { createRouters } from '../../adapters/registry/routers.js';

const ctx: EffectContext = {
  signal: new AbortController().signal,
  heartbeat: () => undefined,
  runId: 'beside',
};

let directory: string;
let sample: MachineCluster;
beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'rollgate-beside-'));
  sample = await createMachineCluster({ name: 'beside', directory });
  await onMachine(
    1,
    `sed -i '1 i local all all trust' /etc/postgresql/17/main/pg_hba.conf; systemctl reload ${unit}
     cat > /etc/pgbouncer/pgbouncer.ini <<'X'
[databases]
* = host=/var/run/postgresql
[pgbouncer]
listen_addr = *
auth_type = trust
auth_file = /etc/pgbouncer/userlist.txt
admin_users = postgres
pool_mode = transaction
unix_socket_dir = /var/run/postgresql
X
     echo '"postgres" ""' > /etc/pgbouncer/userlist.txt; chown postgres: /etc/pgbouncer/*; systemctl restart pgbouncer`,
  );
});
afterAll(async () => {
  await sample.destroy();
  await rm(directory, { recursive: true });
});

it("R-ROUTE-2: a PgBouncer on the old primary's host disconnects its clients between transactions", async () => {
  const machine = { kind: 'command', command: await execPrefix(1) };
  const alone = { kind: 'pgbouncer', machine, writes: ['*'] };
  const cluster: ClusterSpec = { ...sample.cluster, routing: { ...alone, beside: 'n1' } };
  const router = createRouters()(cluster);
  const client = new Client({ host: machineAddress(1), port: 6432, user: 'postgres', database: 'postgres' });
  client.on('error', () => undefined);
  await client.connect();
  await client.query('CREATE TABLE written (n int)');
  expect(await router.obstacles?.(cluster, ctx)).toMatchObject([{ code: 'ROUTER_NOT_ON_EVERY_NODE' }]);
  expect(await createRouters()({ ...cluster, routing: alone }).obstacles?.(cluster, ctx)).toContainEqual(
    expect.objectContaining({
      code: 'ROUTER_ENTRY',
      remedy: expect.stringContaining('routing.beside') as string,
    }),
  );
  let confirmed = 0;
  const end = (async () => {
    for (;;) {
      await client.query('INSERT INTO written VALUES ($1)', [confirmed]);
      confirmed++;
    }
  })().catch((error: unknown) => error);
  await until('clients wait', async () => {
    await router.hold?.(cluster, nodeSpec(cluster, 'n1'), ctx);
    return true;
  });
  const before = confirmed;
  expect(before).toBeGreaterThan(0);
  await onMachine(1, `systemctl stop ${unit}`);
  const next = await sample.connect('n2');
  await next.query('SELECT pg_promote()');
  await next.query("ALTER SYSTEM SET synchronous_standby_names = ''");
  await next.query('SELECT pg_reload_conf()');
  await router.release?.(cluster, nodeSpec(cluster, 'n2'), ctx);
  expect(await end).toBeInstanceOf(Error);
  const { rows } = await next.query('SELECT count(*)::int AS written FROM written');
  expect([confirmed, rows]).toEqual([before, [{ written: before }]]);
  await next.end();
  expect(await router.waiting?.(cluster, ctx)).toEqual([]);
});
