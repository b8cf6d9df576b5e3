import { waitUntil } from '../../adapters/util/poll.js';
import { machineAddress, onMachine } from '../machines/machine.js';
import { callPatroniApi, dataDirOf, type PatroniCluster } from './cluster.js';
import { routerMachine } from './routers.js';

/*
 * The baseline for the pause of an in-place upgrade: the documented procedures of PostgreSQL and Patroni as a plain
 * script, without crash recovery. Like rollgate, it converts n1 and n2 and leaves n3 on the old version.
 * https://www.postgresql.org/docs/18/pgupgrade.html
 * https://patroni.readthedocs.io/en/latest/existing_data.html#major-upgrade-of-postgresql-version
 */

const variables = `cd /var/lib/postgresql
old=${dataDirOf(14)} new=${dataDirOf(18)} old_bin=/usr/lib/postgresql/14/bin new_bin=/usr/lib/postgresql/18/bin
config=/etc/patroni/config.yml`;
const pgUpgrade = '$new_bin/pg_upgrade --link --jobs 2 -b $old_bin -B $new_bin -d $old -D $new';
const psql = '$old_bin/psql -XAt -h /var/run/postgresql';

const asRoot = (machines: readonly number[], script: string) =>
  Promise.all(machines.map((machine) => onMachine(machine, script)));
const asPostgres = (machines: readonly number[], script: string) =>
  asRoot(machines, `runuser -u postgres -- timeout 120 bash -es <<'SCRIPT'\n${variables}\n${script}\nSCRIPT`);

const pgbouncer = (command: string): string =>
  `for i in 1 2; do psql -Xq -h /run/pgbouncer-$i -p 6432 -U postgres pgbouncer -c ${command} & done; wait`;

/** Polls a query on n1, and triggers its HA loop so that nothing waits for `loop_wait`. */
async function awaitPatroni(sample: PatroniCluster, condition: string): Promise<void> {
  const isMet = async (): Promise<boolean> => {
    const client = await sample.connect('n1');
    try {
      if ((await client.query(`SELECT WHERE ${condition}`)).rowCount === 1) return true;
    } finally {
      await client.end();
    }
    await callPatroniApi('n1', 'config', { loop_wait: 10 });
    // Otherwise, a replica that connected before its slot existed would wait for `wal_retrieve_retry_interval`.
    const replica = await sample.connect('n2');
    await replica
      .query('SELECT pg_reload_conf() WHERE NOT EXISTS (SELECT FROM pg_stat_wal_receiver)')
      .finally(() => replica.end());
    return false;
  };
  // Requests fail while Patroni and its server are starting.
  if (!(await waitUntil(() => isMet().catch(() => false), { timeoutMs: 60_000, pollMs: 50 })))
    throw new Error(`timed out waiting for: ${condition}`);
}

async function prepare(): Promise<void> {
  await asRoot([1, 2], 'apt-get install -y postgresql-18; dpkg -i /srv/repo/{libpopt0,rsync}_*.deb');
  const [key] = await asPostgres(
    [1],
    "ssh-keygen -q -t ed25519 -N '' -f ~/.ssh/id_ed25519; cat ~/.ssh/id_ed25519.pub",
  );
  await asPostgres([2], `mkdir -p ~/.ssh; echo '${key}' >~/.ssh/authorized_keys`);
  await asPostgres([1], `$new_bin/initdb -E UTF8 --data-checksums -D $new; ${pgUpgrade} --check`);
  await asPostgres([1], 'patronictl -c $config pause --wait');
  for (const machines of [[1], [2, 3]]) await asPostgres(machines, `${psql} -c CHECKPOINT`);
}

async function stopServers(): Promise<void> {
  const stop = `$old_bin/pg_ctl -s stop -m fast -D $old; $old_bin/pg_controldata $old | grep 'Latest checkpoint location'`;
  const checkpoints = [...(await asPostgres([1], stop)), ...(await asPostgres([2, 3], stop))];
  if (new Set(checkpoints).size > 1) throw new Error(`a replica is behind: ${checkpoints.join(', ')}`);
}

async function resetPatroni(scope: string): Promise<void> {
  await asRoot([1, 2, 3], 'systemctl stop patroni');
  await asRoot([1, 2], 'sed -i s,/14/,/18/, /etc/patroni/config.yml');
  await asPostgres(
    [1],
    `printf '%s\\n' ${scope} 'Yes I am aware' n1 | patronictl -c $config remove ${scope}`,
  );
}

async function convertReplica(): Promise<void> {
  await asPostgres(
    [1],
    `sed -E 's/"pause": true/"pause": false/' $old/patroni.dynamic.json >$new/patroni.dynamic.json
    cp $old/postgresql.{base,auto}.conf $new
    rsync -e 'ssh -o StrictHostKeyChecking=accept-new' --archive --delete --hard-links --size-only --no-inc-recursive \\
      --exclude /14/patroni/pg_wal 14 18 ${machineAddress(2)}:/var/lib/postgresql`,
  );
  await asPostgres([2], 'touch $new/standby.signal; sync -f $new');
}

function resumeClients(): Promise<unknown> {
  const commands = [
    ...['primary/n1', 'replicas/n2'].flatMap((server) => [
      `disable health ${server}`,
      `set server ${server} health up`,
    ]),
    'set server replicas/n3 state maint',
  ];
  return asRoot(
    [routerMachine],
    `echo '${commands.join(';')}' | socat - /run/haproxy/admin.sock\n${pgbouncer('RESUME')}`,
  );
}

/** Returns the steps of the script in order, each with its description. */
export function plainUpgradeSteps(sample: PatroniCluster): [string, () => Promise<unknown>][] {
  const startPatroni = (machine: number, condition: string) => async () => {
    await asRoot([machine], 'systemctl start patroni');
    await awaitPatroni(sample, condition);
  };
  return [
    ['Before the pause: install 18, initdb, pg_upgrade --check, patronictl pause, CHECKPOINT', prepare],
    ['Pause PgBouncer', () => asRoot([routerMachine], pgbouncer('PAUSE'))],
    ['Stop the primary and then both replicas, and compare their checkpoints', stopServers],
    [
      'Run pg_upgrade --link --jobs 2. Meanwhile, stop Patroni, edit its files and run patronictl remove',
      () => Promise.all([asPostgres([1], pgUpgrade), resetPatroni(sample.cluster.name)]),
    ],
    ['Copy the configuration, and convert n2 with rsync --hard-links', convertReplica],
    ['Start Patroni on n1, and wait for the primary', startPatroni(1, 'NOT pg_is_in_recovery()')],
    [
      'Start Patroni on n2, and trigger HA loops until n2 is synchronous',
      startPatroni(2, "EXISTS (SELECT FROM pg_stat_replication WHERE sync_state = 'sync')"),
    ],
    ['Mark n1 and n2 as up in HAProxy, and resume PgBouncer', resumeClients],
  ];
}
