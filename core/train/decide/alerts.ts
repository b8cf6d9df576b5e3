import type { ClusterProgress } from '../state.js';
import { type Draft, progressOf, updateCluster } from './draft.js';

/* Each problem of a cluster raises one alert. The marks are stored in the cluster's `known` list. */

const notified = 'told' as const;

/** A halt also notifies operators. Returns false if that cause was already recorded. */
export function recordHaltCauseOnce(
  draft: Draft,
  cluster: string,
  cause: 'failed' | 'lost' | 'gap',
): boolean {
  const { known = [] } = progressOf(draft, cluster);
  if (known.includes(cause)) return false;
  updateCluster(draft, cluster, { known: [...new Set([...known, cause, notified])] });
  return true;
}

export const wasReported = ({ known = [] }: ClusterProgress): boolean => known.includes(notified);

// Each of the following is an update to a cluster's progress.
export const markReported = ({ known = [] }: ClusterProgress) => ({ known: [...known, notified] });
export const markUnreported = ({ known }: ClusterProgress) => ({
  known: known?.filter((k) => k !== notified),
});
/** The probe's results do not change with the phase of a run. */
export const onlyProbeAlerts = ({ known = [] }: ClusterProgress) => {
  const kept = known.filter((k) => k === 'lost' || k === 'gap');
  return { known: kept.length > 0 ? kept : undefined };
};
export const clearedAlerts = { known: undefined };
