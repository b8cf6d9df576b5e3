import { expect } from 'vitest';
import type { ClusterSpec } from '../../core/index.js';
import { machineAddress, onMachine } from '../../lab/machines/machine.js';
import type { MachineCluster } from '../../lab/machines/postgres-cluster.js';
import { installRoleCheck } from '../../lab/machines/role-check.js';
import { type Clients, describeClientReport } from '../../lab/patroni/clients.js';
import { routerMachine, routing, setUpRouters } from '../../lab/patroni/routers.js';
import { until } from '../../lab/postgres/sample-cluster.js';

/* Helpers for tests that route clients through PgBouncer and HAProxy on the lab hosts. */

export const { pgbouncer, haproxy } = routing();

/** Creates the application database and routes it through two PgBouncer processes in front of HAProxy. */
export async function behindRouters(sample: MachineCluster): Promise<ClusterSpec> {
  const { cluster } = sample;
  await installRoleCheck([1, 2, 3]);
  const primary = await sample.connect('n1');
  await primary.query('CREATE ROLE app LOGIN');
  await primary.query('CREATE DATABASE app OWNER app');
  await primary.end();
  await setUpRouters(cluster.nodes.map(({ id }, i) => ({ id, address: machineAddress(i + 1) })));
  // HAProxy considers every server up until its first health checks have run.
  const expectedDown = ['primary,n2', 'primary,n3', 'replicas,n1'].map((server) => `${server},DOWN`);
  await until('the checks of HAProxy have run', async () => {
    const stats = await onMachine(
      routerMachine,
      "echo 'show stat' | socat - /run/haproxy/admin.sock | cut -d , -f 1,2,18",
    );
    return expectedDown.every((line) => stats.split('\n').includes(line));
  });
  return { ...cluster, routing: [pgbouncer, haproxy] };
}

/**
 * Points PgBouncer directly at the primary.
 * @param entry the database entry, where `*` is the fallback for databases without their own
 */
export const bypassHaproxy = (entry: 'app' | '*' = 'app', primary = 1): Promise<string> =>
  onMachine(
    routerMachine,
    `chown postgres /etc/pgbouncer/databases.ini
     sed -i 's/^\\(app\\|[*]\\) =.*/${entry} = host=${machineAddress(primary)}/' /etc/pgbouncer/databases.ini
     systemctl reload pgbouncer@1 pgbouncer@2`,
  );

/** Stops the clients and expects no errors and no lost writes. */
export const expectNoClientErrors = async (clients: Clients, message = ''): Promise<void> => {
  // On a fast host, the test may get here before the clients have written enough.
  await until('they have written on', () => Promise.resolve(clients.confirmed() > 100), 60_000);
  const account = await clients.finish();
  console.log(describeClientReport(account));
  expect(account.errors, message).toEqual({});
  expect(account.lost).toBe(0);
};
