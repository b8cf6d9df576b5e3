import { asObstacle } from '../core/as-obstacle.js';
import type { ClusterSpec, EffectContext, NodeId, Obstacle } from '../core/index.js';
import { withOnly } from '../core/with-only.js';
import type { ActivityDependencies } from './effect.js';

/** Obstacles that the router names. A router that does not answer is an obstacle itself. */
export async function inRouting(
  { router }: Pick<ActivityDependencies, 'router'>,
  cluster: ClusterSpec,
  ctx: EffectContext,
  migrates = false,
): Promise<readonly Obstacle[]> {
  try {
    return (await router(cluster).obstacles?.(cluster, ctx, migrates)) ?? [];
  } catch (error) {
    ctx.signal.throwIfAborted();
    return [asObstacle(error)];
  }
}

const isLogin = ({ code }: Obstacle): boolean => code === 'ROUTER_NO_LOGIN';

/** A router has to know every node, but cannot log in on one that does not run: a failed login counts only at `nodes`. */
export async function withLoginsAt(
  nodes: readonly NodeId[],
  cluster: ClusterSpec,
  obstaclesOf: (cluster: ClusterSpec) => Promise<readonly Obstacle[]>,
): Promise<readonly Obstacle[]> {
  const found = await obstaclesOf(cluster);
  if (!found.some(isLogin)) return found;
  const there = await obstaclesOf(withOnly(cluster, nodes));
  return [
    ...found.filter((o) => !isLogin(o)),
    ...there.filter((o) => isLogin(o) || o.code === 'ROUTER_UNREACHABLE'),
  ];
}
