import type { NodeId } from '../../view.js';
import type { FormationState } from './state.js';

/**
 * As in the workflow, a rollback depends on how far the seed has been converted. See R-SAGA 6 in
 * test/RULES.md.
 */
export function describeFormationRollback(seed: NodeId, { mode, kept }: FormationState): string {
  switch (mode) {
    case 'standalone':
      return `nothing to undo; ${seed} is still a standalone node`;
    case 'preparing':
      return `reverts ${seed} to a standalone node with its original data; point of no return: the end of step init/${seed}`;
    case 'seeded':
    case 'cluster':
      return `not possible, because ${seed} has been converted${kept === undefined ? '' : ` (its original data is retained at ${kept})`}; to remove members, use \`rollgate form remove-member\``;
  }
}
