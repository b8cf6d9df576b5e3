import { listed, messageOf, RollgateError, type SecretResolver } from '../../core/index.js';
import type { FoundCluster } from '../../core/ports/discovery.js';
import { ask, clusterAt, hostOf, singleNode, unusedName } from './discover.js';
import { discoverPatroni, isPatroni } from './patroni/discover.js';
import { senders } from './server/objects.js';
import { columnOf } from './server/query.js';
import { causeMessageOf, createSessions, type Sessions } from './server/sessions.js';
import { PostgresSettings } from './settings.js';

/** A machine that somebody has named for the destination of a major upgrade. */
export interface NewMachine {
  readonly id?: string | undefined;
  /** Of IPv6 in brackets. */
  readonly host: string;
  /** Default: that of the source. */
  readonly port?: number | undefined;
}

export interface FoundMajor {
  /** With the database that is to be carried. */
  readonly source: FoundCluster;
  readonly destination: Omit<FoundCluster, 'name'>;
  /** `rows`: the destination runs already. */
  readonly from: 'rows' | 'standby';
  readonly decide: readonly string[];
}

/**
 * The two sides of a major upgrade of a cluster that was found. Changes nothing.
 * @throws USAGE; SYSTEM_REFUSED when a server on one of the machines does not tell its version
 */
export async function discoverMajor(
  found: FoundCluster,
  { major, machines }: { readonly major: number; readonly machines: readonly NewMachine[] },
  secrets: SecretResolver,
): Promise<FoundMajor> {
  const sessions = createSessions(secrets);
  const known = requireEarlier(found, major);
  const nodes = newNodes(found, machines, portOf(known.address));
  const { databases, replicators } = await usageOf(sessions, found.settings, known.address);
  const given = found.settings['database'];
  const database = typeof given === 'string' ? given : (databases[0] ?? 'postgres');
  const others = databases.filter((name) => name !== database && name !== 'postgres');
  const decide =
    others.length === 0
      ? []
      : [
          `only database ${database} will be migrated, but the source cluster also has ${listed(others)}. To migrate a different database, change settings.database in both clusters`,
        ];
  const source = { ...found, settings: { ...found.settings, database } };

  // The database of the source may still have to be made there.
  // The virtual IP belongs to the source.
  const shared = omit(found.settings, 'primaryAddress');
  const login = { ...shared, database: 'postgres' };
  const versions = await Promise.all(nodes.map(({ address }) => versionAt(sessions, login, address)));
  const running = nodes.find((_, i) => parseInt(versions[i] ?? '', 10) === major);
  if (running) {
    const there = await runningAt(sessions, login, running.address, secrets);
    const unseen = nodes.filter(
      (n, i) => versions[i] === undefined || !isAmong(there, n.address, n === running),
    );
    return {
      source,
      from: 'rows',
      destination: { ...there, settings: { ...there.settings, database } },
      decide: [
        ...decide,
        ...unseen.map(
          ({ address }) =>
            `${address} was omitted because it was not found among the nodes of the cluster at ${running.address}`,
        ),
      ],
    };
  }

  const { manager, user, patroni } = PostgresSettings.parse(found.settings);
  const [replicator] = manager === undefined ? replicators.filter((name) => name !== user) : [];
  const api = Object.values(patroni.addresses)[0];
  const settings = {
    ...shared,
    database,
    ...(replicator !== undefined && {
      replication: { user: replicator, password: 'env:REPLICATOR_PASSWORD' },
    }),
    ...(api !== undefined && { patroni: atPort(found.settings['patroni'], portOf(api)) }),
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
      ...(manager !== undefined && machines[i]?.id === undefined
        ? [
            'the node ID must match the member name in the Patroni configuration. Correct the ID, or specify it with --target-hosts name=host',
          ]
        : []),
    ],
  }));
  return { source, destination: { system: 'postgres', settings, nodes: planned }, from: 'standby', decide };
}

const portOf = (address: string): number => Number(address.slice(address.lastIndexOf(':') + 1));

const omit = (settings: object, ...keys: readonly string[]): Record<string, unknown> =>
  Object.fromEntries(Object.entries(settings).filter(([key]) => !keys.includes(key)));

/** Nodes know each other by addresses where somebody has typed names: then it is not known, and nothing is said. */
const isAmong = ({ nodes }: FoundCluster, address: string, isAsked: boolean): boolean =>
  isAsked || nodes.some((n) => n.address === address) || (nodes.length > 1 && /^[a-z]/i.test(address));

/** The addresses of the source's members are not those of the new ones. */
const atPort = (patroni: unknown, port: number): object => ({ ...omit(patroni ?? {}, 'addresses'), port });

/** @returns a node that has answered */
function requireEarlier({ name, system, nodes }: FoundCluster, major: number): { readonly address: string } {
  if (system !== 'postgres') {
    throw new RollgateError(
      'USAGE',
      `--major applies only to PostgreSQL, but ${name} runs ${system}`,
      'Omit --major and specify the target version with --to.',
    );
  }
  const known = nodes.find((node) => node.version !== undefined);
  if (known?.version === undefined) {
    throw new RollgateError(
      'SYSTEM_UNREACHABLE',
      `could not read the PostgreSQL version from any node of ${name}: ${nodes[0]?.decide[0] ?? 'the cluster has no nodes'}`,
      'Allow the superuser to connect from this host, then run the command again.',
    );
  }
  if (parseInt(known.version, 10) < major) return known;
  throw new RollgateError(
    'USAGE',
    `major version ${major} is not newer than ${known.version}, which ${name} already runs`,
    'Specify a newer major version. For a minor upgrade, omit --major and specify the version with --to.',
  );
}

function newNodes(
  source: FoundCluster,
  machines: readonly NewMachine[],
  usual: number,
): { id: string; address: string }[] {
  const nodes: { id: string; address: string }[] = [];
  for (const { id, host, port = usual } of machines) {
    const address = `${host}:${port}`;
    const taken = [...source.nodes, ...nodes];
    const twin = taken.find((node) => node.address === address || node.id === id);
    if (twin) {
      throw new RollgateError(
        'USAGE',
        `${twin.address === address ? address : twin.id} is ${nodes.includes(twin) ? 'listed twice' : `already a node of ${source.name}`}`,
        'Give each target node a unique name and address with --target-hosts name=host:port,…',
      );
    }
    const names = taken.map((node) => node.id);
    nodes.push({ id: id ?? unusedName(address, names), address });
  }
  return nodes;
}

/**
 * Its databases, the largest first, and the roles that its standbys stream as. Every server has `postgres`, which may be a
 * little larger than a new one although it is empty.
 */
function usageOf(sessions: Sessions, settings: FoundCluster['settings'], address: string) {
  return sessions.on(
    singleNode(settings, address),
    'node',
    async (client) => ({
      databases: await columnOf<string>(
        client,
        `SELECT datname FROM pg_database WHERE datallowconn AND NOT datistemplate
          ORDER BY pg_database_size(oid) / CASE datname WHEN 'postgres' THEN 2 ELSE 1 END DESC, datname`,
      ),
      replicators: await columnOf<string>(
        client,
        `SELECT usename FROM ${senders} LEFT JOIN pg_replication_slots ON active_pid = pid
          WHERE slot_type IS DISTINCT FROM 'logical' GROUP BY 1 ORDER BY count(*) DESC, 1`,
      ),
    }),
    { statementTimeoutMs: 60_000 },
  );
}

/** What the system and the client say where no server listens, or none is reached. */
const silence = /ECONNREFUSED|EHOSTUNREACH|ENETUNREACH|ETIMEDOUT|timeout/;

/** `undefined`: nobody answers there. */
async function versionAt(
  sessions: Sessions,
  login: FoundCluster['settings'],
  address: string,
): Promise<string | undefined> {
  try {
    return (await ask(sessions, login, address)).version;
  } catch (error) {
    if (silence.test(causeMessageOf(error))) return undefined;
    throw new RollgateError(
      'SYSTEM_REFUSED',
      `could not determine whether the target version is already running at ${address}: ${messageOf(error)}`,
      "Check the address. If the server belongs to the target cluster, allow the source cluster's superuser to connect to it with the same password. If rollgate should create the target cluster, stop the server.",
      { cause: error },
    );
  }
}

/** By its Patroni where the source has one, and one answers at the same port. */
async function runningAt(
  sessions: Sessions,
  login: FoundCluster['settings'],
  address: string,
  secrets: SecretResolver,
): Promise<FoundCluster> {
  const { manager, patroni } = PostgresSettings.parse(login);
  if (manager !== undefined) {
    const [api] = Object.values(patroni.addresses);
    const port = api === undefined ? patroni.port : portOf(api);
    const url = new URL(`${patroni.tls ? 'https' : 'http'}://${hostOf(address)}:${port}`);
    const { ca, cert, key } = patroni.tls ?? {};
    const tls = {
      ...(ca !== undefined && { ca }),
      ...(cert !== undefined && { cert }),
      ...(key !== undefined && { key }),
    };
    if (await isPatroni(url, tls, secrets)) return discoverPatroni(url, tls, secrets);
  }
  const settings = omit(login, 'manager', 'patroni');
  return clusterAt(sessions, { address, settings, said: await ask(sessions, settings, address) });
}
