import { isNotTried, type Obstacle } from '../view.js';

/**
 * Removes duplicates from the blockers (obstacles) that prevent a run. `NOT_TRIED` means that a preflight
 * check could not run because the node did not respond. Several checks may report that, so only the first is
 * kept for each node. All other blockers are kept.
 */
export const distinctObstacles = (obstacles: readonly Obstacle[]): Obstacle[] =>
  obstacles.filter(
    (o, i) => !isNotTried(o) || obstacles.findIndex((p) => isNotTried(p) && p.node === o.node) === i,
  );
