import { execFile } from 'node:child_process';
import { cp, mkdir, rm, symlink, writeFile } from 'node:fs/promises';
import { userInfo } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { ClusterSpec, type NodeId } from '../../core/index.js';
import { inCheckout } from '../checkout.js';
import { freePort } from '../free-port.js';
import { prepareGoModule } from '../go-module.js';
import { newReachableDirectory } from '../artifact-cache.js';
import { until } from '../postgres/sample-cluster.js';
import { findPython } from '../python.js';

/** Maps each version to the directory in `lab/programs/` whose go.mod pins it. */
const folders = { '2.11.17': 'nats-2.11', '2.12.15': 'nats-2.12' } as const;
export type NatsVersion = keyof typeof folders;

const run = promisify(execFile);
const nodeScript = inCheckout('lab/nats/node.sh');
const example = inCheckout('docs/examples/nats');
const bucket = 'config';

export interface NatsCluster {
  readonly directory: string;
  readonly cluster: ClusterSpec;
  /** Returns the version that the running node reports. */
  version(node: NodeId): Promise<string>;
  /** Sends a JetStream API request, such as `STREAM.INFO.orders`. */
  ask(subject: string, request?: object): Promise<Record<string, unknown>>;
  /** Kills all processes of the cluster and removes its directory. */
  destroy(): Promise<void>;
}

/**
 * Starts a local three-node NATS JetStream cluster with a key-value bucket, for testing the adapter in
 * `docs/examples/nats`. Returns when all nodes are healthy.
 * @throws Error if Python 3 (for the adapter) or Go is unavailable
 */
export async function createNatsCluster({
  name = 'messages',
  version = '2.11.17',
  directory: given,
  onProgress,
}: {
  readonly name?: string;
  readonly version?: NatsVersion;
  /** The directory must not exist. Defaults to a new temporary directory. */
  readonly directory?: string;
  readonly onProgress?: (line: string) => void;
} = {}): Promise<NatsCluster> {
  await findPython('NATS');
  const directory = given ?? (await newReachableDirectory('rollgate-nats-'));
  const releaseOf = (release: string): string => join(directory, `nats-server-${release}`);
  for (const [release, folder] of Object.entries(folders)) {
    const cached = await prepareGoModule(
      {
        name: folder,
        sources: inCheckout('lab/programs', folder),
        label: `nats-server ${release}`,
        programs: { 'nats-server': 'github.com/nats-io/nats-server/v2' },
        takes: 'about a minute on two cores plus download time',
      },
      onProgress,
    );
    await cp(cached.directory, releaseOf(release), { recursive: true });
  }
  const layouts = await Promise.all(
    ['n1', 'n2', 'n3'].map(async (id) => ({
      id,
      nodeDir: join(directory, id),
      client: `127.0.0.1:${await freePort()}`,
      monitor: `127.0.0.1:${await freePort()}`,
      route: `127.0.0.1:${await freePort()}`,
    })),
  );
  const cluster = ClusterSpec.parse({
    name,
    system: 'program',
    settings: {
      adapter: ['python3', join(example, 'adapter.py')],
      process: 'nats-server',
      answerWithin: '5s',
      parameters: { bucket, monitor: Object.fromEntries(layouts.map((p) => [p.id, p.monitor])) },
    },
    nodes: layouts.map(({ id, client, nodeDir }) => ({
      id,
      address: client,
      host: {
        kind: 'installed',
        machine: { kind: 'local' },
        user: userInfo().username,
        service: {
          kind: 'command',
          start: [nodeScript, nodeDir, 'start'],
          stop: [nodeScript, nodeDir, 'stop'],
          status: [nodeScript, nodeDir, 'status'],
        },
        package: { kind: 'directory', link: join(nodeDir, 'release') },
        dataDir: join(nodeDir, 'data'),
      },
    })),
    artifacts: Object.fromEntries(
      Object.keys(folders).map((release) => [release, { path: releaseOf(release) }]),
    ),
  });
  const routes = layouts.map(({ route }) => `"nats://${route}"`).join(', ');
  for (const { id, nodeDir, client, monitor, route } of layouts) {
    await mkdir(join(nodeDir, 'data'), { recursive: true });
    await symlink(releaseOf(version), join(nodeDir, 'release'));
    const lines = [
      `server_name: ${id}`,
      'server_tags: [$NODE_TAG]',
      `listen: ${client}`,
      `http: ${monitor}`,
      `jetstream { store_dir: "${join(nodeDir, 'data')}", max_file_store: 1GB }`,
      `cluster { name: ${name}, listen: ${route}, routes: [${routes}] }`,
    ];
    await writeFile(join(nodeDir, 'nats.conf'), `${lines.join('\n')}\n`);
  }

  const node = async (nodeDir: string, verb: 'start' | 'status'): Promise<string> =>
    (await run(nodeScript, [nodeDir, verb])).stdout.trim();
  const sample: NatsCluster = {
    directory,
    cluster,
    async version(id) {
      const address = layouts.find((p) => p.id === id)?.monitor ?? '';
      const info = (await (await fetch(`http://${address}/varz`)).json()) as { version: string };
      return info.version;
    },
    ask: (subject, request) => callApi(layouts[0]?.client ?? '', subject, request),
    async destroy() {
      for (const { nodeDir } of layouts) {
        const pid = await node(nodeDir, 'status');
        if (pid !== '') process.kill(Number(pid), 'SIGKILL');
      }
      await rm(directory, { recursive: true, force: true, maxRetries: 5 });
    },
  };
  try {
    await Promise.all(layouts.map(({ nodeDir }) => node(nodeDir, 'start')));
    await until('the bucket exists', () => createBucket(layouts[0]?.client ?? ''));
    await until('all nodes are healthy', async () => {
      const healthy = await Promise.all(
        layouts.map(async (p) => (await fetch(`http://${p.monitor}/healthz`)).ok),
      );
      return healthy.every(Boolean);
    });
    return sample;
  } catch (error) {
    await sample.destroy();
    throw error;
  }
}

/** Sends the same request as `nats kv add config --replicas=3`. */
async function createBucket(address: string): Promise<boolean> {
  const config = {
    name: `KV_${bucket}`,
    subjects: [`$KV.${bucket}.>`],
    num_replicas: 3,
    storage: 'file',
    max_msgs_per_subject: 1,
    discard: 'new',
    allow_direct: true,
    allow_rollup_hdrs: true,
    deny_delete: true,
  };
  return 'config' in (await callApi(address, `STREAM.CREATE.KV_${bucket}`, config));
}

/** Sends a JetStream API request with the example adapter's NATS client. */
async function callApi(address: string, subject: string, request?: object): Promise<Record<string, unknown>> {
  const script =
    'import adapter, json, sys; print(json.dumps(adapter.Nats(sys.argv[1]).request(sys.argv[2], sys.argv[3])))';
  const { stdout } = await run(
    'python3',
    ['-c', script, address, `$JS.API.${subject}`, request ? JSON.stringify(request) : ''],
    { env: { ...process.env, PYTHONPATH: example, PYTHONDONTWRITEBYTECODE: '1' } },
  );
  return JSON.parse(stdout) as Record<string, unknown>;
}
