import { join } from 'node:path';
import { stringify } from 'yaml';
import { apiVersion, ClusterSpec, NodeSpec } from '../../core/index.js';
import { type CachedArtifact, sampleUser } from '../artifact-cache.js';
import { majorOfSample, type SampleVersion } from './binaries.js';

/* Generates the configuration files and cluster specs of local sample PostgreSQL clusters. */

/**
 * Returns a node's `postgresql.conf`. Only the port and name differ between nodes, so any node can take any
 * role. `primary_conninfo` and `primary_slot_name` are set in `postgresql.auto.conf`.
 */
export function postgresqlConf(node: {
  id: string;
  port: number;
  synchronous: string | null;
  logical: boolean;
  version: SampleVersion;
  /** The number of nodes in the cluster. */
  nodes?: number;
}): string {
  const senders = String(Math.max(10, 2 * (node.nodes ?? 0)));
  const settings: Record<string, string> = {
    listen_addresses: '127.0.0.1',
    port: String(node.port),
    unix_socket_directories: '',
    cluster_name: node.id,
    max_connections: '100',
    shared_buffers: '32MB',
    fsync: 'on',
    wal_level: 'replica',
    hot_standby: 'on',
    hot_standby_feedback: 'off',
    max_wal_senders: senders,
    max_replication_slots: senders,
    wal_keep_size: '16MB',
    min_wal_size: '32MB',
    max_wal_size: '256MB',
    wal_receiver_status_interval: '1s',
    synchronous_commit: 'on',
    synchronous_standby_names: node.synchronous ?? '',
    password_encryption: 'scram-sha-256',
    ...(hasScramIterations(node.version) && { scram_iterations: scramIterations }),
    log_destination: 'stderr',
    logging_collector: 'off',
    ...(node.logical && logicalSettings),
    log_line_prefix: '%m [%p] %a ',
    log_timezone: 'UTC',
    timezone: 'UTC',
  };
  return Object.entries(settings)
    .map(([name, value]) => `${name} = ${quoted(value)}\n`)
    .join('');
}

/** The default of 4096 accounts for a third of a connection's cost, and test passwords need no protection. */
export const scramIterations = '1';
export const hasScramIterations = (version: SampleVersion): boolean => majorOfSample(version) >= 16;

/**
 * These limits cover logical replication in both directions and the standbys, whose limits must not be lower.
 */
const logicalSettings: Readonly<Record<string, string>> = {
  wal_level: 'logical',
  max_wal_senders: '20',
  max_replication_slots: '20',
  max_worker_processes: '24',
  max_logical_replication_workers: '12',
  max_sync_workers_per_subscription: '4',
  // Subscription workers reconnect after this interval, which defaults to 5 seconds.
  wal_retrieve_retry_interval: '500ms',
};

export const replicationUser = 'replicator';
export const superuser = 'rollgate';

export const pgHbaConf = [
  '# type  database     user           address       method',
  `host    all          all            127.0.0.1/32  scram-sha-256`,
  `host    replication  ${replicationUser}     127.0.0.1/32  scram-sha-256`,
  '',
].join('\n');

/** Derives a slot name from a node name by replacing the characters that are not allowed. */
export const slotOf = (node: string): string => node.replaceAll(/[^a-z0-9_]/g, '_');

/** `postgresql.auto.conf` of a replica. The password stays in the passfile, outside of the data directory. */
export function replicaAutoConf(replica: { id: string; upstreamPort: number; passfile: string }): string {
  const conninfo = [
    'host=127.0.0.1',
    `port=${replica.upstreamPort}`,
    `user=${replicationUser}`,
    `application_name=${replica.id}`,
    `passfile=${replica.passfile}`,
  ].join(' ');
  return `primary_conninfo = ${quoted(conninfo)}\nprimary_slot_name = ${quoted(slotOf(replica.id))}\n`;
}

/** https://www.postgresql.org/docs/17/config-setting.html: single quotes, doubled inside. */
const quoted = (value: string): string => `'${value.replaceAll("'", "''")}'`;

export function sampleNode(id: string, port: number, directory: string, dataDirectory?: string): NodeSpec {
  const host = {
    kind: 'local',
    directory: join(directory, id),
    ...(dataDirectory !== undefined && { dataDir: join(dataDirectory, id) }),
    ...(sampleUser && { runAs: sampleUser }),
  };
  return NodeSpec.parse({ id, address: `127.0.0.1:${port}`, host });
}

export function sampleSpec(sample: {
  name: string;
  directory: string;
  nodes: readonly NodeSpec[];
  artifacts: Readonly<Record<string, CachedArtifact>>;
}): ClusterSpec {
  return ClusterSpec.parse({
    name: sample.name,
    system: 'postgres',
    settings: {
      user: superuser,
      password: `file:${join(sample.directory, 'password')}`,
      database: 'postgres',
    },
    nodes: sample.nodes,
    artifacts: Object.fromEntries(
      Object.entries(sample.artifacts).map(([version, { directory, sha256 }]) => [
        version,
        { path: directory, sha256 },
      ]),
    ),
    routing: { kind: 'none' },
  });
}

/** Renders the spec as a cluster file. */
export function clusterDocument({ name, ...spec }: ClusterSpec): string {
  return stringify({ apiVersion, kind: 'Cluster', metadata: { name }, spec });
}
