import type { RoutingState } from '../../core/index.js';

export function combineStates(states: readonly RoutingState[]): RoutingState {
  const distinct = [...new Set(states.filter((s) => s !== 'not-managed'))];
  return distinct.length > 1 ? 'unknown' : (distinct[0] ?? 'not-managed');
}
