import { isAcknowledged } from '../risks.js';
import type { Obstacle } from '../view.js';

/**
 * Removes the acknowledged risks from the result of a check during a run, and turns the other risks into blockers.
 * The plan cannot have reported a risk that appeared later.
 * @param accept Absent in a rollback and in an activity that 0.2.0 scheduled. The result is then unchanged.
 */
export function enforceRisks(
  obstacles: readonly Obstacle[],
  accept: readonly string[] | undefined,
): readonly Obstacle[] {
  if (accept === undefined) return obstacles;
  return obstacles.flatMap(({ acceptAs, ...blocker }) => {
    if (acceptAs === undefined) return blocker;
    if (isAcknowledged(acceptAs, accept)) return [];
    const remedy = `${blocker.remedy} To acknowledge this risk instead, end the run and start it again with \`--accept ${acceptAs}\`.`;
    return { ...blocker, remedy };
  });
}
