import { Client } from 'pg';
import { ClusterSpec, type NodeId } from '../../core/index.js';
import { sudoers } from '../../adapters/hosts/installed/access.js';
import { InstalledHostSettings } from '../../adapters/hosts/installed/settings.js';
import { queryValues } from '../../adapters/systems/postgres/server/query.js';
import { until } from '../postgres/sample-cluster.js';
import type { Sample } from '../scenario/run.js';
import {
  execPrefix,
  grantAccessScript,
  machineAddress,
  machineName,
  onMachine,
  sshConfig,
} from './machine.js';

export const dataDir = '/var/lib/postgresql/17/main';
export const etc = '/etc/postgresql/17/main';
export const unit = 'postgresql@17-main';
export const packageOf = (version: string): string => `${version}-1.lab12+2`;

/**
 * PostgreSQL from Debian packages on three test machines. n1 is the primary, and one of the two replicas must
 * acknowledge each commit.
 */
export interface MachineCluster extends Sample {
  connect(node: NodeId): Promise<Client>;
}

export const machineOf = (node: NodeId): number => Number(node.slice(1));
const ids = ['n1', 'n2', 'n3'] as const;

interface MachineClusterOptions {
  readonly name: string;
  readonly directory: string;
  /**
   * `packages` uses SSH as an unprivileged user, systemd and apt. `commands` uses custom commands for all
   * three.
   */
  readonly by?: 'packages' | 'commands';
  /** Starts n1 as a standalone server. The other nodes get the packages and configuration, but no data. */
  readonly single?: boolean;
}

export async function createMachineCluster({
  name,
  directory,
  by = 'packages',
  single = false,
}: MachineClusterOptions): Promise<MachineCluster> {
  const cluster = await specOf(name, by);
  const sample: MachineCluster = {
    directory,
    cluster,
    async connect(node) {
      const client = new Client({
        host: machineAddress(machineOf(node)),
        user: 'postgres',
        database: 'postgres',
      });
      client.on('error', () => undefined);
      await client.connect();
      return client;
    },
    async destroy() {
      await Promise.all(ids.map((id) => onMachine(machineOf(id), `systemctl stop ${unit}`)));
    },
  };
  await Promise.all(
    cluster.nodes.map(({ id, host }) => {
      const sudoRules = sudoers('rollgate', InstalledHostSettings.parse(host), cluster.artifacts);
      return onMachine(
        machineOf(id),
        `${resetScript(id)}\n${single ? standaloneScript(id) : ''}\n${grantAccessScript(sudoRules)}`,
      );
    }),
  );
  await onMachine(1, `systemctl start ${unit}`);
  if (single) return sample;
  const primary = await sample.connect('n1');
  try {
    await primary.query(
      "SELECT pg_create_physical_replication_slot(id, true) FROM unnest('{n2,n3}'::name[]) id",
    );
    await Promise.all(
      [2, 3].map((n) =>
        onMachine(
          n,
          `install -o postgres -g postgres -m 600 /dev/null ${dataDir}/standby.signal; systemctl start ${unit}`,
        ),
      ),
    );
    await until('both replicas are synchronous', async () => {
      const { rows } = await primary.query("SELECT FROM pg_stat_replication WHERE sync_state = 'quorum'");
      return rows.length === 2;
    });
  } finally {
    await primary.end();
  }
  return sample;
}

/**
 * Returns a script that resets a node and stops proxies left by earlier tests. The base image contains a data
 * directory that was never started, so all nodes have identical data without a base backup.
 */
const resetScript = (id: NodeId): string => `
  systemctl stop ${unit} haproxy pgbouncer 'pgbouncer@*' 2>/dev/null
  [ -e ${dataDir}.pristine ] || cp -a ${dataDir} ${dataDir}.pristine
  rm -rf ${dataDir} ${dataDir}.rollgate-*; cp -a ${dataDir}.pristine ${dataDir}
  dpkg -s postgresql-17 | grep -q 'Version: 17.5' ||
    apt-get install -y --allow-downgrades postgresql-17=${packageOf('17.5')} >/dev/null 2>&1
  systemctl stop ${unit}
  # The package starts the server as a primary, and its WAL would diverge from that of the other nodes.
  rm -rf ${dataDir}; cp -a ${dataDir}.pristine ${dataDir}
  cat > ${etc}/conf.d/lab.conf <<X
listen_addresses = '*'
wal_keep_size = 256MB
wal_receiver_status_interval = 1s
wal_retrieve_retry_interval = 100ms
primary_conninfo = 'host=${machineAddress(1)} port=5432 user=postgres application_name=${id}'
primary_slot_name = '${id}'
synchronous_standby_names = 'ANY 1 (n1, n2, n3)'
X
  grep -q 'all,replication' ${etc}/pg_hba.conf || echo 'host all,replication all 10.78.0.0/24 trust' >> ${etc}/pg_hba.conf
  echo auto > ${etc}/start.conf
  cat > /usr/local/bin/pg-software <<'X'
#!/bin/sh
case $1 in
  version) dpkg-query -W -f '\${Version}' postgresql-17 ;;
  check) apt-cache madison postgresql-17 | grep -F " $2-" ;;
  install) DEBIAN_FRONTEND=noninteractive exec apt-get install -y --allow-downgrades "postgresql-17=$2-1.lab12+2" ;;
esac
X
  chmod 755 /usr/local/bin/pg-software
  apt-get update >/dev/null 2>&1
  systemctl daemon-reload; systemctl reset-failed ${unit} 2>/dev/null || true`;

const standaloneScript = (id: NodeId): string => `
  sed -i '/^primary_/d; /^synchronous_/d' ${etc}/conf.d/lab.conf
  [ ${id} = n1 ] || rm -r ${dataDir}`;

/** Runs a statement on a node and returns the first column of each row. */
export async function queryColumn(
  sample: Pick<MachineCluster, 'connect'>,
  node: NodeId,
  statement: string,
): Promise<unknown[]> {
  const client = await sample.connect(node);
  return queryValues(client, statement).finally(() => client.end());
}

const customCommands = {
  service: {
    kind: 'command',
    start: ['pg_ctlcluster', '17', 'main', 'start'],
    stop: ['pg_ctlcluster', '17', 'main', 'stop', '-m', 'fast'],
    status: ['sh', '-c', `head -n 1 ${dataDir}/postmaster.pid 2>/dev/null || true`],
  },
  package: {
    kind: 'command',
    version: ['pg-software', 'version'],
    check: ['pg-software', 'check'],
    install: ['pg-software', 'install'],
  },
} as const;

async function specOf(name: string, by: 'packages' | 'commands'): Promise<ClusterSpec> {
  const artifacts = Object.fromEntries(
    ['17.5', '17.10'].map((version) => [version, { packages: { 'postgresql-17': packageOf(version) } }]),
  );
  const hostOf = async (id: NodeId) => {
    const number = machineOf(id);
    const common = { kind: 'installed', dataDir, user: 'postgres' };
    if (by === 'commands') {
      return {
        ...common,
        ...customCommands,
        machine: { kind: 'command', command: await execPrefix(number) },
      };
    }
    return {
      ...common,
      machine: { kind: 'ssh', destination: `rollgate@${machineName(number)}`, config: sshConfig() },
      service: { kind: 'systemd', unit },
      package: { kind: 'apt', name: 'postgresql-17' },
    };
  };
  return ClusterSpec.parse({
    name,
    system: 'postgres',
    settings: { user: 'postgres' },
    ...(by === 'packages' && { artifacts }),
    nodes: await Promise.all(
      ids.map(async (id) => ({
        id,
        address: `${machineAddress(machineOf(id))}:5432`,
        host: await hostOf(id),
      })),
    ),
  });
}
