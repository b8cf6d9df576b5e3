import type { RoutingState } from '../core/index.js';

/** What several say of one node, as far as they know it: half in and half out is neither. */
export function together(states: readonly RoutingState[]): RoutingState {
  const told = [...new Set(states.filter((s) => s !== 'not-managed'))];
  return told.length > 1 ? 'unknown' : (told[0] ?? 'not-managed');
}
