import type { Codes } from './explanation.js';

export const routingCodes = {
  ROUTER_LACKS_NAME: {
    means:
      'The `routing` settings refer to a database entry, backend or server that does not exist in the proxy. HAProxy can also lack a server for a node, a socket for a process, or the markers for a blue/green cutover.',
    help: 'Correct `routing` or the proxy configuration, as the message describes.',
  },
  ROUTER_RIGHTS: {
    means:
      'rollgate lacks permission to write a proxy configuration file or to change server states in HAProxy.',
    help: 'For PgBouncer, grant write access to the file. For HAProxy, add `level admin` to the `stats socket` line, or install the sudo rules from `rollgate host-access` for its file.',
  },
  ROUTER_NO_LOGIN: {
    means: 'The user in `routing.user` cannot log in to a database node from the PgBouncer host.',
    help: "Check that the PgBouncer host can reach the node. Add the password to the user's `.pgpass-rollgate` file on that host, and allow the connection in the node's `pg_hba.conf`.",
  },
  ROUTER_SESSION_POOL: {
    means: 'PgBouncer uses `pool_mode = session`, so clients cannot be paused between transactions.',
    help: 'Set `pool_mode = transaction`. If you acknowledge the risk instead, session-pooled clients are disconnected with an error during the switchover.',
    accept: 'router-session-pools',
  },
  ROUTER_IMPATIENT: {
    means:
      "PgBouncer's `query_wait_timeout` does not exceed `hold.limit`, or a PgBouncer timeout is too short for the cutover of an in-place major upgrade. Paused clients could time out.",
    help: 'Increase `query_wait_timeout`, or decrease `hold.limit`. For an in-place major upgrade, this timeout and `query_timeout`, if enabled, must exceed `cutover.maxWritePause` by 30 seconds, and `client_login_timeout` must not be shorter than `cutover.maxWritePause`, unless you acknowledge the risk `router-wait-timeout`.',
    accept: 'router-wait-timeout',
  },
  ROUTER_ENDS_PROCESSES: {
    means:
      'rollgate cannot keep its watchdog process running on the proxy host. If all workers failed during a switchover, paused clients would not be resumed automatically.',
    help: 'Set `KillUserProcesses=no` in `logind.conf` on the proxy host, then run `systemctl restart systemd-logind`. Also check that the user that runs the watchdog can write to its home directory or to `/var/tmp`.',
  },
  ROUTER_PAUSED: {
    means: 'A PgBouncer database is already paused.',
    help: 'If a rollgate run paused the database, wait until the run or its watchdog resumes the clients. Otherwise, find out why the database was paused, then run `RESUME` in the PgBouncer admin console.',
  },
  ROUTER_CUTS_READS: {
    means:
      'A PgBouncer database listed in `reads` points to a single node, so reads would fail while that node restarts.',
    help: 'Point the PgBouncer database entry at a load balancer that covers all replicas.',
  },
  ROUTER_ENTRY: {
    means:
      'rollgate cannot redirect a PgBouncer database listed in `writes`. For example, the entry has no `host=`, points to a Unix socket or to several hosts, or is not defined in any PgBouncer configuration file.',
    help: "Set `host=` and `port=` in the entry to the primary's address. If each node has its own local PgBouncer, set `routing.beside` instead.",
    see: 'docs/routing.md#pgbouncer-on-each-database-host',
  },
  ROUTER_NOT_ON_EVERY_NODE: {
    means:
      'Some nodes have their own PgBouncer (`beside`), but a node that can be promoted has none. After a switchover to that node, every PgBouncer would lead to a replica.',
    help: "Add a PgBouncer for each node, or set `promote: never`. If one PgBouncer serves the whole cluster, point it to the primary's address, allow its users in `pg_hba.conf` on every node, and remove `beside`.",
    accept: 'router-not-on-every-node',
    see: 'docs/routing.md#pgbouncer-on-each-database-host',
  },
  ROUTER_LEFT_OUT: {
    means:
      'A PgBouncer database points to a cluster node but is not listed in `writes` or `reads`. Its clients would still be sent to that node after a switchover.',
    help: 'Add the database to `writes` or `reads`, or acknowledge the risk.',
    accept: 'router-entries-left-out',
  },
  ROUTER_UNNAMED: {
    means:
      'PgBouncer runs on a database host and appears to point directly to a node, but the cluster file has no `routing` section. After a switchover, its clients would still be sent to the old primary.',
    help: 'Add PgBouncer to `routing` (`rollgate discover` generates the entry), or acknowledge the risk.',
    accept: 'router-unnamed',
  },
  ROUTER_OTHER_NAME: {
    means:
      'A PgBouncer database listed in `writes` reaches a node through a different host name than the one in the cluster file.',
    help: 'Use the same host name in both places, or map the name in `routing.nodes`. If the name always resolves to the current primary, you can acknowledge the risk, except in a blue/green upgrade.',
    accept: 'router-follows-by-name',
  },
  ROUTER_BETWEEN: {
    means:
      'rollgate cannot redirect PgBouncer during a blue/green upgrade, because a database listed in `writes` does not point to a known node or because each node has its own PgBouncer (`routing.beside`).',
    help: 'List the node addresses of the source and target clusters in `routing.nodes`. If PgBouncer connects through HAProxy, set `config` in the routing entry of HAProxy instead. Remove per-node PgBouncers from `routing`, and redirect their clients yourself.',
  },
  ROUTER_UNCHECKED: {
    means: 'An HAProxy backend listed in `writes` has no health check, or has one that replicas also pass.',
    help: 'Configure a health check that only the primary passes, such as `option httpchk OPTIONS /primary` with Patroni.',
  },
} as const satisfies Codes;
