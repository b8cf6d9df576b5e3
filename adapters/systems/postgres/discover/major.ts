import { listed, messageOf, RollgateError, type SecretResolver } from '../../../../core/index.js';
import type { DiscoveredCluster } from '../../../../core/ports/discovery.js';
import { queryServerInfo, singleNode } from './server-info.js';
import { discoverFromSeed } from './cluster.js';
import { unusedName } from './names.js';
import { discoverPatroni, isPatroni } from '../patroni/discover.js';
import { senders } from '../server/objects.js';
import { queryValues } from '../server/query.js';
import { causeMessageOf, createSessions, type Sessions } from '../server/sessions.js';
import { PostgresSettings } from '../settings.js';
import { portPart, hostPart } from '../../../util/address.js';

/** A host that the operator listed in `--target-hosts`. */
export interface TargetHostAddress {
  readonly id?: string | undefined;
  /** The host name or IP address. An IPv6 address is in brackets. */
  readonly host: string;
  /** Defaults to the source's port. */
  readonly port?: number | undefined;
}

export interface DiscoveredMajorUpgrade {
  /** The source cluster, whose `settings.database` is the database to migrate. */
  readonly source: DiscoveredCluster;
  readonly destination: Omit<DiscoveredCluster, 'name'>;
  /**
   * `rows` if the target cluster is already running, or `standby` if rollgate must create it from a physical
   * standby.
   */
  readonly from: 'rows' | 'standby';
  /** Notes about the choices that the operator must review. */
  readonly decide: readonly string[];
}

/**
 * Discovers the target cluster if one of the hosts already runs the new major version, and otherwise derives
 * its configuration from the source. This is read-only.
 * @throws USAGE if the version or the hosts are invalid.
 * @throws SYSTEM_REFUSED if a server on a target host responds but its version cannot be read.
 */
export async function discoverMajor(
  cluster: DiscoveredCluster,
  { major, machines: hosts }: { readonly major: number; readonly machines: readonly TargetHostAddress[] },
  secrets: SecretResolver,
): Promise<DiscoveredMajorUpgrade> {
  const sessions = createSessions(secrets);
  const reachable = requireOlderVersion(cluster, major);
  const nodes = nameTargetNodes(cluster, hosts, portOf(reachable.address));
  const { databases, replicators } = await queryUsage(sessions, cluster.settings, reachable.address);
  const configured = cluster.settings['database'];
  const database = typeof configured === 'string' ? configured : (databases[0] ?? 'postgres');
  const others = databases.filter((name) => name !== database && name !== 'postgres');
  const decide: string[] = [];
  if (others.length > 0)
    decide.push(
      `all databases will be migrated: ${listed([database, ...others])}. To migrate only the one in settings.database, add other-databases to accept`,
    );
  const source = { ...cluster, settings: { ...cluster.settings, database } };

  // The source's database may not exist on the target yet, and the virtual IP belongs to the source.
  const shared = omit(cluster.settings, 'primaryAddress');
  const login = { ...shared, database: 'postgres' };
  const versions = await Promise.all(nodes.map(({ address }) => queryVersion(sessions, login, address)));
  const running = nodes.find((_, i) => parseInt(versions[i] ?? '', 10) === major);
  if (running) {
    const target = await discoverTarget(sessions, login, running.address, secrets);
    const omitted = nodes.filter(
      (n, i) => versions[i] === undefined || !mayBeMember(target, n.address, n === running),
    );
    for (const { address } of omitted)
      decide.push(
        `${address} was omitted because it was not found among the nodes of the cluster at ${running.address}`,
      );
    decide.push(
      `PostgreSQL ${major} is already running at ${running.address}, so this file uses a row copy, which changes the OIDs of enums and extension types. Applications that use such types must restart after the cutover. To preserve the OIDs with a standby copy, stop the target servers, move their data directories aside, and run this command again`,
    );
    const destination = { ...target, settings: { ...target.settings, database } };
    return { source, from: 'rows', destination, decide };
  }

  const { manager, user, patroni } = PostgresSettings.parse(cluster.settings);
  const [replicator] = manager === undefined ? replicators.filter((name) => name !== user) : [];
  const api = Object.values(patroni.addresses)[0];
  const settings = {
    ...shared,
    database,
    ...(replicator !== undefined && {
      replication: { user: replicator, password: 'env:REPLICATOR_PASSWORD' },
    }),
    ...(api !== undefined && { patroni: withApiPort(cluster.settings['patroni'], portOf(api)) }),
  };
  if (replicator !== undefined) {
    decide.push(
      `the target hosts will connect for replication as ${replicator}, the role that the source replicas use. Set REPLICATOR_PASSWORD in the environment of the workers. If the hosts already have the password or do not need one, remove settings.replication.password`,
    );
  }
  const planned = nodes.map((node, i) => ({
    ...node,
    process: { program: 'postgres', file: 'postmaster.pid' },
    decide: [
      ...(versions[i] === undefined
        ? []
        : [
            `PostgreSQL ${versions[i]} is already running at this address. Stop that server, or choose a different port for this node`,
          ]),
      ...(manager !== undefined && hosts[i]?.id === undefined
        ? [
            'the node ID must match the member name in the Patroni configuration. Correct the ID, or specify it with --target-hosts name=host',
          ]
        : []),
    ],
  }));
  return { source, destination: { system: 'postgres', settings, nodes: planned }, from: 'standby', decide };
}

const portOf = (address: string): number => Number(portPart(address));

export const omit = (settings: object, ...keys: readonly string[]): Record<string, unknown> =>
  Object.fromEntries(Object.entries(settings).filter(([key]) => !keys.includes(key)));

/**
 * Discovery reports replicas by IP address. A host name cannot be compared with those, so it is assumed to
 * match.
 */
const mayBeMember = ({ nodes }: DiscoveredCluster, address: string, isSeed: boolean): boolean =>
  isSeed || nodes.some((n) => n.address === address) || (nodes.length > 1 && /^[a-z]/i.test(address));

export const withApiPort = (patroni: unknown, port: number): object => ({
  ...omit(patroni ?? {}, 'addresses'),
  port,
});

/** Requires PostgreSQL older than `major`, and returns a node that reported its version. */
function requireOlderVersion(
  { name, system, nodes }: DiscoveredCluster,
  major: number,
): { readonly address: string } {
  if (system !== 'postgres') {
    throw new RollgateError(
      'USAGE',
      `--major applies only to PostgreSQL, but ${name} runs ${system}`,
      'Omit --major and specify the target version with --to.',
    );
  }
  const reachable = nodes.find((node) => node.version !== undefined);
  if (reachable?.version === undefined) {
    throw new RollgateError(
      'SYSTEM_UNREACHABLE',
      `could not read the PostgreSQL version from any node of ${name}: ${nodes[0]?.decide[0] ?? 'the cluster has no nodes'}`,
      'Allow the superuser to connect from this host, then run the command again.',
    );
  }
  if (parseInt(reachable.version, 10) < major) return reachable;
  throw new RollgateError(
    'USAGE',
    `major version ${major} is not newer than ${reachable.version}, which ${name} already runs`,
    'Specify a newer major version. For a minor upgrade, omit --major and specify the version with --to.',
  );
}

export function nameTargetNodes(
  source: { readonly name: string; readonly nodes: readonly { id: string; address: string }[] },
  hosts: readonly TargetHostAddress[],
  defaultPort: number,
): { id: string; address: string }[] {
  const nodes: { id: string; address: string }[] = [];
  for (const { id, host, port = defaultPort } of hosts) {
    const address = `${host}:${port}`;
    const taken = [...source.nodes, ...nodes];
    const duplicate = taken.find((node) => node.address === address || node.id === id);
    if (duplicate) {
      throw new RollgateError(
        'USAGE',
        `${duplicate.address === address ? address : duplicate.id} is ${nodes.includes(duplicate) ? 'listed twice' : `already a node of ${source.name}`}`,
        'Give each target node a unique name and address with --target-hosts name=host:port,…',
      );
    }
    const names = taken.map((node) => node.id);
    nodes.push({ id: id ?? unusedName(address, names), address });
  }
  return nodes;
}

/**
 * Returns the databases, largest first, and the roles with which standbys stream. The size of `postgres` is
 * halved, because even when empty it can be slightly larger than a new application database.
 */
function queryUsage(sessions: Sessions, settings: DiscoveredCluster['settings'], address: string) {
  return sessions.withClient(
    singleNode(settings, address),
    'node',
    async (client) => ({
      databases: await queryValues<string>(
        client,
        `SELECT datname FROM pg_database WHERE datallowconn AND NOT datistemplate
          ORDER BY pg_database_size(oid) / CASE datname WHEN 'postgres' THEN 2 ELSE 1 END DESC, datname`,
      ),
      replicators: await queryValues<string>(
        client,
        `SELECT usename FROM ${senders} LEFT JOIN pg_replication_slots ON active_pid = pid
          WHERE slot_type IS DISTINCT FROM 'logical' GROUP BY 1 ORDER BY count(*) DESC, 1`,
      ),
    }),
    { statementTimeoutMs: 60_000 },
  );
}

const noServerPattern = /ECONNREFUSED|EHOSTUNREACH|ENETUNREACH|ETIMEDOUT|timeout/;

/** Returns the server version, or `undefined` if no server responds at the address. */
async function queryVersion(
  sessions: Sessions,
  login: DiscoveredCluster['settings'],
  address: string,
): Promise<string | undefined> {
  try {
    return (await queryServerInfo(sessions, login, address)).version;
  } catch (error) {
    if (noServerPattern.test(causeMessageOf(error))) return undefined;
    throw new RollgateError(
      'SYSTEM_REFUSED',
      `could not determine whether the target version is already running at ${address}: ${messageOf(error)}`,
      "Check the address. If the server belongs to the target cluster, allow the source cluster's superuser to connect to it with the same password. If rollgate should create the target cluster, stop the server.",
      { cause: error },
    );
  }
}

/**
 * Discovers a running target cluster. It uses Patroni if the source does and the target's REST API responds
 * on the same port.
 */
async function discoverTarget(
  sessions: Sessions,
  login: DiscoveredCluster['settings'],
  address: string,
  secrets: SecretResolver,
): Promise<DiscoveredCluster> {
  const { manager, patroni } = PostgresSettings.parse(login);
  if (manager !== undefined) {
    const [api] = Object.values(patroni.addresses);
    const port = api === undefined ? patroni.port : portOf(api);
    const url = new URL(`${patroni.tls ? 'https' : 'http'}://${hostPart(address)}:${port}`);
    const { tls = {} } = patroni;
    if (await isPatroni(url, tls, secrets)) return discoverPatroni(url, tls, secrets);
  }
  const settings = omit(login, 'manager', 'patroni');
  return discoverFromSeed(sessions, {
    address,
    settings,
    info: await queryServerInfo(sessions, settings, address),
  });
}
