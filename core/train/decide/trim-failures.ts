import { currentStatus, progressOf } from './draft.js';
import type { IndexedDraft } from './index-clusters.js';

const maxDetailedFailures = 30;

/**
 * Fits a release train's state in a Temporal payload by keeping the details of only 30 failed clusters,
 * preferring those not skipped. The details of the others remain available in their runs. Call this function
 * after the decision has reported the failures.
 */
export function trimFailures(draft: IndexedDraft): void {
  const detailed = draft.activeOrTroubled.filter(({ name }) => {
    const { status, why } = progressOf(draft, name);
    return (status === 'failed' || status === 'refused') && why !== undefined;
  });
  const skippedRank = ({ name }: { name: string }): number =>
    Number(currentStatus(draft, name) === 'skipped');
  for (const { name } of detailed
    .sort((a, b) => skippedRank(a) - skippedRank(b))
    .slice(maxDetailedFailures)) {
    const dropped = { why: undefined, runId: undefined, startedAt: undefined, tookMs: undefined };
    draft.progress.clusters[name] = { ...progressOf(draft, name), ...dropped };
  }
}
