import { cp, mkdir, readFile, rm, symlink, writeFile } from 'node:fs/promises';
import { userInfo } from 'node:os';
import { join } from 'node:path';
import { ClusterSpec, type EffectContext, type NodeId, nodeSpec } from '../../core/index.js';
import { createAdapters } from '../../adapters/registry/adapters.js';
import { createSecretResolver } from '../../adapters/registry/secrets.js';
import { launch } from '../../adapters/systems/vault/launch.js';
import { newReachableDirectory } from '../artifact-cache.js';
import { inCheckout } from '../checkout.js';
import { freePort } from '../free-port.js';
import { until } from '../postgres/sample-cluster.js';
import { prepareVault } from './binaries.js';
import { callVault, initializeVault, unsealVault, type VaultCredentials } from './initialize.js';

export interface VaultOptions {
  readonly name?: string;
  readonly directory?: string;
  /** The number of nodes, which are named `vault-0`, `vault-1`, …. The first is the active node. */
  readonly nodes?: number;
  /** The available versions. The nodes start on the first. */
  readonly versions?: readonly string[];
  readonly host?: 'local' | 'installed';
  readonly kvVersion?: 1 | 2;
  /** The paths of the listener's certificate files. */
  readonly tls?: { readonly ca: string; readonly cert: string; readonly key: string };
  /** Additional server configuration, such as a `seal` stanza. */
  readonly config?: string;
  /** Additional settings of the listener. */
  readonly listener?: string;
  /** Keeps Vault's default Raft and autopilot intervals, with which each step takes seconds longer. */
  readonly defaultTiming?: true;
}

export interface VaultCluster extends VaultCredentials {
  readonly directory: string;
  readonly cluster: ClusterSpec;
  /** Sends a request with the root token. */
  call<T = Record<string, unknown>>(node: NodeId, path: string, body?: object): Promise<T>;
  /** Kills a node and starts it again, sealed. */
  crash(node: NodeId): Promise<void>;
  unseal(node: NodeId): Promise<void>;
  destroy(): Promise<void>;
}

const ctx: EffectContext = {
  signal: new AbortController().signal,
  heartbeat: () => undefined,
  runId: 'sample',
};

/** Starts a local cluster. As with the Helm chart, neither the Raft node IDs nor `api_addr` match the cluster file. */
export async function createVaultCluster(options: VaultOptions = {}): Promise<VaultCluster> {
  const { name = 'vault', nodes: count = 3, versions = ['1.21.4', '2.0.1'], tls } = options;
  const [version = ''] = versions;
  const isInstalled = options.host === 'installed';
  const directory = options.directory ?? (await newReachableDirectory('rollgate-vault-'));
  const artifacts: Record<string, { path: string; sha256: string }> = {};
  for (const v of versions) {
    const { directory: cached, sha256 } = await prepareVault(v);
    // An installed host reads the version from the directory name.
    const path = isInstalled ? join(directory, `release-${v}`) : cached;
    if (isInstalled) await cp(cached, path, { recursive: true });
    artifacts[v] = { path, sha256 };
  }
  const nodes = [];
  for (let i = 0; i < count; i++) {
    const [id, port] = [`vault-${i}`, await freePort()];
    const home = join(directory, id);
    await mkdir(join(home, 'data'), { recursive: true });
    await writeFile(join(home, 'vault.hcl'), serverConfig(home, port, await freePort(), options));
    if (isInstalled) await symlink(artifacts[version]?.path ?? '', join(home, 'release'));
    const host = isInstalled ? installedHost(home) : { kind: 'local', directory: home };
    nodes.push({ id, address: `localhost:${port}`, host });
  }
  const cluster = ClusterSpec.parse({ name, system: 'vault', settings: {}, artifacts, nodes });
  const adapters = createAdapters({ secrets: createSecretResolver({}) });
  const hostOf = (id: NodeId) => adapters.host(nodeSpec(cluster, id));
  const start = (id: NodeId) => hostOf(id).lifecycle.start(launch(cluster, id), ctx);
  const kill = (id: NodeId) =>
    until(`${id} has exited`, async () => {
      const status = await hostOf(id).lifecycle.status(launch(cluster, id), ctx);
      if (status.kind === 'running') process.kill(status.pid, 'SIGKILL');
      return status.kind === 'stopped';
    });
  const destroy = async (): Promise<void> => {
    await Promise.all(cluster.nodes.map(({ id }) => kill(id)));
    await rm(directory, { recursive: true, force: true, maxRetries: 5 });
  };
  const store = async (file: string, secret: string): Promise<string> => {
    await writeFile(join(directory, file), secret, { mode: 0o600 });
    return `file:${join(directory, file)}`;
  };
  try {
    for (const { id } of nodes) {
      if (!isInstalled)
        await hostOf(id).software.install(version, artifacts[version], launch(cluster, id), ctx);
      await start(id);
    }
    const ca = tls && (await readFile(tls.ca, 'utf8'));
    const credentials = await initializeVault(
      nodes.map(({ address }) => address),
      { ...options, ca },
    );
    const settings = {
      token: await store('token', credentials.token),
      unsealKeys: await Promise.all(credentials.unsealKeys.map((key, i) => store(`key-${i}`, key))),
      ...(tls && { tls: { ca: tls.ca } }),
    };
    return {
      ...credentials,
      directory,
      cluster: { ...cluster, settings },
      call: (id, path, body) =>
        callVault(nodeSpec(cluster, id).address, path, { ca, token: credentials.rootToken, body }),
      crash: (id) => kill(id).then(() => start(id)),
      unseal: (id) => unsealVault(nodeSpec(cluster, id).address, credentials.unsealKeys, { ca }),
      destroy,
    };
  } catch (error) {
    await destroy();
    throw error;
  }
}

function installedHost(home: string): object {
  const command = (verb: string): string[] => [inCheckout('lab/vault/node.sh'), home, verb];
  return {
    kind: 'installed',
    machine: { kind: 'local' },
    user: userInfo().username,
    service: { kind: 'command', start: command('start'), stop: command('stop'), status: command('status') },
    package: { kind: 'directory', link: join(home, 'release') },
    dataDir: join(home, 'data'),
  };
}

const fastTiming = `performance_multiplier = 1
  autopilot_reconcile_interval = "200ms"
  autopilot_update_interval = "200ms"`;

const serverConfig = (
  home: string,
  port: number,
  clusterPort: number,
  { tls, config = '', listener = '', defaultTiming }: VaultOptions,
): string => `
disable_mlock = true
api_addr = "${tls ? 'https' : 'http'}://127.0.0.1:${port}"
cluster_addr = "https://127.0.0.1:${clusterPort}"
storage "raft" {
  path = "${join(home, 'data')}"
  ${defaultTiming ? '' : fastTiming}
}
listener "tcp" {
  address = "127.0.0.1:${port}"
  cluster_address = "127.0.0.1:${clusterPort}"
  ${tls ? `tls_cert_file = "${tls.cert}"\n  tls_key_file = "${tls.key}"` : 'tls_disable = true'}
  ${listener}
}
${config}
`;
