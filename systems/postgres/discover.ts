import { userInfo } from 'node:os';
import { type ClusterSpec, messageOf, RollgateError, type SecretResolver } from '../../core/index.js';
import type { FindOwnAddress, FoundCluster, FoundNode } from '../../core/ports/discovery.js';
import { Name, NodeName, NodeSpec } from '../../core/spec.js';
import { findRepmgr } from './upgrade/repmgr/metadata.js';
import { senders } from './server/objects.js';
import { type Conninfo, parseConninfo, targetsOf } from './server/conninfo.js';
import { invalidAuthorization, queryRow, sqlState } from './server/query.js';
import { readPidFile } from './server/same-server.js';
import { causeMessageOf, createSessions, type Sessions } from './server/sessions.js';
import { toName } from './upgrade/obstacles.js';
import { parseStandbyNames } from './server/standby-names.js';

interface Said {
  readonly inRecovery: boolean;
  readonly version: string;
  readonly identity: string;
  readonly dataDir: string;
  readonly clusterName: string;
  readonly pid: number;
  readonly conninfo: string;
  readonly standbyNames: string;
  readonly senderHost: string | null;
  readonly senderPort: number | null;
  readonly clients: readonly string[];
  readonly followers: readonly { readonly name: string; readonly address: string | null }[];
}

/** https://www.postgresql.org/docs/17/monitoring-stats.html */
const statement = `
  SELECT pg_is_in_recovery() AS "inRecovery", split_part(current_setting('server_version'), ' ', 1) AS version,
         (SELECT system_identifier::text FROM pg_control_system()) AS identity,
         current_setting('data_directory') AS "dataDir", current_setting('cluster_name') AS "clusterName",
         split_part(${readPidFile}, E'\\n', 1)::int AS pid,
         current_setting('primary_conninfo') AS conninfo, current_setting('synchronous_standby_names') AS "standbyNames",
         w.sender_host AS "senderHost", w.sender_port AS "senderPort",
         (SELECT coalesce(json_agg(DISTINCT host(client_addr)), '[]') FROM pg_stat_activity
           WHERE backend_type = 'client backend' AND client_addr IS NOT NULL AND application_name !~* '^(rollgate|patroni)'
             AND pid <> pg_backend_pid()) AS clients,
         (SELECT coalesce(json_agg(json_build_object('name', application_name, 'address', host(client_addr)) ORDER BY application_name), '[]')
            FROM ${senders} LEFT JOIN pg_replication_slots ON active_pid = pid
           WHERE state = 'streaming' AND application_name NOT IN ('pg_receivewal', 'pg_basebackup')
             AND slot_type IS DISTINCT FROM 'logical') AS followers
    FROM (SELECT) one LEFT JOIN pg_stat_wal_receiver w ON true`;

const portable = 5432;

/**
 * The cluster that a server belongs to, whichever of its nodes that is.
 * @param text a connection string as libpq takes it, also of several hosts: the first that answers is asked; a password in it is found
 *   by `secrets` as `env:PGPASSWORD`
 * @throws SYSTEM_UNREACHABLE, SYSTEM_REFUSED
 */
export async function discoverPostgres(
  text: string,
  secrets: SecretResolver,
  findOwnAddress?: FindOwnAddress,
): Promise<FoundCluster> {
  const conninfo = connectionIn(text);
  const sessions = createSessions(secrets);
  return clusterAt(sessions, await firstAnswer(sessions, conninfo), findOwnAddress);
}

/** A server that has let us in. */
interface Answer {
  readonly address: string;
  readonly said: Said;
  readonly settings: Record<string, unknown>;
}

/** @throws SYSTEM_UNREACHABLE, SYSTEM_REFUSED */
export async function clusterAt(
  sessions: Sessions,
  first: Answer,
  findOwnAddress?: FindOwnAddress,
): Promise<FoundCluster> {
  const { settings } = first;
  let { address, said } = first;
  if (said.inRecovery) {
    if (said.senderHost === null) {
      throw new RollgateError(
        'SYSTEM_REFUSED',
        `${address} is a replica that is not currently streaming from a primary`,
        'Specify the address of the primary, or restore replication on this replica.',
      );
    }
    const { identity } = said;
    address = upstreamOf(said, address);
    said = await ask(sessions, settings, address);
    if (said.inRecovery || said.identity !== identity) {
      throw new RollgateError(
        'SYSTEM_REFUSED',
        `${first.address} streams from ${address}, which is not the primary of the same cluster`,
        'Specify the address of the primary. Cascading replicas are not discovered, so add them to the cluster file manually.',
      );
    }
  }
  const replicas: Replica[] = [];
  for (const follower of said.followers)
    replicas.push(
      await replica(sessions, settings, { address, said, nodes: replicas.map((r) => r.node) }, follower),
    );
  // What is given may lead to the primary from here alone, or by another name than the replicas have.
  const used = [...new Set(replicas.flatMap((r) => r.upstream ?? []))];
  address = (await findOwnAddress?.(address, address)) ?? address;
  let primaryAddress: string | undefined;
  for (const upstream of used.filter((each) => each !== address && !isLoopback(each))) {
    const there = await ask(sessions, settings, upstream).catch(() => undefined);
    if (there?.identity !== said.identity || there.inRecovery) continue;
    // SSH may reject the virtual IP, whose host key changes, so try the known address first.
    if ((await findOwnAddress?.(upstream, address)) !== undefined) {
      primaryAddress = upstream;
    } else if (used.length === 1) {
      address = (await findOwnAddress?.(upstream, upstream)) ?? upstream;
      if (address !== upstream) primaryAddress = upstream;
    }
  }
  const repmgr = await findRepmgr(sessions, singleNode(settings, address), 'node');
  const nodes = replicas.map((r) => r.node);
  const primary: FoundNode = {
    ...nodeAt(address, said),
    ...idOfPrimary(
      said,
      address,
      nodes.map((r) => r.id),
      repmgr?.records.find(({ type, active }) => type === 'primary' && active)?.name,
    ),
  };
  return {
    // Two clusters of one name could not be upgraded at the same time.
    name: Name.safeParse(said.clusterName).success ? said.clusterName : `postgres-${said.identity.slice(-6)}`,
    system: 'postgres',
    settings: primaryAddress === undefined ? settings : { ...settings, primaryAddress },
    nodes: [primary, ...nodes],
  };
}

/** @throws USAGE */
export function connectionIn(text: string): Conninfo {
  const conninfo = parsed(() => parseConninfo(text));
  if (conninfo) return conninfo;
  throw new RollgateError(
    'USAGE',
    'invalid PostgreSQL connection string',
    'Use the same format as psql, such as postgres://user@host:5432 or "host=db-1 user=postgres".',
  );
}

/** `upstream`: where it finds its primary. */
interface Replica {
  readonly node: FoundNode;
  readonly upstream?: string;
}

/** @throws what the last of them has said */
async function firstAnswer(sessions: Sessions, conninfo: Conninfo): Promise<Answer> {
  let last: unknown;
  for (const { host, hostaddr, port } of targetsOf(conninfo)) {
    // A directory is that of a socket, which only programs of this machine see.
    const at = (hostaddr || host || process.env['PGHOST'] || 'localhost').replace(/^\/.*/, 'localhost');
    const address = `${at.includes(':') ? `[${at}]` : at}:${port || process.env['PGPORT'] || portable}`;
    try {
      const settings = await settingsFor(sessions, settingsIn(conninfo), address, sslModeIn(conninfo));
      return { address, settings, said: await ask(sessions, settings, address) };
    } catch (error) {
      last = error;
    }
  }
  throw last;
}

/** As libpq does without `sslmode`: encrypted where the server wants it. */
export async function settingsFor(
  sessions: Sessions,
  settings: Record<string, unknown>,
  address: string,
  mode = sslModeIn(new Map()),
): Promise<Record<string, unknown>> {
  if (settings['tls'] !== undefined || mode === 'disable') return settings;
  try {
    await ask(sessions, settings, address);
    return settings;
  } catch (error) {
    // The text of the message depends on `lc_messages`. This SQLSTATE includes a rejection by pg_hba.conf.
    if (!(error instanceof Error && sqlState(error.cause) === invalidAuthorization)) throw error;
    const encrypted = { ...settings, tls: { rejectUnauthorized: false } };
    await ask(sessions, encrypted, address).catch((other: unknown): never => {
      // It says the same of whoever has no rule at all.
      throw /does not support SSL/.test(causeMessageOf(other)) ? error : other;
    });
    return encrypted;
  }
}

const sslModeIn = (conninfo: Conninfo): string =>
  conninfo.get('sslmode') ?? process.env['PGSSLMODE'] ?? 'prefer';

/** Keywords of libpq, and its environment where they are not there: https://www.postgresql.org/docs/17/libpq-envars.html */
function settingsIn(conninfo: Conninfo): Record<string, unknown> {
  const mode = sslModeIn(conninfo);
  const ca = conninfo.get('sslrootcert') ?? process.env['PGSSLROOTCERT'];
  // libpq also verifies with `sslmode=require` if it has a CA file, and always with `sslrootcert=system`.
  const verifies = mode.startsWith('verify') || ca === 'system' || (mode === 'require' && ca !== undefined);
  const database = conninfo.get('dbname') ?? process.env['PGDATABASE'];
  return {
    user: conninfo.get('user') ?? process.env['PGUSER'] ?? userInfo().username,
    ...((conninfo.has('password') || process.env['PGPASSWORD'] !== undefined) && {
      password: 'env:PGPASSWORD',
    }),
    ...(database !== undefined && { database }),
    ...(mode === 'require' && { tls: { rejectUnauthorized: false } }),
    ...(verifies && { tls: ca === undefined || ca === 'system' ? {} : { ca } }),
  };
}

const isLoopback = (address: string): boolean => /^(localhost|127\.|\[?::1\b)/.test(address);

/** Where a standby finds its primary; a socket or a loopback address is on its own machine. */
function upstreamOf({ senderHost, senderPort }: Said, address: string): string {
  const host =
    senderHost === null || senderHost.startsWith('/') || isLoopback(senderHost) ? undefined : senderHost;
  return `${host ?? hostOf(address)}:${senderPort ?? portable}`;
}

export const singleNode = (settings: Record<string, unknown>, address: string): ClusterSpec => ({
  name: 'discovered',
  system: 'postgres',
  settings,
  nodes: [NodeSpec.parse({ id: 'node', address, host: { kind: 'unknown' } })],
  artifacts: {},
  routing: { kind: 'none' },
});

/** What a server says of itself. @throws SYSTEM_UNREACHABLE, SYSTEM_REFUSED */
export function ask(sessions: Sessions, settings: Record<string, unknown>, address: string): Promise<Said> {
  return sessions
    .on(singleNode(settings, address), 'node', (client) => queryRow<Said>(client, statement))
    .catch((error: unknown): never => {
      if (error instanceof RollgateError) throw error;
      throw new RollgateError(
        'SYSTEM_REFUSED',
        `could not read the configuration of ${address}: ${messageOf(error)}`,
        'Connect as a superuser. The upgrade itself also requires superuser privileges.',
      );
    });
}

export const nodeAt = (address: string, said: Said): Omit<FoundNode, 'id' | 'decide'> => ({
  address,
  version: said.version,
  clients: said.clients,
  process: { program: 'postgres', pid: said.pid, dataDir: said.dataDir, file: 'postmaster.pid' },
});

/** The server tells where a replica connects from, not where it listens: mostly at the port of its primary. */
async function replica(
  sessions: Sessions,
  settings: Record<string, unknown>,
  primary: { readonly address: string; readonly said: Said; readonly nodes: readonly FoundNode[] },
  follower: Said['followers'][number],
): Promise<Replica> {
  const { identity } = primary.said;
  const at = primary.address.lastIndexOf(':');
  const host =
    follower.address === null || isLoopback(follower.address)
      ? primary.address.slice(0, at)
      : follower.address;
  const address = `${host.includes(':') && !host.startsWith('[') ? `[${host}]` : host}${primary.address.slice(at)}`;
  const decide: string[] = [];
  let id = follower.name;
  const isShared = primary.said.followers.filter((f) => f.name === id).length > 1;
  if (!NodeName.safeParse(id).success || id === 'walreceiver' || isShared) {
    const taken = [nameFrom(primary.address), ...primary.nodes.map((n) => n.id)];
    id = unusedName(address, taken);
    decide.push(
      `this replica connects to the primary with the application_name "${follower.name}"${isShared ? ', which another replica also uses' : ''}. Set application_name=${id} in its primary_conninfo. ${toName(id)}`,
    );
  }
  try {
    const said = await ask(sessions, settings, address);
    if (said.inRecovery && said.identity === identity)
      return { node: { id, decide, ...nodeAt(address, said) }, upstream: upstreamOf(said, address) };
    decide.push('the server at this address is not a replica of the primary. Correct the address');
  } catch (error) {
    decide.push(`check the address of this node: ${messageOf(error)}`);
  }
  return { node: { id, address, decide, process: { program: 'postgres', file: 'postmaster.pid' } } };
}

/** Its own name is the one that it will have as a replica. */
function idOfPrimary(
  said: Said,
  address: string,
  taken: readonly string[],
  nameInRepmgr: string | undefined,
): Pick<FoundNode, 'id' | 'decide'> {
  const isFree = (name: string | undefined): name is string =>
    name !== undefined && !taken.includes(name) && NodeName.safeParse(name).success && name !== 'walreceiver';
  const own = parsed(() => parseConninfo(said.conninfo).get('application_name'));
  const listed = parsed(() => parseStandbyNames(said.standbyNames)?.names.map((n) => n.toLowerCase())) ?? [];
  const left = listed.filter(isFree);
  const id = [nameInRepmgr, own, left.length === 1 ? left[0] : undefined].find(isFree);
  if (id !== undefined) return { id, decide: [] };
  const made = nameFrom(address);
  if (listed.every((name) => name === '*')) return { id: made, decide: [] };
  return {
    id: made,
    decide: [
      `this node will use "${made}" as its application_name when it becomes a replica. Choose a node ID that is listed in synchronous_standby_names`,
    ],
  };
}

function parsed<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    // The user's own text, in a form that is not understood, gives no name.
    return undefined;
  }
}

/** `10.0.0.5:5432` → `pg-10-0-0-5`, `db-1.example:5432` → `db-1` */
const nameFrom = (address: string): string => {
  const host = hostOf(address);
  const name = /^[\d.:[\]a-f]+$/i.test(host)
    ? `pg-${host.replace(/[^0-9a-f]+/gi, '-')}`
    : (host.split('.')[0] ?? host);
  return name
    .toLowerCase()
    .replace(/[^a-z0-9-]+/g, '-')
    .replace(/^-+|-+$/g, '');
};

/** Derives a node ID from an address, with a numeric suffix if the ID is already taken. */
export function unusedName(address: string, taken: readonly string[]): string {
  let name = nameFrom(address);
  for (let n = 2; taken.includes(name); n++) name = `${nameFrom(address)}-${n}`;
  return name;
}

/** Returns the host of `host:port`. An IPv6 address keeps its brackets. */
export const hostOf = (address: string): string => address.slice(0, address.lastIndexOf(':'));
