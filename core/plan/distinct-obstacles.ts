import { isNotTried, type Obstacle } from '../view.js';

/** Several checks may find that the same node does not answer. Report that once. */
export const distinctObstacles = (obstacles: readonly Obstacle[]): Obstacle[] =>
  obstacles.filter(
    (o, i) => !isNotTried(o) || obstacles.findIndex((p) => isNotTried(p) && p.node === o.node) === i,
  );
