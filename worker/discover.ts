import type { ArtifactSpec, EffectContext, SecretResolver } from '../core/index.js';
import type { FindOwnAddress, FoundCluster } from '../core/ports/discovery.js';
import { type FoundHost, lookAtMachine } from '../platforms/installed/discover.js';
import { ownAddressOn } from '../platforms/installed/floating.js';
import { hostForMajor } from '../platforms/installed/next-major.js';
import { type FoundRouter, routersBeside } from '../platforms/routing/discover.js';
import { discoverMajor, discoverSystem, type NewMachine, passwordIn } from '../systems/discover.js';
import { createSecretResolver } from './secrets.js';

export interface DiscoverOptions {
  /** For PostgreSQL also a connection string as libpq takes it. */
  readonly url: URL | string;
  /** Of the cluster file; default: what the cluster calls itself. */
  readonly name?: string;
  /** Who logs in on the machines; default: whom ssh takes. */
  readonly login?: string;
  readonly sshConfig?: string;
  /** The version that the cluster is to go to, so that its artifacts are named as well. */
  readonly to?: string;
  readonly tls: { readonly ca?: string; readonly cert?: string; readonly key?: string };
  readonly signal: AbortSignal;
}

/** The `spec` of a Cluster, and what somebody has to decide about each node, in the same order. */
export interface Discovered {
  readonly name: string;
  readonly spec: {
    readonly system: string;
    readonly settings: Readonly<Record<string, unknown>>;
    readonly nodes: readonly { readonly id: string; readonly address: string; readonly host: unknown }[];
    readonly artifacts: Readonly<Record<string, ArtifactSpec>>;
  };
  readonly decide: readonly (readonly string[])[];
  /** What may stand between clients and nodes; somebody has to decide whether it belongs into `routing`. */
  readonly between: {
    readonly clients: readonly string[];
    readonly routers: readonly FoundRouter[];
    /** The file of a router may not be read, and what is said of it is a guess. */
    readonly isGuess?: true;
  };
}

const loopback = ['localhost', '127.0.0.1', '[::1]'];

/** A running cluster by the word of its nodes and a look at their machines. Changes nothing, and needs no Temporal. */
export async function discoverCluster(options: DiscoverOptions): Promise<Discovered> {
  const { url, tls } = options;
  const findOwnAddress = ownAddressFinder(options);
  return onItsMachines(await discoverSystem({ url, tls, secrets: secretsOf(url), findOwnAddress }), options);
}

/** Both clusters of a major version upgrade, the `spec` of its StorageMigration, and what somebody has to decide about it. */
export interface DiscoveredUpgrade {
  readonly name: string;
  readonly source: Discovered;
  readonly destination: Discovered;
  readonly spec: Readonly<Record<string, unknown>>;
  readonly decide: readonly string[];
}

/** A running PostgreSQL, and what it is to become on other machines. Changes nothing, and needs no Temporal. */
export async function discoverUpgrade(
  options: Omit<DiscoverOptions, 'to'> & { readonly major: number; readonly machines: readonly NewMachine[] },
): Promise<DiscoveredUpgrade> {
  const { url, tls, major } = options;
  const secrets = secretsOf(url);
  const findOwnAddress = ownAddressFinder(options);
  const found = await discoverMajor(
    await discoverSystem({ url, tls, secrets, findOwnAddress }),
    options,
    secrets,
  );
  const source = await onItsMachines(found.source, options);
  // A name has at most 63 characters.
  const named = (end: string): string => `${source.name.slice(0, 63 - end.length)}${end}`;
  const [name, second] = [named(`-to-${major}`), named(`-${major}`)];
  const sides = { source: source.name, destination: second };
  if (found.from === 'rows') {
    const destination = await onItsMachines(
      { ...found.destination, name: second },
      { ...options, name: second },
    );
    return {
      name,
      source,
      destination: withTwinsNamed(destination, source),
      spec: sides,
      decide: found.decide,
    };
  }
  const like = Math.max(
    0,
    found.source.nodes.findIndex((node) => node.version !== undefined),
  );
  const model = source.spec.nodes[like];
  const from = parseInt(found.source.nodes[like]?.version ?? '', 10);
  const { system, settings, nodes } = found.destination;
  const hostAt = (address: string) => hostForMajor(model?.host ?? {}, reachOf(address, options), from, major);
  return {
    ...{ name, source },
    destination: {
      name: second,
      spec: {
        system,
        settings,
        nodes: nodes.map(({ id, address }) => ({ id, address, host: hostAt(address) })),
        artifacts: {},
      },
      decide: nodes.map((node) => node.decide),
      between: { clients: [], routers: [] },
    },
    // A replica of terabytes does not catch up within the usual minutes.
    spec: { ...sides, copy: { from: 'standby' }, timeouts: { gate: '2h' } },
    decide: [
      `no server of ${major} answers on the new machines, so rollgate makes ${second} there. Their service, package and dataDir are written like those of ${model?.id ?? source.name}, with ${major} for ${from}: correct what is otherwise. Each needs both versions installed, its service stopped, and no data`,
      ...found.decide,
    ],
  };
}

/** Two clusters that were set up in the same way may well call their nodes the same. */
function withTwinsNamed(destination: Discovered, source: Discovered): Discovered {
  const decide = destination.spec.nodes.map(({ id }, i) => [
    ...(destination.decide[i] ?? []),
    ...(source.spec.nodes.some((node) => node.id === id)
      ? [`${source.name} has a node ${id} too: give this one another name, on its server and here`]
      : []),
  ]);
  return { ...destination, decide };
}

function reachOf(
  address: string,
  { login, sshConfig: config }: DiscoverOptions,
): Parameters<typeof lookAtMachine>[0] {
  const host = address.slice(0, address.lastIndexOf(':'));
  if (loopback.includes(host)) return { kind: 'local' };
  const destination = login === undefined ? host : `${login}@${host}`;
  return { kind: 'ssh', destination, ...(config !== undefined && { config }) };
}

const contextOf = ({ signal }: DiscoverOptions): EffectContext => ({
  signal,
  heartbeat: () => undefined,
  runId: 'discover',
});

const ownAddressFinder =
  (options: DiscoverOptions): FindOwnAddress =>
  (address, via) =>
    ownAddressOn(reachOf(via, options), address, contextOf(options));

function secretsOf(url: URL | string): SecretResolver {
  const password = passwordIn(url);
  return createSecretResolver({
    ...process.env,
    ...(password !== '' && { PGPASSWORD: password, ETCD_PASSWORD: password }),
  });
}

async function onItsMachines(found: FoundCluster, options: DiscoverOptions): Promise<Discovered> {
  const { signal } = options;
  const ctx = contextOf(options);
  const artifacts: Record<string, ArtifactSpec> = {};
  const nodes = [];
  const decide: string[][] = [];
  const beside: Awaited<ReturnType<typeof routersBeside>>[number][] = [];
  for (const node of found.nodes) {
    const at = reachOf(node.address, options);
    const look = async (): Promise<FoundHost> => {
      const seen = await lookAtMachine(at, { ...node, to: options.to }, ctx);
      beside.push(...(await routersBeside(at, node.id, ctx)));
      return seen;
    };
    const seen = await look().catch((error: unknown): FoundHost => {
      signal.throwIfAborted();
      const said = error instanceof Error ? error.message : String(error);
      return {
        host: { kind: 'installed', machine: at, dataDir: node.process.dataDir },
        artifacts: {},
        decide: [`its machine was not looked at: ${said}`],
      };
    });
    nodes.push({ id: node.id, address: node.address, host: seen.host });
    decide.push([...node.decide, ...seen.decide]);
    for (const [version, artifact] of Object.entries(seen.artifacts)) {
      const former = artifacts[version];
      if (former !== undefined && JSON.stringify(former) !== JSON.stringify(artifact)) {
        decide.at(-1)?.push(`its artifact of ${version} is another one than that of the nodes before it`);
      }
      artifacts[version] ??= artifact;
    }
  }
  const hosts = [
    ...loopback,
    ...found.nodes.map(({ address }) => address.slice(0, address.lastIndexOf(':'))),
  ];
  const clients = new Set(found.nodes.flatMap((node) => node.clients ?? []));
  return {
    name: options.name ?? found.name,
    spec: { system: found.system, settings: found.settings, nodes, artifacts },
    decide,
    between: {
      clients: [...clients].filter((client) => !hosts.includes(client)),
      routers: beside.map(({ router }) => router),
      ...(beside.some(({ isRead }) => !isRead) && { isGuess: true as const }),
    },
  };
}
