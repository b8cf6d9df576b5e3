import { isDeepStrictEqual } from 'node:util';
import type { Code } from '../../../core/codes.js';
import { plural } from '../../../core/format.js';
import type { ClusterSpec, Obstacle } from '../../../core/index.js';
import type { NodeServer } from './match-servers.js';
import { HaproxySettings } from './settings.js';

/**
 * Two servers can both appear to be the primary for this long, after a failover or before the first checks.
 */
const convergenceSeconds = 60;

/** @param denied HAProxy's error responses to trial `set server` commands. */
export function haproxyObstacles(
  router: string,
  settings: HaproxySettings,
  { nodes }: ClusterSpec,
  servers: readonly NodeServer[],
  denied: readonly string[],
): readonly Obstacle[] {
  const obstacles: Obstacle[] = [];
  const add = (code: Code, message: string, remedy: string): void =>
    void obstacles.push({ code, message: `${router}: ${message}`, remedy });
  if (denied.length > 0) {
    add(
      'ROUTER_RIGHTS',
      `commands to change server states were rejected: ${denied.join('; ')}`,
      'Add "level admin" to the stats socket line in the HAProxy configuration.',
    );
  }
  const backends = new Set(servers.map((s) => s.backend));
  const unknownBackends = [...(settings.backends ?? []), ...settings.writes].filter((b) => !backends.has(b));
  if (unknownBackends.length > 0) {
    add(
      'ROUTER_LACKS_NAME',
      `no backend named ${unknownBackends.join(' or ')} exists`,
      `Use existing backends in routing.writes and routing.backends: ${[...backends].join(', ')}.`,
    );
  }
  const managed = servers.filter((s) => settings.backends?.includes(s.backend) ?? true);
  const unmatched = nodes.filter(({ id }) => !managed.some((s) => s.node === id));
  if (unmatched.length > 0) {
    const names = [...new Set(managed.map((s) => s.name))].join(', ');
    add(
      'ROUTER_LACKS_NAME',
      `no server matches ${unmatched.map(({ id }) => settings.servers[id] ?? id).join(' or ')} by name or address`,
      `Map node IDs to HAProxy server names in routing.servers. Available servers: ${names || 'none'}.`,
    );
  }
  for (const backend of settings.writes.filter((b) => backends.has(b))) {
    const members = servers.filter((s) => s.backend === backend);
    const missing = nodes.filter((n) => !unmatched.includes(n) && !members.some((s) => s.node === n.id));
    if (missing.length > 0) {
      add(
        'ROUTER_LACKS_NAME',
        `backend ${backend} has no server for ${missing.map((n) => n.id).join(', ')}, so writes would fail after a switchover to ${plural(missing.length, 'that node', 'one of those nodes')}`,
        `Add a server for each node to backend ${backend}. If the backend finds the primary through DNS, remove the backend from routing.writes instead.`,
      );
    }
    const serving = members.filter(
      (s) => s.up && s.admin === 'ready' && s.secondsInState > convergenceSeconds,
    );
    const unchecked = members.filter((s) => !s.checked);
    if (unchecked.length > 0 || serving.length > 1) {
      const formatNames = (list: readonly NodeServer[]): string =>
        list.map((s) => `${backend}/${s.name}`).join(', ');
      add(
        'ROUTER_UNCHECKED',
        unchecked.length > 0
          ? `no health check is configured for ${formatNames(unchecked)}, so writes might be sent to replicas`
          : `more than one server passes the primary health check (${formatNames(serving)}), so writes might be sent to replicas`,
        'Configure a health check that only the primary passes, such as "option httpchk OPTIONS /primary" with Patroni.',
      );
    }
  }
  return obstacles;
}

/**
 * Checks that `routing` lists a socket for every HAProxy process. Before version 2.5, `nbproc` could start
 * several processes, each with its own server states.
 * @param info The output of `show info`.
 */
export function checkProcessSockets(
  router: string,
  { machine }: HaproxySettings,
  { routing }: ClusterSpec,
  info: string,
): readonly Obstacle[] {
  const processes = Number(/^Nbproc: (\d+)/m.exec(info)?.[1] ?? 1);
  const sockets = [routing].flat().filter((entry) => {
    const { data } = HaproxySettings.safeParse(entry);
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
