import { kindOf } from '../kinds/registry.js';
import type { RunState } from './state.js';

export function describeUndo(state: RunState): string | undefined {
  if (state.status.kind === 'ended' || state.direction === 'back' || state.nodes.length === 0)
    return undefined;
  const undo = kindOf(state).undo(state);
  return undo === undefined ? undefined : `Rollback: ${undo}`;
}
