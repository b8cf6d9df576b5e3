import { isNotTried, type Obstacle } from '../view.js';

/**
 * Removes duplicates from the blockers (obstacles) that prevent a run. `NOT_TRIED` means that a preflight
 * check could not run because the node did not respond. Several checks may report that, so only the first is
 * kept for each node. The hosts of several nodes can also report the same blocker of the whole cluster.
 */
export const distinctObstacles = (obstacles: readonly Obstacle[]): Obstacle[] =>
  obstacles.filter(
    (o, i) =>
      obstacles.findIndex(
        (p) => p.code === o.code && p.node === o.node && (isNotTried(o) || p.message === o.message),
      ) === i,
  );
