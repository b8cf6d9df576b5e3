import { execFile } from 'node:child_process';
import { cp, mkdir, rm, symlink, writeFile } from 'node:fs/promises';
import { userInfo } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { ClusterSpec, type NodeId } from '../../core/index.js';
import { inCheckout } from '../checkout.js';
import { freePort } from '../free-port.js';
import { newReachableDirectory } from '../kept-artifact.js';
import { until } from '../postgres/sample-cluster.js';
import { findPython } from '../python.js';
import { prepareValkey, type ValkeyVersion, valkeyVersions } from './binaries.js';

const run = promisify(execFile);
const nodeScript = inCheckout('lab/valkey/node.sh');
const slots = 16_384;

export interface ValkeyOptions {
  readonly name?: string;
  /** `replication`: no cluster mode; one primary, whose replicas were told so at run time and forget it when they stop. */
  readonly mode?: 'cluster' | 'replication';
  /** Of a cluster: groups `a`, `b`, … with the nodes `a1`, `a2`, …; those of `replication` are `n1`, `n2`, …. The first one leads. */
  readonly shards?: number;
  readonly nodesEach?: number;
  readonly version?: ValkeyVersion;
  /** Default: the example for Valkey Cluster. */
  readonly adapter?: readonly string[];
  /** More lines for the configuration of each node. */
  readonly config?: readonly string[];
  /** Must be absent; default: a new one below the temporary directory. */
  readonly directory?: string;
  readonly onProgress?: (line: string) => void;
}

export interface ValkeyCluster {
  readonly directory: string;
  readonly cluster: ClusterSpec;
  /** What `valkey-cli` prints for a command to one node. @throws Error when the node answers with an error */
  call(node: NodeId, ...command: string[]): Promise<string>;
  /** A field of the node's INFO. */
  info(node: NodeId, field: string): Promise<string | undefined>;
  /** The version that a node says itself. */
  version(node: NodeId): Promise<string>;
  /** What its service does. `status` is the process ID, or nothing. */
  node(node: NodeId, verb: 'start' | 'stop' | 'status'): Promise<string>;
  /** To the process of a node, if it runs. */
  signal(node: NodeId, signal: NodeJS.Signals): Promise<void>;
  /** End every process of the cluster and remove the directory. */
  destroy(): Promise<void>;
}

/** An adapter of `docs/examples/valkey` as a command. It needs no site packages, and leaves no bytecode in the checkout. */
export const valkeyExample = async (file: string): Promise<string[]> => [
  await findPython('Valkey'),
  '-SB',
  inCheckout('docs/examples/valkey', file),
];

/**
 * Real servers of Valkey on this host, each with an append-only file. Returns when all replicas are in sync.
 *
 * @throws Error when there is no Python 3, or Valkey cannot be had from conda-forge
 */
export async function createValkeyCluster(options: ValkeyOptions = {}): Promise<ValkeyCluster> {
  const { name = 'sessions', mode = 'cluster', shards = 3, nodesEach = 3, version = '9.0.3' } = options;
  const adapter = options.adapter ?? (await valkeyExample('adapter.py'));
  const directory = options.directory ?? (await newReachableDirectory('rollgate-valkey-'));
  // The name of a release's directory says its version.
  const releaseOf = (of: string): string => join(directory, `valkey-${of}`);
  for (const each of valkeyVersions)
    await cp((await prepareValkey(each, options.onProgress)).directory, releaseOf(each), { recursive: true });
  const artifacts = Object.fromEntries(valkeyVersions.map((each) => [each, { path: releaseOf(each) }]));
  const release = releaseOf(version);
  const groups = mode === 'cluster' ? 'abcdefghijklm'.split('').slice(0, shards) : ['n'];
  const places: Place[] = [];
  for (const group of groups) {
    for (let i = 1; i <= nodesEach; i++) {
      const id = `${group}${i}`;
      places.push({ id, group, own: join(directory, id), port: await freePort(), bus: await freePort() });
    }
  }
  const cluster = ClusterSpec.parse({
    name,
    system: 'program',
    artifacts,
    settings: { adapter, process: 'valkey-server', answerWithin: '5s' },
    nodes: places.map(({ id, group, port, own }) => ({
      id,
      address: `127.0.0.1:${port}`,
      ...(mode === 'cluster' && { group }),
      host: {
        kind: 'installed',
        machine: { kind: 'local' },
        user: userInfo().username,
        service: {
          kind: 'command',
          start: [nodeScript, own, 'start'],
          stop: [nodeScript, own, 'stop'],
          status: [nodeScript, own, 'status'],
        },
        package: { kind: 'directory', link: join(own, 'release') },
        dataDir: join(own, 'data'),
      },
    })),
  });
  for (const { own, port, bus } of places) {
    await mkdir(join(own, 'data'), { recursive: true });
    await symlink(release, join(own, 'release'));
    const lines = [
      'bind 127.0.0.1',
      `port ${port}`,
      `dir "${join(own, 'data')}"`,
      'appendonly yes',
      'repl-diskless-sync-delay 0',
      ...(mode === 'cluster'
        ? ['cluster-enabled yes', `cluster-port ${bus}`, 'cluster-allow-replica-migration no']
        : []),
      ...(options.config ?? []),
    ];
    await writeFile(join(own, 'valkey.conf'), `${lines.join('\n')}\n`);
  }

  const sample = handleOf(directory, cluster, places, join(release, 'bin', 'valkey-cli'));
  try {
    await Promise.all(places.map(({ id }) => sample.node(id, 'start')));
    for (const { id } of places)
      await until(`${id} answers`, async () => (await sample.call(id, 'PING')) === 'PONG');
    await (mode === 'cluster' ? formCluster : attachReplicas)(sample, places);
    for (const { id } of places.filter((p) => p !== firstOf(p, places)))
      await until(`${id} is in sync`, async () => (await sample.info(id, 'master_link_status')) === 'up');
    return sample;
  } catch (error) {
    await sample.destroy();
    throw error;
  }
}

interface Place {
  readonly id: NodeId;
  readonly group: string;
  /** Its directory. */
  readonly own: string;
  readonly port: number;
  /** The port on which the nodes of a cluster talk to each other. */
  readonly bus: number;
}

const firstOf = (place: Place, places: readonly Place[]): Place =>
  places.find((p) => p.group === place.group) ?? place;

function handleOf(
  directory: string,
  cluster: ClusterSpec,
  places: readonly Place[],
  cli: string,
): ValkeyCluster {
  const placeOf = (id: NodeId): Place => {
    const found = places.find((p) => p.id === id);
    if (!found) throw new RangeError(`${cluster.name} has no node ${id}`);
    return found;
  };
  const sample: ValkeyCluster = {
    directory,
    cluster,
    async call(id, ...command) {
      const args = ['-e', '-h', '127.0.0.1', '-p', String(placeOf(id).port), ...command];
      return (await run(cli, args, { timeout: 30_000, maxBuffer: 2 ** 26 })).stdout.trim();
    },
    info: async (id, field) => new RegExp(`^${field}:(.*)$`, 'm').exec(await sample.call(id, 'INFO'))?.[1],
    version: async (id) => (await sample.info(id, 'valkey_version')) ?? '',
    node: async (id, verb) => (await run(nodeScript, [placeOf(id).own, verb])).stdout.trim(),
    async signal(id, signal) {
      const pid = await sample.node(id, 'status');
      if (pid !== '') process.kill(Number(pid), signal);
    },
    async destroy() {
      for (const { id } of places) await sample.signal(id, 'SIGKILL');
      await rm(directory, { recursive: true, force: true, maxRetries: 5 });
    },
  };
  return sample;
}

async function attachReplicas(
  sample: ValkeyCluster,
  [primary, ...replicas]: readonly Place[],
): Promise<void> {
  for (const { id } of replicas) await sample.call(id, 'REPLICAOF', '127.0.0.1', String(primary?.port));
}

async function formCluster(sample: ValkeyCluster, places: readonly Place[]): Promise<void> {
  const primaries = places.filter((p) => p === firstOf(p, places));
  const border = (i: number): number => Math.round((i * slots) / primaries.length);
  for (const [i, { id }] of primaries.entries()) {
    await sample.call(id, 'CLUSTER', 'ADDSLOTSRANGE', String(border(i)), String(border(i + 1) - 1));
    await sample.call(id, 'CLUSTER', 'SET-CONFIG-EPOCH', String(i + 1));
  }
  // Each meets each: gossip would take seconds.
  for (const [i, { id }] of places.entries()) {
    for (const { port, bus } of places.slice(0, i))
      await sample.call(id, 'CLUSTER', 'MEET', '127.0.0.1', String(port), String(bus));
  }
  for (const place of places.filter((p) => !primaries.includes(p))) {
    const primary = await sample.call(firstOf(place, places).id, 'CLUSTER', 'MYID');
    await until(
      `${place.id} follows its primary`,
      async () => (await sample.call(place.id, 'CLUSTER', 'REPLICATE', primary)) === 'OK',
    );
  }
  for (const { id } of places) {
    await until(`${id} knows the whole cluster`, async () => {
      const lines = (await sample.call(id, 'CLUSTER', 'NODES')).split('\n');
      return (
        lines.length === places.length &&
        lines.filter((line) => line.includes('slave')).length === places.length - primaries.length &&
        (await sample.call(id, 'CLUSTER', 'INFO')).includes('cluster_state:ok')
      );
    });
  }
}
