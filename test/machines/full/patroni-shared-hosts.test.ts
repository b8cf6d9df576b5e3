import { expect, it } from 'vitest';
import { type ClusterSpec, currentFailure, outcomeOf } from '../../../core/index.js';
import { MaintenanceSpec } from '../../../core/kinds/maintenance/spec.js';
import { boot, onMachine } from '../../../lab/machines/machine.js';
import { bootIdOf, breakNextReboot, publishUpdates, withTasks } from '../../../lab/machines/maintenance.js';
import { createPatroniCluster, untilCleanedUp } from '../../../lab/patroni/cluster.js';
import { routerMachine } from '../../../lab/patroni/routers.js';
import { runOn } from '../../../lab/scenario/run.js';

/** Runs HAProxy and a PgBouncer for the local node on every database host, next to etcd. */
async function withLocalProxies(cluster: ClusterSpec): Promise<ClusterSpec> {
  const haproxy = (await onMachine(routerMachine, 'cat /etc/haproxy/haproxy.cfg')).replaceAll(
    ':5432',
    ':6432',
  );
  const script = `cat >/etc/haproxy/haproxy.cfg <<'X'\n${haproxy}\nX
    printf '%s\\n' [databases] '* = host=/var/run/postgresql' [pgbouncer] 'listen_addr = *' 'auth_type = trust' \\
      'auth_file = /etc/pgbouncer/userlist.txt' 'admin_users = postgres' 'pool_mode = transaction' \\
      'unix_socket_dir = /var/run/postgresql' >/etc/pgbouncer/pgbouncer.ini
    echo '"postgres" ""' >/etc/pgbouncer/userlist.txt; chown postgres: /etc/pgbouncer/*
    usermod -aG haproxy rollgate; systemctl enable -q --now haproxy pgbouncer
    systemctl unmask -q apt-daily.timer; systemctl enable -q --now apt-daily.timer`;
  await Promise.all([1, 2, 3].map((n) => onMachine(n, script).then(() => publishUpdates(n))));
  const routing = [
    ...cluster.nodes.map(({ host }) => ({ kind: 'haproxy', machine: host['machine'], writes: ['primary'] })),
    ...cluster.nodes.map(({ id, host }) => ({
      kind: 'pgbouncer',
      machine: host['machine'],
      writes: ['*'],
      beside: id,
    })),
  ];
  return withTasks(
    { ...cluster, routing },
    { patch: { update: ['patroni'], reboot: 'always', timeouts: { reboot: '30s' } } },
  );
}

it('reboots hosts that also run etcd, HAProxy and PgBouncer, and waits for one that stays off', async () => {
  const timerState = () => onMachine(2, 'systemctl show -p ActiveState --value apt-daily.timer');
  await runOn(
    {
      make: createPatroniCluster,
      async start(client, cluster) {
        const maintenance = MaintenanceSpec.parse({
          name: 'm',
          cluster: cluster.name,
          task: 'patch',
          nodes: ['n1', 'n2'],
          soak: '500ms',
          probe: { writers: 1, interval: '100ms' },
        });
        await breakNextReboot(2);
        return client.startMaintenance({ cluster, maintenance });
      },
    },
    {
      before: ({ cluster }) => withLocalProxies(cluster),
      async during({ until, handle }) {
        const bootId = await bootIdOf(1);
        const state = await until('the run blocks', (s) => s.status.kind === 'blocked');
        expect(currentFailure(state)).toMatchObject({ code: 'HOST_NOT_READY', node: 'n2' });
        expect(await bootIdOf(1)).toBe(bootId);
        await boot(2);
        expect(await timerState()).toBe('active');
        await handle.retry({ by: 'the test' });
        await until('n2 is complete', (s) => s.nodes.some((n) => n.id === 'n2' && n.status === 'complete'));
        expect(await timerState()).toBe('inactive');
      },
      async after({ sample }, { state }) {
        expect([outcomeOf(state), state.writes?.lost]).toEqual(['completed', 0]);
        expect(state.nodes[0]?.task?.services).toEqual(['etcd', 'haproxy', 'pgbouncer']);
        expect(await timerState()).toBe('active');
        await untilCleanedUp(sample);
      },
    },
  );
});
