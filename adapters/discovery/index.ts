import type { ArtifactSpec, EffectContext } from '../../core/index.js';
import type { FindFixedAddress, DiscoveredCluster } from '../../core/ports/discovery.js';
import { findPermanentAddress } from '../hosts/installed/floating.js';
import type { FoundHost } from '../hosts/installed/discover.js';
import { hostForMajor } from '../hosts/installed/next-major.js';
import type { DetectedRouter } from '../routers/discover.js';
import type { HostConnection } from '../shell/settings.js';
import { inspectHost, mergeArtifacts } from './inspect-host.js';
import { discoverMajor, type TargetHostAddress } from '../systems/postgres/discover/major.js';
import { createSecretResolver } from '../registry/secrets.js';
import { discoverStatefulSet } from './statefulset.js';
import type { Discovered, DiscoverOptions } from './types.js';
import { createScripts } from '../shell/scripts.js';
import { hostPart } from '../util/address.js';
import { discoveryFor, loginInAddress } from './systems.js';
import { builtInSystems } from '../registry/systems.js';
import type { SystemName } from '../registry/settings.js';

export type { Discovered };

const loopback = ['localhost', '127.0.0.1', '[::1]'];

/**
 * Inspects a running cluster and its hosts, and returns the cluster's configuration. This function is read-only and does not
 * require Temporal.
 *
 * @example
 * ```ts
 * const { name, spec } = await discoverCluster({
 *   url: 'postgres://postgres@db-1',
 *   tls: {},
 *   signal: AbortSignal.timeout(60_000),
 * });
 * ```
 */
export async function discoverCluster(options: DiscoverOptions): Promise<Discovered> {
  if (String(options.url).startsWith('k8s:')) return discoverStatefulSet(new URL(options.url), options);
  return inspectHosts((await findCluster(options)).cluster, options);
}

/** The configuration of a PostgreSQL major upgrade, as returned by {@link discoverUpgrade}. */
export interface DiscoveredUpgrade {
  /** The name of the `MajorUpgrade` document. */
  readonly name: string;
  /** The source cluster. */
  readonly source: Discovered;
  /** The target cluster. */
  readonly destination: Discovered;
  /** The `spec` of the `MajorUpgrade` document. */
  readonly spec: Readonly<Record<string, unknown>>;
  /** The items that an operator must review before starting the upgrade. */
  readonly decide: readonly string[];
}

/**
 * Inspects a running PostgreSQL cluster and returns the configuration for a major upgrade to version `options.major` on the
 * target hosts in `options.machines`. This function is read-only and does not require Temporal.
 */
export async function discoverUpgrade(
  options: Omit<DiscoverOptions, 'to'> & {
    readonly major: number;
    readonly machines: readonly TargetHostAddress[];
  },
): Promise<DiscoveredUpgrade> {
  const { major } = options;
  const { cluster, secrets } = await findCluster(options);
  const upgrade = await discoverMajor(cluster, options, secrets);
  const source = withRedirectableRouters(await inspectHosts(upgrade.source, options));
  // Document names are limited to 63 characters.
  const withSuffix = (suffix: string): string => `${source.name.slice(0, 63 - suffix.length)}${suffix}`;
  const [name, targetName] = [withSuffix(`-to-${major}`), withSuffix(`-${major}`)];
  const clusters = { source: source.name, destination: targetName };
  // The target hosts usually have the same files as the source hosts, and need the same permissions for them.
  const { backup } = source.spec.settings;
  const inherited = backup === undefined ? {} : { backup };
  // `rows` means that the target cluster already runs and will receive a logical copy, so it can be
  // inspected.
  if (upgrade.from === 'rows') {
    const target = await inspectHosts(
      { ...upgrade.destination, name: targetName },
      { ...options, name: targetName },
    );
    const destination = flagDuplicateIds(
      { ...target, spec: { ...target.spec, settings: { ...target.spec.settings, ...inherited } } },
      source,
    );
    return { name, source, destination, spec: clusters, decide: upgrade.decide };
  }
  // Otherwise, a run will create the target from a physical replica, so derive its settings from a source
  // node.
  const firstWithVersion = upgrade.source.nodes.findIndex((node) => node.version !== undefined);
  const templateIndex = Math.max(0, firstWithVersion);
  const template = source.spec.nodes[templateIndex];
  const sourceMajor = parseInt(upgrade.source.nodes[templateIndex]?.version ?? '', 10);
  const { system, settings, nodes } = upgrade.destination;
  const host: FoundHost['host'] = template?.host ?? {};
  // A location outside the data directory remains from an in-place upgrade, and does not exist on a new host.
  const record = host.record?.startsWith(`${host.dataDir}/`) ? host.record : undefined;
  const targetHost = (address: string) =>
    hostForMajor(
      { ...host, record, recordName: undefined },
      connectionTo(address, options),
      sourceMajor,
      major,
    );
  return {
    name,
    source,
    destination: {
      name: targetName,
      spec: {
        system,
        settings: { ...settings, ...inherited },
        nodes: nodes.map(({ id, address }) => ({ id, address, host: targetHost(address) })),
        artifacts: {},
      },
      decide: nodes.map((node) => node.decide),
      between: { clients: [], routers: [] },
    },
    // A replica with terabytes of data cannot catch up within the default gate timeout.
    spec: { ...clusters, copy: { from: 'standby' }, timeouts: { gate: '2h' } },
    decide: [
      `No PostgreSQL ${major} server responded on the target hosts, so rollgate will create cluster ${targetName} there. The service, package and dataDir settings were copied from ${template?.id ?? source.name}, with ${sourceMajor} replaced by ${major}. Correct them if necessary. On each target host, both PostgreSQL versions must be installed, the service must be stopped, and there must be no existing data.`,
      ...upgrade.decide,
    ],
  };
}

/** The PgBouncer of a single node serves the whole cluster, and `beside` would prevent its redirection to the target. */
function withRedirectableRouters(source: Discovered): Discovered {
  if (source.spec.nodes.length > 1) return source;
  const routers = source.between.routers.map((router) => ({ ...router, beside: undefined }));
  return { ...source, between: { ...source.between, routers } };
}

function flagDuplicateIds(destination: Discovered, source: Discovered): Discovered {
  const decide = destination.spec.nodes.map(({ id }, i) => [
    ...(destination.decide[i] ?? []),
    ...(source.spec.nodes.some((node) => node.id === id)
      ? [
          `Cluster ${source.name} also has a node named ${id}. Rename the target node, both in its server configuration and in this file.`,
        ]
      : []),
  ]);
  return { ...destination, decide };
}

export function externalClients({ nodes }: DiscoveredCluster): string[] {
  const hosts = [...loopback, ...nodes.map(({ address }) => hostPart(address))];
  return [...new Set(nodes.flatMap((node) => node.clients ?? []))].filter(
    (client) => !hosts.includes(client),
  );
}

const connectionTo = (address: string, options: DiscoverOptions): HostConnection =>
  connectionToHost(hostPart(address), options);

export function connectionToHost(
  host: string,
  { login, sshConfig: config }: Pick<DiscoverOptions, 'login' | 'sshConfig'>,
): HostConnection {
  if (loopback.includes(host)) return { kind: 'local' };
  const destination = login === undefined ? host : `${login}@${host}`;
  return { kind: 'ssh', destination, ...(config !== undefined && { config }) };
}

const contextOf = ({ signal }: DiscoverOptions): EffectContext => ({
  signal,
  heartbeat: () => undefined,
  runId: 'discover',
});

async function findCluster(options: DiscoverOptions) {
  const { url, tls } = options;
  const system = await discoveryFor(options);
  const { password } = loginInAddress(system, url);
  const secrets = createSecretResolver({
    ...process.env,
    ...(password && { [system.passwordVariable]: password }),
  });
  const findOwnAddress: FindFixedAddress = (address, via) =>
    findPermanentAddress(connectionTo(via, options), address, contextOf(options));
  return { cluster: await system.discover({ url, tls, secrets, findOwnAddress }), secrets };
}

/** A failed inspection becomes a review item. */
async function inspectHosts(cluster: DiscoveredCluster, options: DiscoverOptions): Promise<Discovered> {
  const ctx = contextOf(options);
  const artifacts: Record<string, ArtifactSpec> = {};
  const nodes = [];
  const decide: string[][] = [];
  const proxies: DetectedRouter[] = [];
  for (const node of cluster.nodes) {
    const connection = connectionTo(node.address, options);
    const { routers, ...inspection } = await inspectHost(connection, { ...node, to: options.to }, ctx);
    proxies.push(...routers);
    nodes.push({
      id: node.id,
      ...(node.group !== undefined && { group: node.group }),
      address: node.address,
      host: inspection.host,
    });
    decide.push([...node.decide, ...inspection.decide, ...mergeArtifacts(artifacts, inspection.artifacts)]);
  }
  const scriptsOn = createScripts();
  const { byAddress } = builtInSystems[cluster.system as SystemName].discovery;
  const detected = await byAddress?.detectSettings?.(
    {
      ctx,
      connect(host) {
        const machine = connectionToHost(host, options);
        return Promise.resolve({ machine, scripts: scriptsOn(machine) });
      },
      tell: (text) => decide[0]?.push(text),
    },
    cluster,
    nodes.map(({ host }) => host.user),
  );
  return {
    name: options.name ?? cluster.name,
    spec: { system: cluster.system, settings: { ...cluster.settings, ...detected }, nodes, artifacts },
    decide,
    between: {
      clients: externalClients(cluster),
      routers: proxies.map(({ router }) => router),
      ...(proxies.some(({ isRead }) => !isRead) && { isGuess: true as const }),
    },
  };
}
