import { mkdir, readdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Client } from 'pg';
import type { ClusterSpec, NodeSpec } from '../../core/index.js';
import { createLocalHost } from '../../adapters/hosts/local/host.js';
import { layoutOf } from '../../adapters/hosts/local/layout.js';
import { resolveOwner } from '../../adapters/hosts/local/run-as.js';
import { freePort } from '../free-port.js';
import { type CachedArtifact, newReachableDirectory, requireReachable } from '../artifact-cache.js';
import { preparePostgres, type SampleVersion } from './binaries.js';
import {
  clusterDocument,
  postgresqlConf,
  replicaAutoConf,
  replicationUser,
  sampleNode,
  sampleSpec,
  slotOf,
  superuser,
} from './configuration.js';
import { initializePrimary, makeReplicas, newPassword, writeOwned } from './first-node.js';
import {
  openSampleCluster,
  type SampleCluster,
  sampleContext,
  sampleLaunch,
  until,
} from './sample-cluster.js';

export interface SampleClusterOptions {
  /** The directory must be absent or empty. Defaults to a new temporary directory. */
  readonly directory?: string;
  /**
   * Returns the parent of a node's data directory, such as a separate disk. Defaults to the node's directory.
   */
  readonly dataOf?: (node: string) => string | undefined;
  readonly name?: string;
  /** Defaults to 3: pg-1 (the primary), pg-2 and pg-3. */
  readonly nodes?: number;
  /** The prefix of the node names. Defaults to `pg`. */
  readonly prefix?: string;
  /** The initial version of every node. Defaults to 17.5. */
  readonly version?: SampleVersion;
  /** Replaces the standard binaries of `version`. */
  readonly binaries?: CachedArtifact;
  /** `synchronous_standby_names`, `null` for asynchronous; default `ANY 1` of all nodes. */
  readonly synchronous?: string | null;
  /**
   * Sets `wal_level = logical` and enough slots and workers to replicate in both directions. Defaults to
   * false.
   */
  readonly logical?: boolean;
  /** Additional entries for `postgresql.conf`. */
  readonly settings?: Readonly<Record<string, string>> | undefined;
  /** Enables data checksums. Defaults to true. */
  readonly checksums?: boolean;
  /** The versions to declare in the cluster file in addition to `version`. Defaults to 17.5 and 17.10. */
  readonly artifacts?: readonly SampleVersion[];
}

/**
 * Creates and starts a local PostgreSQL cluster with passwords, replication slots and synchronous
 * replication. Returns when every replica is streaming. If startup fails, everything is removed.
 */
export async function createSampleCluster(options: SampleClusterOptions = {}): Promise<SampleCluster> {
  const version = options.version ?? '17.5';
  const artifacts: Record<string, CachedArtifact> = {};
  for (const declared of new Set([...(options.artifacts ?? (['17.5', '17.10'] as const)), version])) {
    artifacts[declared] = await preparePostgres(declared);
  }
  if (options.binaries) artifacts[version] = options.binaries;

  const directory = await emptyDirectory(options.directory);
  const count = options.nodes ?? 3;
  const ids = Array.from({ length: count }, (_, index) => `${options.prefix ?? 'pg'}-${index + 1}`);
  const nodes: NodeSpec[] = [];
  const { dataOf = () => undefined } = options;
  for (const id of ids) nodes.push(sampleNode(id, await freePort(), directory, dataOf(id)));
  const synchronous =
    options.synchronous === undefined
      ? `ANY 1 (${ids.map((id) => `"${id}"`).join(', ')})`
      : options.synchronous;

  const spec = sampleSpec({ name: options.name ?? 'sample', directory, nodes, artifacts });
  await writeFile(join(directory, 'password'), newPassword(), { mode: 0o600 });
  await writeFile(join(directory, 'cluster.yaml'), clusterDocument(spec));
  const sample = await openSampleCluster(directory);
  try {
    await build(
      sample,
      {
        version,
        synchronous,
        logical: options.logical ?? false,
        checksums: options.checksums ?? true,
      },
      options.settings,
    );
    return sample;
  } catch (error) {
    await sample.destroy();
    throw error;
  }
}

async function build(
  sample: SampleCluster,
  options: { version: SampleVersion; synchronous: string | null; logical: boolean; checksums: boolean },
  extraSettings: SampleClusterOptions['settings'] = {},
): Promise<void> {
  const { cluster, directory } = sample;
  const { version, checksums, ...settings } = options;
  const [first, ...others] = cluster.nodes;
  const artifact = cluster.artifacts[version];
  if (!first || !artifact?.path) throw new Error('a sample cluster needs a node and an artifact');
  const owner = await resolveOwner(layoutOf(first));
  const confOf = (node: NodeSpec) =>
    postgresqlConf({ id: node.id, port: portOf(node), version, nodes: cluster.nodes.length, ...settings }) +
    Object.entries(extraSettings)
      .map(([name, value]) => `\n${name} = '${value}'\n`)
      .join('');
  for (const node of cluster.nodes) await mkdir(layoutOf(node).directory, { mode: 0o755 });

  const password = sample.connection(first.id).password;
  await initializePrimary(layoutOf(first), owner, {
    artifact: artifact.path,
    version,
    password,
    conf: confOf(first),
    checksums,
  });
  await startNode(cluster, first, version);
  await waitUntilReady(sample, first.id);

  const passfile = join(directory, 'replication.pgpass');
  const replicationPassword = newPassword();
  await writeOwned(passfile, `*:*:*:${replicationUser}:${replicationPassword}\n`, owner);
  const primary = new Client(sample.connection(first.id));
  await primary.connect();
  try {
    // No replica exists yet to acknowledge a synchronous commit.
    await primary.query('SET synchronous_commit = local');
    await primary.query(
      `CREATE ROLE ${replicationUser} LOGIN REPLICATION PASSWORD ${primary.escapeLiteral(replicationPassword)}`,
    );
    for (const node of others) {
      await primary.query('SELECT pg_create_physical_replication_slot($1, true)', [slotOf(node.id)]);
    }
    const replicas = others.map((node) => ({
      layout: layoutOf(node),
      owner,
      conf: confOf(node),
      autoConf: replicaAutoConf({ id: node.id, upstreamPort: portOf(first), passfile }),
    }));
    if (replicas.length > 0) await makeReplicas(primary, layoutOf(first), replicas, version);
    for (const node of others) await startNode(cluster, node, version);
    for (const node of others) await waitUntilReady(sample, node.id);
    await until('every replica streams', async () => {
      const { rows } = await primary.query<{ n: number }>(
        "SELECT count(*)::int AS n FROM pg_stat_replication WHERE state = 'streaming' AND replay_lsn IS NOT NULL",
      );
      return rows[0]?.n === others.length;
    });
  } finally {
    await primary.end();
  }
}

/** Shared, because a host caches the digest of an artifact. */
const host = createLocalHost();

async function startNode(cluster: ClusterSpec, node: NodeSpec, version: SampleVersion): Promise<void> {
  const launch = sampleLaunch(node);
  const artifact = cluster.artifacts[version];
  if (!artifact) throw new Error(`the sample cluster has no artifact of ${version}`);
  await host(node).software.install(version, artifact, launch, sampleContext);
  await host(node).lifecycle.start(launch, sampleContext);
}

async function waitUntilReady(sample: SampleCluster, id: string): Promise<void> {
  await until(`${id} accepts connections as ${superuser}`, async () => {
    const client = new Client(sample.connection(id));
    // If the server closes the connection immediately, the client emits an error in addition to rejecting.
    client.on('error', () => undefined);
    try {
      await client.connect();
      await client.query('SELECT 1');
      return true;
    } finally {
      await client.end();
    }
  });
}

const portOf = (node: NodeSpec): number => Number(node.address.slice(node.address.lastIndexOf(':') + 1));

async function emptyDirectory(given: string | undefined): Promise<string> {
  if (given === undefined) return newReachableDirectory('rollgate-sample-');
  await mkdir(given, { recursive: true, mode: 0o755 });
  if ((await readdir(given)).length > 0) throw new Error(`${given} is not empty; choose another directory`);
  await requireReachable(given);
  return given;
}
