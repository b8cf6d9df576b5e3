import {
  boot,
  isUp,
  grantAccessScript,
  machineAddress,
  machineName,
  onMachine,
  sshConfig,
} from '../machines/machine.js';
import { until } from '../postgres/sample-cluster.js';

/* Sets up HAProxy and PgBouncer (the routers) in front of a sample PostgreSQL cluster. */

/** The test machine that runs the proxies. Numbers 1 to 3 are the database nodes. */
export const routerMachine = 4;

/**
 * The application's connection settings. Database `app` routes to the primary, and `app_ro` to the replicas.
 */
export const pooler = { host: machineAddress(routerMachine), port: 6432, user: 'app' } as const;

/** Returns the cluster file's `routing` entries for both proxies. */
export function routing() {
  const machine = {
    kind: 'ssh',
    destination: `rollgate@${machineName(routerMachine)}`,
    config: sshConfig(),
  };
  const pgbouncer = {
    kind: 'pgbouncer',
    machine,
    sockets: ['/run/pgbouncer-1', '/run/pgbouncer-2'],
    writes: ['app'],
    reads: ['app_ro'],
  };
  const haproxy = { kind: 'haproxy', machine, writes: ['primary'] };
  return { pgbouncer, haproxy };
}

/** Lists the paused databases (column 12 of SHOW DATABASES) of each running PgBouncer process. */
export async function pausedDatabases(): Promise<string[]> {
  const output = await onMachine(
    routerMachine,
    `for i in 1 2; do
      psql -XAtq -h /run/pgbouncer-$i -p 6432 -U postgres pgbouncer -c 'SHOW DATABASES' 2>/dev/null |
        awk -F '|' -v process=$i '$12 != 0 { print $1 " of process " process }'
    done`,
  );
  return output.split('\n').filter(Boolean);
}

interface Server {
  readonly id: string;
  readonly address: string;
}

const listen = (name: string, port: number, check: string, servers: readonly Server[]): string => `
listen ${name}
  bind *:${port}
  mode tcp
  timeout client 30m
  timeout server 30m
  timeout connect 4s
  timeout check 5s
  retries 2
  option httpchk OPTIONS ${check}
  http-check expect status 200
  default-server inter 3s fall 3 rise 2 on-marked-down shutdown-sessions
${servers.map(({ id, address }) => `  server ${id} ${address}:5432 maxconn 100 check port 8008\n`).join('')}`;

/**
 * Starts PgBouncer in front of HAProxy, keeping Debian's defaults where possible. HAProxy uses the health
 * checks from Patroni's documentation (https://patroni.readthedocs.io/en/latest/, "HAProxy"). Two PgBouncer
 * processes share a port, which is common because each uses only one core
 * (https://www.pgbouncer.org/config.html#so_reuseport).
 */
export async function setUpRouters(nodes: readonly Server[]): Promise<void> {
  if (!isUp(routerMachine)) await boot(routerMachine);
  await onMachine(
    routerMachine,
    `
  systemctl stop haproxy 'pgbouncer@*'
  cd /etc/haproxy; [ -e haproxy.cfg.debian ] || cp haproxy.cfg haproxy.cfg.debian
  { grep -v -e 'option.*httplog' -e '^[[:space:]]*mode[[:space:]]*http' haproxy.cfg.debian; cat <<'X'
${listen('primary', 5000, '/primary', nodes)}${listen('replicas', 5001, '/replica', nodes)}X
  } > haproxy.cfg
  cat > /etc/pgbouncer/databases.ini <<'X'
app = host=127.0.0.1 port=5000 dbname=app
app_ro = host=127.0.0.1 port=5001 dbname=app
X
  for i in 1 2; do cat > /etc/pgbouncer/pgbouncer-$i.ini <<X
[databases]
%include /etc/pgbouncer/databases.ini
[pgbouncer]
listen_addr = *
listen_port = 6432
so_reuseport = 1
unix_socket_dir = /run/pgbouncer-$i
pidfile = /run/pgbouncer-$i/pid
logfile = /var/log/postgresql/pgbouncer-$i.log
auth_type = trust
auth_file = /etc/pgbouncer/userlist.txt
admin_users = postgres, rollgate
pool_mode = transaction
max_client_conn = 500
default_pool_size = 20
server_login_retry = 1
client_login_timeout = 120
X
  done
  printf '"%s" ""\\n' app shop_app tenant_north postgres rollgate > /etc/pgbouncer/userlist.txt
  chown postgres: /etc/pgbouncer/*
  cat > /etc/systemd/system/pgbouncer@.service <<'X'
[Unit]
Description=PgBouncer, process %i
After=network.target
[Service]
Type=notify
User=postgres
RuntimeDirectory=pgbouncer-%i
ExecStart=/usr/sbin/pgbouncer /etc/pgbouncer/pgbouncer-%i.ini
ExecReload=/bin/kill -HUP $MAINPID
KillSignal=SIGINT
[Install]
WantedBy=multi-user.target
X
  systemctl daemon-reload
  ${grantAccessScript('rollgate ALL=(postgres) NOPASSWD: ALL\n')}
  usermod -aG haproxy rollgate
  systemctl enable -q --now haproxy pgbouncer@1 pgbouncer@2`,
  );
}

/**
 * Prepares the proxies for a major upgrade. The target cluster gets its own HAProxy port. Reads go to the
 * primary until finalization, because the replicas of a fenced cluster reject logins.
 * @returns the `routing` value for both cluster files
 */
export async function routeBoth(source: readonly Server[], destination: readonly Server[]) {
  await onMachine(
    routerMachine,
    `cat >> /etc/haproxy/haproxy.cfg <<'X'
${listen('primary-new', 5002, '/primary', destination)}X
  sed -i s/port=5001/port=5000/ /etc/pgbouncer/databases.ini
  systemctl restart haproxy; systemctl reload pgbouncer@1 pgbouncer@2`,
  );
  // After a restart, HAProxy considers every server up until it has been checked.
  await until('HAProxy routes to one primary', async () => {
    const states = "echo 'show stat' | socat - /run/haproxy/admin.sock | cut -d , -f 1,2,18";
    return (await onMachine(routerMachine, states)).match(/^primary(-new)?,n\d,UP/gm)?.length === 1;
  });
  const viaPort =
    (port: number) =>
    ({ id }: Server) =>
      [id, `127.0.0.1:${port}`] as const;
  return {
    ...routing().pgbouncer,
    writes: ['app', 'app_ro'],
    reads: [],
    nodes: Object.fromEntries([...source.map(viaPort(5000)), ...destination.map(viaPort(5002))]),
  };
}
