import type { RoutingState } from '../../core/index.js';

/**
 * Combines the routing states that several proxies or backends report for one node. `not-managed` is ignored
 * unless it is the only state, and conflicting states result in `unknown`.
 */
export function combineStates(states: readonly RoutingState[]): RoutingState {
  const distinct = [...new Set(states.filter((s) => s !== 'not-managed'))];
  return distinct.length > 1 ? 'unknown' : (distinct[0] ?? 'not-managed');
}
