import { onMachine } from './machine.js';

/**
 * Installs an HTTP role check for HAProxy on test machines without Patroni. As with Patroni, `/primary` and
 * `/replica` on port 8008 return 200 if the server has that role.
 */
export async function installRoleCheck(machines: readonly number[]): Promise<void> {
  await Promise.all(
    machines.map((number) =>
      onMachine(
        number,
        `
  cat > /usr/local/bin/pg-role <<'X'
#!/bin/sh
read -r _ path _
while read -r line && [ "\${#line}" -gt 1 ]; do :; done
case "$path $(/usr/lib/postgresql/17/bin/psql -h /var/run/postgresql -XAtc 'SELECT pg_is_in_recovery()' postgres 2>/dev/null)" in
  '/primary f' | '/replica t') status='200 OK' ;;
  *) status='503 Service Unavailable' ;;
esac
printf 'HTTP/1.0 %s\\r\\nContent-Length: 0\\r\\n\\r\\n' "$status"
X
  chmod 755 /usr/local/bin/pg-role
  printf '[Socket]\\nListenStream=8008\\nAccept=yes\\nMaxConnections=64\\nTriggerLimitIntervalSec=0\\n' > /etc/systemd/system/pg-role.socket
  printf '[Service]\\nUser=postgres\\nStandardInput=socket\\nExecStart=/usr/local/bin/pg-role\\n' > /etc/systemd/system/pg-role@.service
  systemctl daemon-reload; systemctl start pg-role.socket`,
      ),
    ),
  );
}
