import type { ClusterSpec, EffectContext, NodeSpec, Obstacle } from '../../core/index.js';
import type { ScriptsForHost } from '../shell/scripts.js';
import type { HostConnection } from '../shell/settings.js';
import { isLocalHost, detectRouters } from './discover.js';
import { hostPart } from '../util/address.js';

/**
 * The preflight check for clusters without `routing`. Reports each PgBouncer on a node's host that points
 * directly to a node, or whose entries are unknown, because its clients would not follow a switchover.
 * @param connectionOf Returns the connection to a node's host, or undefined if that host is not to be
 * inspected.
 */
export async function checkUndeclaredRouters(
  scriptsForHost: ScriptsForHost,
  connectionOf: (node: NodeSpec) => HostConnection | undefined,
  { system, nodes }: ClusterSpec,
  ctx: EffectContext,
): Promise<readonly Obstacle[]> {
  if (system !== 'postgres') return [];
  const nodeHosts = nodes.map(({ address }) => hostPart(address));
  const checks = nodes.map(async (node): Promise<readonly Obstacle[]> => {
    const connection = connectionOf(node);
    if (!connection) return [];
    const detected = await detectRouters(connection, node.id, ctx, scriptsForHost);
    const pointsToNode = detected.some(
      ({ router, hosts }) =>
        router.kind === 'pgbouncer' &&
        (hosts.length === 0 || hosts.some((host) => isLocalHost(host) || nodeHosts.includes(host))),
    );
    if (!pointsToNode) return [];
    return [
      {
        code: 'ROUTER_UNNAMED',
        node: node.id,
        acceptAs: 'router-unnamed',
        message: `PgBouncer on the host of ${node.id} appears to point directly to a node but is not listed in the routing section of the cluster file. After a switchover, its clients would still be sent to the old primary and their writes would fail`,
        remedy:
          'Add PgBouncer to the routing section of the cluster file. You can generate the entry with rollgate discover.',
      },
    ];
  });
  return (await Promise.all(checks)).flat();
}
