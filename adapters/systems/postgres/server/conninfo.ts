import { RollgateError } from '../../../../core/errors.js';
import { type ClusterSpec, type NodeSpec, nodeSpec } from '../../../../core/index.js';
import { splitAddress } from '../../../util/address.js';
import type { TlsSettings } from '../../tls-settings.js';

/**
 * The keywords and values of a connection string, in order. It may contain a password, so never log it or
 * return it from an activity.
 */
export type Conninfo = ReadonlyMap<string, string>;

/**
 * Parses a URI, or `keyword=value` pairs with optional single quotes and backslash escapes.
 * https://www.postgresql.org/docs/17/libpq-connect.html#LIBPQ-CONNSTRING
 */
export function parseConninfo(text: string): Conninfo {
  if (/^postgres(ql)?:\/\//.test(text)) return parseUri(text);
  const entries = new Map<string, string>();
  const pair = /\s*([A-Za-z_]+)\s*=\s*(?:'((?:[^'\\]|\\.)*)'|(?!')((?:[^\s\\]|\\.)*))/sy;
  const end = text.trimEnd().length;
  while (pair.lastIndex < end) {
    const match = pair.exec(text);
    if (!match) throw invalidConninfo('it is not a list of keyword=value pairs');
    entries.set(match[1] ?? '', (match[2] ?? match[3] ?? '').replace(/\\(.)/gs, '$1'));
  }
  return entries;
}

/** The message omits the string, which can contain a password. */
const invalidConninfo = (reason: string): RollgateError =>
  new RollgateError(
    'FORMAT_UNKNOWN',
    `could not parse a PostgreSQL connection string: ${reason}`,
    'Correct the connection string. On a replica, check primary_conninfo.',
  );

function percentDecoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    throw invalidConninfo('its percent-encoding is invalid');
  }
}

/** Parses `postgresql://user:password@host:port,host:port/dbname?keyword=value&keyword=value`. */
function parseUri(text: string): Conninfo {
  const parts = /^\w+:\/\/(?:([^:@/]*)(?::([^@/]*))?@)?([^/?]*)(?:\/([^?]*))?(?:\?(.*))?$/s.exec(text);
  const [user, password, hosts = '', dbname, query = ''] = parts?.slice(1) ?? [];
  const endpoints = hosts.split(',').map((host) => /^\[?(.*?)\]?(?::(\d*))?$/.exec(host) ?? []);
  // libpq accepts JDBC's `ssl=true` in a URI, but has no such keyword.
  const options = query.replace(/(^|&)ssl=true(?=&|$)/, '$1sslmode=require');
  const named = options.split('&').map((option) => option.split('=', 2));
  const entries = Object.entries({
    user,
    password,
    dbname,
    host: endpoints.map(([, host = '']) => host).join(','),
    port: endpoints.map(([, , port = '']) => port).join(','),
    ...Object.fromEntries(named.map(([keyword = '', value = '']) => [keyword, value])),
  });
  return new Map(
    entries.flatMap(([keyword, value = '']) =>
      /^,*$/.test(value) ? [] : [[percentDecoded(keyword), percentDecoded(value)]],
    ),
  );
}

export const formatConninfo = (conninfo: Conninfo): string =>
  [...conninfo].map(([key, value]) => `${key}='${value.replace(/[\\']/g, '\\$&')}'`).join(' ');

/** One server in a connection string. Unspecified fields are empty. */
export interface Target {
  readonly host: string;
  readonly hostaddr: string;
  readonly port: string;
}

/**
 * Returns the servers in the order in which libpq tries them.
 * https://www.postgresql.org/docs/17/libpq-connect.html#LIBPQ-MULTIPLE-HOSTS
 */
export function targetsOf(conninfo: Conninfo): readonly Target[] {
  const [hosts, addresses, ports] = ['host', 'hostaddr', 'port'].map((k) =>
    (conninfo.get(k) ?? '').split(','),
  );
  const count = Math.max(hosts?.length ?? 1, addresses?.length ?? 1);
  return Array.from({ length: count }, (_, i) => ({
    host: hosts?.[i] ?? '',
    hostaddr: addresses?.[i] ?? '',
    // A single port applies to all hosts.
    port: ports?.[ports.length === 1 ? 0 : i] ?? '',
  }));
}

export function withTargets(conninfo: Conninfo, targets: readonly Target[]): Conninfo {
  const changed = new Map(conninfo);
  for (const key of ['host', 'hostaddr', 'port'] as const) {
    const values = targets.map((t) => t[key]);
    const isSharedPort = key === 'port' && new Set(values).size === 1;
    if (values.every((v) => v === '')) changed.delete(key);
    else changed.set(key, isSharedPort ? (values[0] ?? '') : values.join(','));
  }
  return changed;
}

/**
 * Points a replica's connection at `upstream`. The operator's options are preserved, including a host list
 * that the replica needs for the next failover. `upstream` moves to the front of that list:
 * `target_session_attrs` would also find it, but only after waiting for any unresponsive host.
 */
export function redirect(conninfo: Conninfo, replica: NodeSpec, upstream: NodeSpec): Conninfo {
  const targets = targetsOf(conninfo);
  const existing = targets.find((t) => leadsTo(t, replica, upstream));
  const { host, port } = endpointOf(upstream);
  // A single host is the previous upstream, not a failover list, so it is replaced.
  const others = targets.length === 1 ? [] : targets.filter((t) => t !== existing);
  const changed = withTargets(conninfo, [existing ?? { host, hostaddr: '', port: String(port) }, ...others]);
  return new Map([...changed, ['application_name', replica.id]]);
}

/**
 * Returns the entry of a connection string to which a WAL receiver is connected. PostgreSQL reports only
 * `host`, even if `hostaddr` is set.
 * https://www.postgresql.org/docs/17/monitoring-stats.html#MONITORING-PG-STAT-WAL-RECEIVER-VIEW
 */
export const connectedTo = (sender: Pick<Target, 'host' | 'port'>, conninfo: string): Partial<Target> =>
  targetsOf(parseConninfo(conninfo)).find(
    ({ host, port }) => host === sender.host && (port || '5432') === sender.port,
  ) ?? sender;

/** Whether the target refers to `node` when it is used on the host of `from`. */
export function leadsTo(
  { host = '', hostaddr = '', port }: Partial<Target>,
  from: NodeSpec,
  node: NodeSpec,
): boolean {
  const [endpoint, origin] = [endpointOf(node), endpointOf(from)];
  if ((port || '5432') !== String(endpoint.port)) return false;
  if ([host, hostaddr].includes(endpoint.host)) return true;
  return isLocal(hostaddr || host) && (isLocal(endpoint.host) || endpoint.host === origin.host);
}

/** Whether every host in a connection string of `node` is the address of a node. */
export const namesNodeAddresses = (cluster: ClusterSpec, node: string, conninfo: string): boolean =>
  targetsOf(parseConninfo(conninfo)).every((target) =>
    cluster.nodes.some((other) => leadsTo(target, nodeSpec(cluster, node), other)),
  );

/** Selects the kernel's name of the server's host, or NULL outside Linux. */
export const hostNameSql = `btrim(pg_read_file('/proc/sys/kernel/hostname', 0, 255, true), E'\\n')`;

/**
 * Whether the target names `node` by the host's own name, which may resolve only on the database hosts. Unlike
 * another alias, that name cannot follow the primary role.
 */
export function usesHostName(
  { host, port }: Partial<Target>,
  node: NodeSpec,
  hostName?: string | null,
): boolean {
  const shortName = (name: string): string | undefined => name.toLowerCase().split('.')[0];
  if (!host || !hostName || (port || '5432') !== String(endpointOf(node).port)) return false;
  return shortName(host) === shortName(hostName);
}

/** Matches loopback addresses and Unix sockets (an empty host, a directory or an abstract `@` name). */
const isLocal = (host: string): boolean => /^($|[/@]|localhost$|127\.0\.0\.1$|::1$)/.test(host);

export const formatAddress = (host: string, port: number | string): string =>
  host.includes(':') && !host.startsWith('[') ? `[${host}]:${port}` : `${host}:${port}`;

export function endpointOf(node: Pick<NodeSpec, 'address'>): { host: string; port: number } {
  const [host, port] = splitAddress(node.address);
  return { host, port: Number(port) };
}

/** Returns the `sslmode` for a connection that verifies the server's certificate. */
export const verifyingMode = (tls: TlsSettings | undefined): string =>
  tls?.verifyHostname === false ? 'verify-ca' : 'verify-full';
