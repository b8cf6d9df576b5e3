import { Client } from 'pg';
import { ClusterSpec, type NodeId } from '../../core/index.js';
import { routeRule, sudoers } from '../../adapters/hosts/installed/access.js';
import { InstalledHostSettings } from '../../adapters/hosts/installed/settings.js';
import { createEtcdMachines } from '../machines/etcd-cluster.js';
import { grantAccessScript, machineAddress, machineName, onMachine } from '../machines/machine.js';
import {
  installMajor,
  installOnSharedVolume,
  packagedNode,
  removeMajor,
  runSql,
} from '../machines/majors.js';
import { machineOf, packageOf, unit as plainUnit, etc as plainEtc } from '../machines/postgres-cluster.js';
import { until } from '../postgres/sample-cluster.js';
import type { Sample } from '../scenario/run.js';
import { pausedDatabases, routerMachine, routing, setUpRouters } from './routers.js';

export const dataDirOf = (major: number): string => `/var/lib/postgresql/${major}/patroni`;
export const dataDir = dataDirOf(17);
export const unit = 'patroni';
const ids = ['n1', 'n2', 'n3'] as const;

/** One of `members` of Patroni's `GET /cluster`: https://patroni.readthedocs.io/en/latest/rest_api.html */
interface PatroniMember {
  readonly name: NodeId;
  readonly role: string;
  readonly state: string;
  readonly timeline?: number;
}

/**
 * A sample cluster on three test machines, each with etcd, Patroni and PostgreSQL 17.5 from packages. 17.10
 * is available in their apt repository. A fourth test machine runs HAProxy and PgBouncer. n1 is the initial
 * primary.
 */
export interface PatroniCluster extends Sample {
  /** The etcd cluster that serves as Patroni's DCS. */
  readonly store: ClusterSpec;
  /** Connects directly to a node, bypassing the proxies. */
  connect(node: NodeId): Promise<Client>;
  members(): Promise<readonly PatroniMember[]>;
}

export interface PatroniClusterOptions {
  readonly name: string;
  readonly directory: string;
  /** Patroni's `synchronous_mode`; default true. */
  readonly synchronous?: boolean;
  /** Starts Patroni only on n1. */
  readonly single?: boolean;
  /** The PostgreSQL major version, 17 by default. Version 14 stores its data on disk instead of in memory. */
  readonly major?: 14 | 17;
  /** With version 14, mounts one volume for all versions, as hard links require. `destroy` does not remove it. */
  readonly sharedVolume?: boolean;
  /** Changes each host before Patroni first starts, and names the unit that then runs it. */
  readonly variant?: { readonly unit: string; readonly script: string };
  /** SQL for the database `app`. It runs before the replicas exist, because cloning is faster than replay. */
  readonly content?: string;
}

export async function createPatroniCluster({
  name,
  directory,
  synchronous = true,
  single = false,
  major = 17,
  sharedVolume = false,
  variant = { unit, script: '' },
  content,
}: PatroniClusterOptions): Promise<PatroniCluster> {
  await Promise.all(ids.map((id) => onMachine(machineOf(id), `systemctl stop ${unit} ${plainUnit}`)));
  const etcd = await createEtcdMachines({ name, directory, by: 'packages' });
  const cluster = specOf(name, major, variant.unit);
  await Promise.all(
    cluster.nodes.map(({ id, host }) => {
      const sudoRules =
        sudoers('rollgate', InstalledHostSettings.parse(host), cluster.artifacts) + routeRule('rollgate');
      return onMachine(
        machineOf(id),
        `${resetScript(id, name, synchronous, major, sharedVolume)}\n${variant.script}\n${grantAccessScript(sudoRules)}`,
      );
    }),
  );
  const sample: PatroniCluster = {
    directory,
    cluster,
    store: etcd.cluster,
    async connect(node) {
      const host = machineAddress(machineOf(node));
      const client = new Client({ host, user: 'postgres', database: 'postgres' });
      client.on('error', () => undefined);
      await client.connect();
      return client;
    },
    async members() {
      for (const id of ids) {
        try {
          return ((await callPatroniApi(id, 'cluster')) as { members: PatroniMember[] }).members;
        } catch {
          // Try the next member.
        }
      }
      throw new Error('no Patroni member responds');
    },
    async destroy() {
      await Promise.all(
        ids.map((id) =>
          onMachine(
            machineOf(id),
            // A power failure leaves watchdog files behind, which the next test would report as leftovers.
            `rm -f /var/lib/postgresql/.rollgate-*/patroni-*
             systemctl disable -q --now ${unit}; ${major === 17 ? `rm -rf ${dataDir} ${dataDir}.*` : removeMajor(major)}`,
          ),
        ),
      );
      await etcd.destroy();
    },
  };

  await onMachine(1, `systemctl start ${variant.unit}`);
  await until('n1 is the primary', async () => {
    const [first] = await sample.members();
    return first?.role === 'leader' && first.state === 'running';
  });
  const startReplicas = () => Promise.all([2, 3].map((n) => onMachine(n, `systemctl start ${variant.unit}`)));
  if (!single && content === undefined) await startReplicas();
  const primary = await sample.connect('n1');
  try {
    await primary.query('CREATE ROLE app LOGIN');
    await primary.query('CREATE DATABASE app OWNER app');
  } finally {
    await primary.end();
  }
  if (content !== undefined) await runSql(1, 'app', content);
  if (!single && content !== undefined) await startReplicas();
  await setUpRouters(ids.map((id) => ({ id, address: machineAddress(machineOf(id)) })));
  if (!single) await untilPatroniHealthy(sample, synchronous);
  return sample;
}

/** Waits for a leader and two streaming replicas, one of them synchronous if `synchronous` is set. */
export async function untilPatroniHealthy(sample: PatroniCluster, synchronous = true): Promise<void> {
  await until('the cluster is healthy', async () => {
    const members = await sample.members();
    const roles = members.map((m) => m.role).sort();
    const expected = synchronous ? 'leader,replica,sync_standby' : 'leader,replica,replica';
    const healthy = roles.join() === expected && (await countStreaming(members)) === members.length - 1;
    if (!healthy) await wakeLeader(members);
    return healthy;
  });
}

/** Waits until the cluster is healthy, no clients are paused, and rollgate has left nothing behind. */
export async function untilCleanedUp(sample: PatroniCluster, synchronous = true): Promise<void> {
  await untilPatroniHealthy(sample, synchronous);
  await until('rollgate has cleaned up', async () => {
    const leftovers = await findRunLeftovers();
    if (leftovers.length > 0) throw new Error(`left: ${leftovers.join(', ')}`);
    return true;
  });
}

/** Lists what a run has left in Patroni's configuration, in PgBouncer and on the hosts. */
export async function findRunLeftovers(): Promise<string[]> {
  const settings = (await callPatroniApi('n1', 'config')) as object;
  return [
    ...['pause', 'rollgate', 'rollgate_upgrade'].filter((key) => key in settings),
    ...(await pausedDatabases()),
    ...(await Promise.all([...ids.map(machineOf), routerMachine].map(findLeftoverFiles))).flat(),
  ];
}

/** Lists rollgate's watchdog files, data directory locks and fencing markers on a test machine. */
async function findLeftoverFiles(machine: number): Promise<string[]> {
  const output = await onMachine(
    machine,
    `ls -d /var/lib/postgresql/.rollgate-*/* ${dataDir}.rollgate-run ${dataDir}.rollgate-timers 2>/dev/null || true
    grep -l '^{' ${dataDir}/standby.signal ${dataDir}/rollgate.resume 2>/dev/null || true`,
  );
  return output
    .split('\n')
    .filter(Boolean)
    .map((file) => `${file} on ${machineName(machine)}`);
}

/** Returns the version that each running server reports. */
export const versionsOf = (sample: PatroniCluster): Promise<string[]> =>
  Promise.all(
    ids.map(async (id) => {
      const client = await sample.connect(id);
      try {
        const { rows } = await client.query<{ server_version: string }>('SHOW server_version');
        return rows[0]?.server_version.split(' ')[0] ?? '';
      } finally {
        await client.end();
      }
    }),
  );

/** Counts streaming replicas on the leader, because Patroni before 3.0.4 has no `streaming` member state. */
async function countStreaming(members: readonly PatroniMember[]): Promise<number> {
  const leader = members.find((m) => m.role === 'leader' && m.state === 'running');
  if (!leader) return 0;
  const { replication = [] } = (await callPatroniApi(leader.name, 'patroni')) as {
    readonly replication?: readonly { readonly state: string }[];
  };
  return replication.filter((r) => r.state === 'streaming').length;
}

/** Sends a no-op configuration change, which runs Patroni's HA loop without waiting for `loop_wait`. */
async function wakeLeader(members: readonly PatroniMember[]): Promise<void> {
  const leader = members.find((m) => m.role === 'leader');
  if (leader) await callPatroniApi(leader.name, 'config', { loop_wait: 10 });
}

/**
 * Calls Patroni's REST API with GET, or with PATCH if `patch` is given, and returns the parsed response.
 * @throws Error unless the status is 200
 */
export async function callPatroniApi(node: NodeId, path: string, patch?: object): Promise<unknown> {
  const response = await fetch(`http://${machineAddress(machineOf(node))}:8008/${path}`, {
    signal: AbortSignal.timeout(5000),
    ...(patch && { method: 'PATCH', body: JSON.stringify(patch) }),
  });
  const text = await response.text();
  if (response.status !== 200) throw new Error(`Patroni of ${node}, ${path}: ${response.status} ${text}`);
  return JSON.parse(text);
}

/**
 * Returns a script that resets a node to the old version without data, and stops services that use its ports.
 */
const resetScript = (
  id: NodeId,
  scope: string,
  synchronous: boolean,
  major: number,
  sharedVolume: boolean,
): string => `
  systemctl stop pg-role.socket ${plainUnit} 2>/dev/null || true
  echo manual > ${plainEtc}/start.conf
  dpkg -s postgresql-17 | grep -q 'Version: 17.5' ||
    apt-get install -y --allow-downgrades postgresql-17=${packageOf('17.5')} >/dev/null 2>&1
  ${major === 17 ? '' : (sharedVolume ? installOnSharedVolume : installMajor)(major)}
  rm -rf ${dataDirOf(major)} ${dataDirOf(major)}.*; systemctl reset-failed ${unit} 2>/dev/null || true; systemctl enable -q ${unit}
  cat > /etc/patroni/config.yml <<'X'
${configuration({ id, machine: machineOf(id), scope, synchronous, ...memberDefaults(major) })}X
  apt-get update >/dev/null 2>&1`;

interface Member {
  readonly id: NodeId;
  readonly machine: number;
  readonly scope: string;
  readonly synchronous: boolean;
  readonly binDir: string;
  readonly dataDir: string;
  readonly port: number;
  /** The port of the REST API. */
  readonly api: number;
}

export const memberDefaults = (major: number) =>
  ({ binDir: `/usr/lib/postgresql/${major}/bin`, dataDir: dataDirOf(major), port: 5432, api: 8008 }) as const;

/**
 * Returns a member's `config.yml`. It follows Patroni's documentation and adds `wal_level: logical` for major
 * upgrades: https://patroni.readthedocs.io/en/latest/yaml_configuration.html
 */
export const configuration = (member: Member): string => `
scope: ${member.scope}
name: ${member.id}
restapi:
  listen: 0.0.0.0:${member.api}
  connect_address: ${machineAddress(member.machine)}:${member.api}
etcd3:
  hosts: ${ids.map((id) => `${machineAddress(machineOf(id))}:2379`).join(',')}
bootstrap:
  dcs:
    synchronous_mode: ${member.synchronous}
    postgresql:
      use_pg_rewind: true
      parameters:
        wal_level: logical
  initdb:
  - encoding: UTF8
  - data-checksums
postgresql:
  listen: 0.0.0.0:${member.port}
  connect_address: ${machineAddress(member.machine)}:${member.port}
  data_dir: ${member.dataDir}
  bin_dir: ${member.binDir}
  pgpass: /var/lib/postgresql/${member.id}.pgpass
  authentication:
    superuser:
      username: postgres
    replication:
      username: replicator
      password: 'sec:ret'
    rewind:
      username: rewind
  basebackup:
  - checkpoint: fast
  parameters:
    unix_socket_directories: /var/run/postgresql
  pg_hba:
  - local all all trust
  - host all,replication all 127.0.0.1/32 trust
  - host all all 10.78.0.0/24 trust
  - host replication replicator 10.78.0.0/24 scram-sha-256
`;

function specOf(name: string, major: number, service: string): ClusterSpec {
  const { pgbouncer, haproxy } = routing();
  return ClusterSpec.parse({
    name,
    system: 'postgres',
    settings: { user: 'postgres', manager: 'patroni', patroni: { port: 8008 } },
    routing: [pgbouncer, haproxy],
    artifacts: Object.fromEntries(
      (major === 17 ? ['17.5', '17.10'] : []).map((version) => [
        version,
        { packages: { 'postgresql-17': packageOf(version) } },
      ]),
    ),
    nodes: ids.map((id) => packagedNode(id, { major, unit: service, dataDir: dataDirOf(major) })),
  });
}
