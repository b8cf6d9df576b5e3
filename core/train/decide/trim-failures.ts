import type { IndexedDraft } from './index-clusters.js';
import { progressOf, currentStatus } from './draft.js';

/*
 * A release train upgrades many clusters in waves, with one run (upgrade workflow) per cluster. Its state
 * must fit in a Temporal payload. `draft` is the state update under construction. `draft.notable` lists the
 * clusters that are in progress or have a problem. `refused` means that a cluster's plan failed its checks,
 * and `skipped` that an operator excluded it.
 */

const maxDetailedFailures = 30;

/**
 * Limits the size of a release train's state by keeping the details of only the first 30 failed clusters,
 * preferring those not skipped. The details of the others remain available in their runs. Call this function
 * after the decision has reported the failures.
 */
export function trimFailures(draft: IndexedDraft): void {
  const detailed = draft.notable.filter(({ name }) => {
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
