import { isNotTried, type Obstacle } from '../view.js';

/**
 * Several checks may report `NOT_TRIED`, so only the first is kept for each node. The hosts of several nodes
 * can also report the same blocker of the whole cluster.
 */
export function distinctObstacles(obstacles: readonly Obstacle[]): Obstacle[] {
  const distinct = new Map<string, Obstacle>();
  for (const obstacle of obstacles) {
    const key = JSON.stringify(isNotTried(obstacle) ? [obstacle.node] : obstacle);
    if (!distinct.has(key)) distinct.set(key, obstacle);
  }
  return [...distinct.values()];
}
