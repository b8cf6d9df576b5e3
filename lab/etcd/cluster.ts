import { randomUUID } from 'node:crypto';
import { mkdir, readdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { stringify } from 'yaml';
import { apiVersion, ClusterSpec, type LaunchSpec, type NodeId, nodeSpec } from '../../core/index.js';
import { createLocalHost } from '../../adapters/hosts/local/host.js';
import { layoutOf } from '../../adapters/hosts/local/layout.js';
import { launchAmong } from '../../adapters/systems/etcd/launch.js';
import { freePort } from '../free-port.js';
import { type CachedArtifact, newReachableDirectory } from '../artifact-cache.js';
import { until } from '../postgres/sample-cluster.js';
import { type EtcdVersion, prepareEtcd } from './binaries.js';
import { isHealthy, membersAt, statusOf } from './inspect.js';
import { type EtcdSampleCluster, etcdSampleContext, openEtcdSampleCluster } from './sample-cluster.js';

export interface EtcdSampleClusterOptions {
  /** The directory must be absent or empty. Defaults to a new temporary directory. */
  readonly directory?: string;
  readonly name?: string;
  /** Defaults to 3. The nodes are named etcd-1, etcd-2 and so on. */
  readonly nodes?: number;
  /** The initial version of every member. Defaults to 3.5.35. */
  readonly version?: EtcdVersion;
  /** Additional versions to declare in the cluster file. Defaults to 3.5.35 and 3.6.16. */
  readonly artifacts?: readonly EtcdVersion[];
  /** Starts only etcd-1, as a single-member cluster, which is the starting point of cluster formation. */
  readonly standalone?: boolean;
  /** Additional nodes that are declared in the cluster file but not started, such as `['etcd-4']`. */
  readonly spares?: readonly NodeId[];
  /** Additional arguments for every member (`settings.args`), such as `--snapshot-count=100`. */
  readonly args?: readonly string[];
  /** Receives progress messages if the binaries must be built. */
  readonly onProgress?: (line: string) => void;
}

/**
 * Creates and starts a local etcd cluster. Returns when all members are healthy, have a leader, and report
 * the expected cluster and storage versions. Nodes that are not started get an empty directory. If startup
 * fails, everything is removed.
 */
export async function createEtcdSampleCluster(
  options: EtcdSampleClusterOptions = {},
): Promise<EtcdSampleCluster> {
  const version = options.version ?? '3.5.35';
  const artifacts: Record<string, CachedArtifact> = {};
  for (const declared of new Set([version, ...(options.artifacts ?? (['3.5.35', '3.6.16'] as const))])) {
    artifacts[declared] = await prepareEtcd(declared, options.onProgress);
  }
  const ids = Array.from({ length: options.nodes ?? 3 }, (_, index) => `etcd-${index + 1}`);
  const nodes: EtcdSampleNode[] = [];
  for (const id of [...ids, ...(options.spares ?? [])]) {
    nodes.push({ id, clientPort: await freePort(), peerPort: await freePort() });
  }

  const directory = await emptyDirectory(options.directory);
  const { name = 'sample', args = [] } = options;
  const spec = etcdSampleSpec({ name, directory, nodes, args, artifacts });
  await writeFile(join(directory, 'cluster.yaml'), clusterDocument(spec));
  const sample = await openEtcdSampleCluster(directory);
  try {
    await startMembers(sample.cluster, options.standalone === true ? ids.slice(0, 1) : ids, version);
    return sample;
  } catch (error) {
    await sample.destroy();
    throw error;
  }
}

async function startMembers(
  cluster: ClusterSpec,
  members: readonly NodeId[],
  version: EtcdVersion,
): Promise<void> {
  const artifact = cluster.artifacts[version];
  if (!artifact) throw new Error(`the sample cluster has no artifact of ${version}`);
  for (const node of cluster.nodes) await mkdir(layoutOf(node).directory, { mode: 0o755 });
  const host = createLocalHost();
  const launchOf = firstLaunch(cluster, members);
  await Promise.all(
    members.map(async (id) => {
      const [node, launch] = [nodeSpec(cluster, id), launchOf(id)];
      await mkdir(layoutOf(node).dataDir, { mode: 0o700 });
      await host(node).software.install(version, artifact, launch, etcdSampleContext);
      await host(node).lifecycle.start(launch, etcdSampleContext);
    }),
  );
  await until(`${members.join(', ')} are one healthy cluster on ${version}`, () =>
    isClusterReady(
      members.map((id) => nodeSpec(cluster, id).address),
      version,
    ),
  );
}

/** Throws if a member is unreachable, in which case `until` retries and reports the last error. */
async function isClusterReady(addresses: readonly string[], version: EtcdVersion): Promise<boolean> {
  const level = `${version.split('.').slice(0, 2).join('.')}.0`;
  // Since 3.6, the storage version follows the cluster version within seconds. 3.5 does not report it.
  const storage = level === '3.5.0' ? undefined : level;
  const statuses = await Promise.all(
    addresses.map(async (address) => {
      const status = await statusOf(address);
      const list = await membersAt(address);
      const complete = list.length === addresses.length && list.every(({ name }) => name !== '');
      const versionsMatch = status.clusterVersion === level && status.storageVersion === storage;
      return (await isHealthy(address)) && complete && versionsMatch ? status : undefined;
    }),
  );
  return statuses.every((status) => status) && statuses.filter((status) => status?.isLeader).length === 1;
}

async function emptyDirectory(given: string | undefined): Promise<string> {
  if (given === undefined) return newReachableDirectory('rollgate-sample-');
  await mkdir(given, { recursive: true, mode: 0o755 });
  if ((await readdir(given)).length > 0) throw new Error(`${given} is not empty; choose another directory`);
  return given;
}

interface EtcdSampleNode {
  readonly id: NodeId;
  readonly clientPort: number;
  readonly peerPort: number;
}

function etcdSampleSpec(sample: {
  name: string;
  directory: string;
  nodes: readonly EtcdSampleNode[];
  args: readonly string[];
  artifacts: Readonly<Record<string, CachedArtifact>>;
}): ClusterSpec {
  return ClusterSpec.parse({
    name: sample.name,
    system: 'etcd',
    settings: {
      peers: Object.fromEntries(sample.nodes.map(({ id, peerPort }) => [id, `127.0.0.1:${peerPort}`])),
      ...(sample.args.length > 0 && { args: sample.args }),
    },
    nodes: sample.nodes.map(({ id, clientPort }) => ({
      id,
      address: `127.0.0.1:${clientPort}`,
      host: { kind: 'local', directory: join(sample.directory, id) },
    })),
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
function clusterDocument({ name, ...spec }: ClusterSpec): string {
  return stringify({ apiVersion, kind: 'Cluster', metadata: { name }, spec });
}

/**
 * Returns the launch commands for static bootstrapping: https://etcd.io/docs/v3.6/op-guide/clustering/#static
 * @param members the initial members, which may be a subset of the cluster file's nodes
 */
function firstLaunch(cluster: ClusterSpec, members: readonly NodeId[]): (id: NodeId) => LaunchSpec {
  // Later clusters reuse ports, so a unique token keeps their members apart.
  const token = `--initial-cluster-token=${cluster.name}-${randomUUID()}`;
  return (id) => {
    const launch = launchAmong(cluster, id, members);
    const isStateFlag = (arg: string) => arg.startsWith('--initial-cluster-state=');
    return {
      ...launch,
      args: [...launch.args.filter((arg) => !isStateFlag(arg)), '--initial-cluster-state=new', token],
    };
  };
}
