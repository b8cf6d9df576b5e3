import { isDeepStrictEqual } from 'node:util';
import { plural } from '../../core/format.js';
import type { ClusterSpec, Obstacle } from '../../core/index.js';
import type { NodeServer } from './of-nodes.js';
import { HaproxySettings } from './settings.js';

/** For so long two servers may both look like the primary: after a failover, and until checks have run for the first time, s. */
const settledAfter = 60;

/**
 * What would keep a run from taking nodes out and sending clients on.
 * @param denied what it says to somebody who may not, or cannot, change the servers that a run changes
 */
export function obstaclesIn(
  router: string,
  settings: HaproxySettings,
  { nodes }: ClusterSpec,
  servers: readonly NodeServer[],
  denied: readonly string[],
): readonly Obstacle[] {
  const found: Obstacle[] = [];
  const add = (code: string, message: string, remedy: string): void =>
    void found.push({ code, message: `${router}: ${message}`, remedy });
  if (denied.length > 0) {
    add(
      'ROUTER_RIGHTS',
      `commands to change server states were rejected: ${denied.join('; ')}`,
      'Add "level admin" to the stats socket line in the HAProxy configuration.',
    );
  }
  const backends = new Set(servers.map((s) => s.backend));
  const lacking = [...(settings.backends ?? []), ...settings.writes].filter((b) => !backends.has(b));
  if (lacking.length > 0) {
    add(
      'ROUTER_LACKS_NAME',
      `no backend named ${lacking.join(' or ')} exists`,
      `Use existing backends in routing.writes and routing.backends: ${[...backends].join(', ')}.`,
    );
  }
  const concerned = servers.filter((s) => settings.backends?.includes(s.backend) ?? true);
  const strange = nodes.filter(({ id }) => !concerned.some((s) => s.node === id));
  if (strange.length > 0) {
    const names = [...new Set(concerned.map((s) => s.name))].join(', ');
    add(
      'ROUTER_LACKS_NAME',
      `no server matches ${strange.map(({ id }) => settings.servers[id] ?? id).join(' or ')} by name or address`,
      `Map node IDs to HAProxy server names in routing.servers. Available servers: ${names || 'none'}.`,
    );
  }
  for (const backend of settings.writes.filter((b) => backends.has(b))) {
    const own = servers.filter((s) => s.backend === backend);
    const missing = nodes.filter((n) => !strange.includes(n) && !own.some((s) => s.node === n.id));
    if (missing.length > 0) {
      add(
        'ROUTER_LACKS_NAME',
        `backend ${backend} has no server for ${missing.map((n) => n.id).join(', ')}, so writes would fail after a switchover to ${plural(missing.length, 'that node', 'one of those nodes')}`,
        `Add a server for each node to backend ${backend}. If the backend finds the primary through DNS, remove the backend from routing.writes instead.`,
      );
    }
    const open = own.filter((s) => s.up && s.admin === 'ready' && s.since > settledAfter);
    const blind = own.filter((s) => !s.checked);
    if (blind.length > 0 || open.length > 1) {
      const all = (some: readonly NodeServer[]): string => some.map((s) => `${backend}/${s.name}`).join(', ');
      add(
        'ROUTER_UNCHECKED',
        blind.length > 0
          ? `no health check is configured for ${all(blind)}, so writes might be sent to replicas`
          : `more than one server passes the primary health check (${all(open)}), so writes might be sent to replicas`,
        'Configure a health check that only the primary passes, such as "option httpchk OPTIONS /primary" with Patroni.',
      );
    }
  }
  return found;
}

/** Before 2.5 it could have several processes (`nbproc`), each with servers of its own, which only its own socket changes. */
export function unnamedProcesses(
  router: string,
  { machine }: HaproxySettings,
  { routing }: ClusterSpec,
  info: string,
): readonly Obstacle[] {
  const processes = Number(/^Nbproc: (\d+)/m.exec(info)?.[1] ?? 1);
  const sockets = [routing].flat().filter((one) => {
    const { data } = HaproxySettings.safeParse(one);
    return data && isDeepStrictEqual(data.machine, machine);
  });
  if (processes === 1 || sockets.length >= processes) return [];
  return [
    {
      code: 'ROUTER_LACKS_NAME',
      message: `${router}: ${processes} processes are running, but the routing section lists a socket for only ${sockets.length} of them`,
      remedy:
        'Configure a stats socket and a routing entry for each HAProxy process, or use nbthread instead of nbproc.',
    },
  ];
}
