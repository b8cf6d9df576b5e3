import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { onMachine } from '../../machines/machine.js';
import type { PatroniCluster } from '../../patroni/cluster.js';
import { until } from '../../postgres/sample-cluster.js';
import type { PatroniChange } from './managed.js';

const haproxy = '/etc/haproxy/haproxy.cfg';
const databases = '/etc/pgbouncer/databases.ini';
const authentication = { username: 'operator', password: 'secret' };
/** Counts the permanent replication slots on a node. */
async function countSlots(sample: PatroniCluster, node: string): Promise<number> {
  const client = await sample.connect(node);
  try {
    const sql = "SELECT FROM pg_replication_slots WHERE slot_name IN ('archive', 'cdc')";
    return (await client.query(sql)).rows.length;
  } finally {
    await client.end();
  }
}
const callbackLog = '/var/lib/postgresql/called';

/**
 * Real-world variations of a Patroni cluster and its proxies, which the pairwise test (`../main.ts`)
 * combines.
 */
export const patroniChanges: readonly PatroniChange[] = [
  // Patroni's REST API.
  {
    name: 'api-with-login',
    expects: 'possible',
    of: ['login'],
    member: () => ({ restapi: { authentication } }),
    async file(cluster, directory) {
      const file = join(directory, '..', 'patroni-password');
      await writeFile(file, authentication.password);
      const login = { user: authentication.username, password: `file:${file}` };
      return { ...cluster, settings: { ...cluster.settings, patroni: { port: 8008, login } } };
    },
  },
  {
    name: 'api-with-login-not-in-file',
    expects: /401|login/,
    of: ['login'],
    member: () => ({ restapi: { authentication } }),
  },
  {
    name: 'api-for-the-network',
    expects: 'possible',
    of: ['allowlist'],
    member: () => ({ restapi: { allowlist: ['10.78.0.0/24'] } }),
  },
  {
    name: 'api-for-members-only',
    expects: /403|allowlist/,
    of: ['allowlist'],
    member: () => ({ restapi: { allowlist_include_members: true } }),
  },

  // Patroni's dynamic configuration.
  {
    name: 'asynchronous',
    expects: /PATRONI_ASYNCHRONOUS/,
    of: ['commits'],
    dynamic: { synchronous_mode: false },
  },
  { name: 'strict', expects: 'possible', of: ['commits'], dynamic: { synchronous_mode_strict: true } },
  { name: 'quorum', expects: 'possible', of: ['commits'], dynamic: { synchronous_mode: 'quorum' } },
  { name: 'two-confirm', expects: 'possible', of: ['commits'], dynamic: { synchronous_node_count: 2 } },
  { name: 'failsafe', expects: 'possible', dynamic: { failsafe_mode: true } },
  { name: 'maintenance', expects: /PATRONI_PAUSED/, dynamic: { pause: true } },
  { name: 'slow-loop', expects: 'possible', dynamic: { ttl: 90, loop_wait: 30 } },
  {
    name: 'permanent-slots',
    expects: 'possible',
    dynamic: {
      slots: {
        archive: { type: 'physical' },
        cdc: { type: 'logical', database: 'app', plugin: 'pgoutput' },
      },
    },
    // Patroni copies the slots to the replicas asynchronously.
    afterStart: (sample) =>
      until('every node has the slots', async () => {
        const counts = await Promise.all(sample.cluster.nodes.map((n) => countSlots(sample, n.id)));
        return counts.every((n) => n === 2);
      }),
    async checkDependents(sample) {
      const leader = (await sample.members()).find((m) => m.role === 'leader')?.name ?? '';
      const count = await countSlots(sample, leader);
      return count === 2 ? undefined : `${count} of 2 permanent slots are on the new primary`;
    },
  },
  {
    name: 'pending-restart',
    expects: /PATRONI_PENDING_RESTART/,
    dynamic: { postgresql: { parameters: { max_connections: 120 } } },
  },

  // Members.
  {
    name: 'one-never-leads',
    expects: 'possible',
    of: ['tags'],
    member: (n) => (n === 2 ? { tags: { nofailover: true } } : {}),
  },
  {
    name: 'no-other-leads',
    expects: /PATRONI_NO_CANDIDATE/,
    of: ['tags'],
    member: (n) => (n === 1 ? {} : { tags: { nofailover: true } }),
  },
  {
    name: 'one-serves-no-readers',
    expects: 'possible',
    of: ['tags'],
    member: (n) => (n === 3 ? { tags: { noloadbalance: true } } : {}),
  },
  {
    name: 'follows-another',
    // With a cascading replica, only one replica remains that can acknowledge synchronous commits.
    expects: /NO_QUORUM/,
    of: ['tags'],
    member: (n) => (n === 3 ? { tags: { replicatefrom: 'n2' } } : {}),
  },
  {
    name: 'callback',
    expects: 'possible',
    member: () => ({
      postgresql: { callbacks: { on_role_change: `/bin/sh -c 'echo "$1" >> ${callbackLog}' --` } },
    }),
    async checkDependents(sample) {
      const leader = (await sample.members()).find((m) => m.role === 'leader');
      const output = await onMachine(Number(leader?.name.slice(1)), `cat ${callbackLog} || true`);
      return output === '' ? 'the callback of the new primary was not called' : undefined;
    },
  },

  // PgBouncer.
  {
    name: 'session-mode-for-the-user',
    expects: /session/i,
    routers: `for i in 1 2; do printf '[users]\\napp = pool_mode=session\\n' >> /etc/pgbouncer/pgbouncer-$i.ini; done`,
  },
  {
    name: 'entry-for-all',
    expects: 'possible',
    of: ['entries'],
    routers: `sed -i 's/^app = .*/* = host=127.0.0.1 port=5000/' ${databases}`,
  },
  {
    name: 'entry-not-named',
    expects: /billing/,
    of: ['entries'],
    routers: `echo 'billing = host=127.0.0.1 port=5000 dbname=app' >> ${databases}`,
  },
  {
    name: 'entry-leads-to-the-primary',
    expects: 'possible',
    of: ['entries'],
    routers: `sed -i 's/^app = .*/app = host=10.78.0.1 port=5432 dbname=app/' ${databases}`,
  },
  {
    name: 'impatient-pool',
    expects: /ROUTER_IMPATIENT/,
    routers: `sed -i '/^pool_mode/a query_wait_timeout = 3' /etc/pgbouncer/pgbouncer-?.ini`,
  },

  // HAProxy.
  {
    name: 'tracked-checks',
    expects: 'possible',
    of: ['servers'],
    routers: `for n in 1 2 3; do
        sed -i "/^listen primary/,/^listen replicas/s|\\(server n$n .*\\)check port 8008|\\1track checks/n$n|" ${haproxy}
      done
      cat >> ${haproxy} <<'X'

backend checks
  mode tcp
  option httpchk OPTIONS /primary
  http-check expect status 200
  default-server inter 3s fall 3 rise 2
  server n1 10.78.0.1:5432 check port 8008
  server n2 10.78.0.2:5432 check port 8008
  server n3 10.78.0.3:5432 check port 8008
X`,
  },
  {
    name: 'servers-by-name',
    expects: 'possible',
    of: ['servers'],
    routers: `sed -i 's/ 10\\.78\\.0\\.\\([123]\\):5432/ lab-a\\1:5432/' ${haproxy}`,
  },
  {
    name: 'socket-without-rights',
    expects: /ROUTER_RIGHTS/,
    routers: `sed -i 's/level admin/level operator/' ${haproxy}`,
  },
  {
    name: 'slow-start',
    expects: 'possible',
    routers: `sed -i 's/default-server inter 3s/default-server slowstart 20s inter 3s/' ${haproxy}`,
  },
];
