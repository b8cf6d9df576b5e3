import { isNotTried, type Obstacle } from '../view.js';

/**
 * Keeps one `NOT_TRIED` blocker per node, because several preflight checks may find the same node
 * unreachable.
 */
export const distinctObstacles = (obstacles: readonly Obstacle[]): Obstacle[] =>
  obstacles.filter(
    (o, i) => !isNotTried(o) || obstacles.findIndex((p) => isNotTried(p) && p.node === o.node) === i,
  );
