import { execFile } from 'node:child_process';
import { cp, mkdir, rm, symlink, writeFile } from 'node:fs/promises';
import { userInfo } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { ClusterSpec, type NodeId } from '../../core/index.js';
import { inCheckout } from '../checkout.js';
import { freePort } from '../free-port.js';
import { prepareGoModule } from '../go-module.js';
import { newReachableDirectory } from '../kept-artifact.js';
import { until } from '../postgres/sample-cluster.js';
import { findPython } from '../python.js';

/** Version → the folder below `lab/programs/` whose go.mod pins it. */
const folders = { '2.11.17': 'nats-2.11', '2.12.15': 'nats-2.12' } as const;
export type NatsVersion = keyof typeof folders;

const run = promisify(execFile);
const nodeScript = inCheckout('lab/nats/node.sh');
const example = inCheckout('docs/examples/nats');
const bucket = 'config';

export interface NatsCluster {
  readonly directory: string;
  readonly cluster: ClusterSpec;
  /** The version that a node says itself. */
  version(node: NodeId): Promise<string>;
  /** Ask the API of JetStream, such as `STREAM.INFO.orders`. */
  ask(subject: string, request?: object): Promise<Record<string, unknown>>;
  /** End every process of the cluster and remove the directory. */
  destroy(): Promise<void>;
}

/**
 * Three nodes of NATS JetStream on this host with a bucket, for the adapter of `docs/examples/nats`. Returns when all
 * of them serve.
 *
 * @throws Error when there is no Python 3, in which the adapter is written, or no Go
 */
export async function createNatsCluster({
  name = 'messages',
  version = '2.11.17',
  directory: given,
  onProgress,
}: {
  readonly name?: string;
  readonly version?: NatsVersion;
  /** Must be absent; default: a new one below the temporary directory. */
  readonly directory?: string;
  readonly onProgress?: (line: string) => void;
} = {}): Promise<NatsCluster> {
  await findPython('NATS');
  const directory = given ?? (await newReachableDirectory('rollgate-nats-'));
  const releaseOf = (of: string): string => join(directory, `nats-server-${of}`);
  for (const [each, folder] of Object.entries(folders)) {
    const kept = await prepareGoModule(
      {
        name: folder,
        sources: inCheckout('lab/programs', folder),
        label: `nats-server ${each}`,
        programs: { 'nats-server': 'github.com/nats-io/nats-server/v2' },
        takes: 'about a minute on two cores plus download time',
      },
      onProgress,
    );
    await cp(kept.directory, releaseOf(each), { recursive: true });
  }
  const places = await Promise.all(
    ['n1', 'n2', 'n3'].map(async (id) => ({
      id,
      own: join(directory, id),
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
      parameters: { bucket, monitor: Object.fromEntries(places.map((p) => [p.id, p.monitor])) },
    },
    nodes: places.map(({ id, client, own }) => ({
      id,
      address: client,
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
    artifacts: Object.fromEntries(Object.keys(folders).map((each) => [each, { path: releaseOf(each) }])),
  });
  const routes = places.map(({ route }) => `"nats://${route}"`).join(', ');
  for (const { id, own, client, monitor, route } of places) {
    await mkdir(join(own, 'data'), { recursive: true });
    await symlink(releaseOf(version), join(own, 'release'));
    const lines = [
      `server_name: ${id}`,
      'server_tags: [$NODE_TAG]',
      `listen: ${client}`,
      `http: ${monitor}`,
      `jetstream { store_dir: "${join(own, 'data')}", max_file_store: 1GB }`,
      `cluster { name: ${name}, listen: ${route}, routes: [${routes}] }`,
    ];
    await writeFile(join(own, 'nats.conf'), `${lines.join('\n')}\n`);
  }

  const node = async (own: string, verb: 'start' | 'status'): Promise<string> =>
    (await run(nodeScript, [own, verb])).stdout.trim();
  const sample: NatsCluster = {
    directory,
    cluster,
    async version(id) {
      const at = places.find((p) => p.id === id)?.monitor ?? '';
      const about = (await (await fetch(`http://${at}/varz`)).json()) as { version: string };
      return about.version;
    },
    ask: (subject, request) => ask(places[0]?.client ?? '', subject, request),
    async destroy() {
      for (const { own } of places) {
        const pid = await node(own, 'status');
        if (pid !== '') process.kill(Number(pid), 'SIGKILL');
      }
      await rm(directory, { recursive: true, force: true, maxRetries: 5 });
    },
  };
  try {
    await Promise.all(places.map(({ own }) => node(own, 'start')));
    await until('the bucket is there', () => createBucket(places[0]?.client ?? ''));
    await until('all nodes serve', async () => {
      const healthy = await Promise.all(
        places.map(async (p) => (await fetch(`http://${p.monitor}/healthz`)).ok),
      );
      return healthy.every(Boolean);
    });
    return sample;
  } catch (error) {
    await sample.destroy();
    throw error;
  }
}

/** What `nats kv add config --replicas=3` asks for. */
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
  return 'config' in (await ask(address, `STREAM.CREATE.KV_${bucket}`, config));
}

/** By the adapter's own client. */
async function ask(address: string, subject: string, request?: object): Promise<Record<string, unknown>> {
  const script =
    'import adapter, json, sys; print(json.dumps(adapter.Nats(sys.argv[1]).request(sys.argv[2], sys.argv[3])))';
  const { stdout } = await run(
    'python3',
    ['-c', script, address, `$JS.API.${subject}`, request ? JSON.stringify(request) : ''],
    { env: { ...process.env, PYTHONPATH: example, PYTHONDONTWRITEBYTECODE: '1' } },
  );
  return JSON.parse(stdout) as Record<string, unknown>;
}
