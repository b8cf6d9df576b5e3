import { kindOf } from '../kinds/registry.js';
import type { RunState } from './state.js';

/**
 * Returns `undefined` if the run has ended, is already rolling back, has no plan yet, or is of a kind that
 * describes no rollback.
 */
export function describeUndo(state: RunState): string | undefined {
  if (state.status.kind === 'ended' || state.direction === 'back' || state.nodes.length === 0)
    return undefined;
  const undo = kindOf(state).undo(state);
  return undo === undefined ? undefined : `Rollback: ${undo}`;
}
