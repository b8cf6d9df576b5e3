import type { NodeSpec } from '../../../core/index.js';

/** A libpq connection string as its keywords, in order. It may hold a password: never log or return one. */
export type Conninfo = ReadonlyMap<string, string>;

/** https://www.postgresql.org/docs/17/libpq-connect.html#LIBPQ-CONNSTRING */
export function parseConninfo(text: string): Conninfo {
  if (/^postgres(ql)?:\/\//.test(text)) return parseUri(text);
  const found = new Map<string, string>();
  const pair = /\s*([A-Za-z_]+)\s*=\s*(?:'((?:[^'\\]|\\.)*)'|(?!')((?:[^\s\\]|\\.)*))/sy;
  while (text.slice(pair.lastIndex).trim() !== '') {
    const match = pair.exec(text);
    if (!match) throw new SyntaxError('primary_conninfo is not a list of keyword=value pairs');
    found.set(match[1] ?? '', (match[2] ?? match[3] ?? '').replace(/\\(.)/gs, '$1'));
  }
  return found;
}

/** `postgresql://user:password@host:port,host:port/dbname?keyword=value&keyword=value` */
function parseUri(text: string): Conninfo {
  const parts = /^\w+:\/\/(?:([^:@/]*)(?::([^@/]*))?@)?([^/?]*)(?:\/([^?]*))?(?:\?(.*))?$/s.exec(text);
  const [user, password, hosts = '', dbname, more = ''] = parts?.slice(1) ?? [];
  const each = hosts.split(',').map((host) => /^\[?(.*?)\]?(?::(\d*))?$/.exec(host) ?? []);
  const options = more.replace(/(^|&)ssl=true(?=&|$)/, '$1sslmode=require');
  const named = options.split('&').map((option) => option.split('=', 2));
  const found = Object.entries({
    user,
    password,
    dbname,
    host: each.map(([, host = '']) => host).join(','),
    port: each.map(([, , port = '']) => port).join(','),
    ...Object.fromEntries(named.map(([keyword = '', value = '']) => [keyword, value])),
  });
  return new Map(
    found.flatMap(([keyword, value = '']) =>
      /^,*$/.test(value) ? [] : [[decodeURIComponent(keyword), decodeURIComponent(value)]],
    ),
  );
}

export const formatConninfo = (conninfo: Conninfo): string =>
  [...conninfo].map(([key, value]) => `${key}='${value.replace(/[\\']/g, '\\$&')}'`).join(' ');

/** One server of a connection string; what it does not say is empty. */
export interface Target {
  readonly host: string;
  readonly hostaddr: string;
  readonly port: string;
}

/** The servers that are tried in turn: https://www.postgresql.org/docs/17/libpq-connect.html#LIBPQ-MULTIPLE-HOSTS */
export function targetsOf(conninfo: Conninfo): readonly Target[] {
  const [hosts, addresses, ports] = ['host', 'hostaddr', 'port'].map((k) =>
    (conninfo.get(k) ?? '').split(','),
  );
  const count = Math.max(hosts?.length ?? 1, addresses?.length ?? 1);
  return Array.from({ length: count }, (_, at) => ({
    host: hosts?.[at] ?? '',
    hostaddr: addresses?.[at] ?? '',
    // One port counts for all.
    port: ports?.[ports.length === 1 ? 0 : at] ?? '',
  }));
}

export function withTargets(conninfo: Conninfo, targets: readonly Target[]): Conninfo {
  const changed = new Map(conninfo);
  for (const key of ['host', 'hostaddr', 'port'] as const) {
    const values = targets.map((t) => t[key]);
    const isOne = key === 'port' && new Set(values).size === 1;
    if (values.every((v) => v === '')) changed.delete(key);
    else changed.set(key, isOne ? (values[0] ?? '') : values.join(','));
  }
  return changed;
}

/**
 * The connection of a replica to `upstream`. Options of the user's own stay as they are, and so does a list of hosts, by which
 * the replica finds somebody else at the next failover: `upstream` comes first in it. With `target_session_attrs` the others
 * would do as well, but one that has died without a word is waited for.
 */
export function redirect(conninfo: Conninfo, replica: NodeSpec, upstream: NodeSpec): Conninfo {
  const targets = targetsOf(conninfo);
  const found = targets.find((t) => leadsTo(t, replica, upstream));
  const { host, port } = endpointOf(upstream);
  const others = targets.length === 1 ? [] : targets.filter((t) => t !== found);
  const changed = withTargets(conninfo, [found ?? { host, hostaddr: '', port: String(port) }, ...others]);
  return new Map([...changed, ['application_name', replica.id]]);
}

/**
 * Which of the servers of a connection string it is connected to. PostgreSQL shows `host` where there is an address as well:
 * https://www.postgresql.org/docs/17/monitoring-stats.html#MONITORING-PG-STAT-WAL-RECEIVER-VIEW
 */
export const connectedTo = (seen: Pick<Target, 'host' | 'port'>, conninfo: string): Partial<Target> =>
  targetsOf(parseConninfo(conninfo)).find(
    ({ host, port }) => host === seen.host && (port || '5432') === seen.port,
  ) ?? seen;

/** Whether `from` reaches `node` by this target. */
export function leadsTo(
  { host = '', hostaddr = '', port }: Partial<Target>,
  from: NodeSpec,
  node: NodeSpec,
): boolean {
  const [at, own] = [endpointOf(node), endpointOf(from)];
  if ((port || '5432') !== String(at.port)) return false;
  if ([host, hostaddr].includes(at.host)) return true;
  return isOwnMachine(hostaddr || host) && (isOwnMachine(at.host) || at.host === own.host);
}

/** No host, and a directory, are a socket of the machine itself. */
const isOwnMachine = (host: string): boolean => /^($|[/@]|localhost$|127\.0\.0\.1$|::1$)/.test(host);

export function endpointOf(node: Pick<NodeSpec, 'address'>): { host: string; port: number } {
  const at = node.address.lastIndexOf(':');
  return {
    host: node.address.slice(0, at).replace(/^\[|\]$/g, ''),
    port: Number(node.address.slice(at + 1)),
  };
}
