import type { ClusterSpec, EffectContext, NodeSpec, Obstacle } from '../core/index.js';
import type { createScripts } from '../shell/scripts.js';
import type { Reach } from '../shell/settings.js';
import { isHere, routersBeside } from './discover.js';

/** A PgBouncer beside a node that leads there by its file leaves its clients behind when the primary has moved. */
export async function unnamedRouters(
  scriptsOn: ReturnType<typeof createScripts>,
  connectionOf: (node: NodeSpec) => Reach | undefined,
  { system, nodes }: ClusterSpec,
  ctx: EffectContext,
): Promise<readonly Obstacle[]> {
  if (system !== 'postgres') return [];
  const ofNodes = nodes.map(({ address }) => address.slice(0, address.lastIndexOf(':')));
  const found = nodes.map(async (node): Promise<readonly Obstacle[]> => {
    const connection = connectionOf(node);
    if (!connection) return [];
    const beside = await routersBeside(connection, node.id, ctx, scriptsOn);
    const leaves = beside.some(
      ({ router, hosts }) =>
        router.kind === 'pgbouncer' &&
        (hosts.length === 0 || hosts.some((one) => isHere(one) || ofNodes.includes(one))),
    );
    if (!leaves) return [];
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
  return (await Promise.all(found)).flat();
}
