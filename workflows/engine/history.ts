import { patched, workflowInfo } from '@temporalio/workflow';

/*
 * Monitors and requests add to the workflow history while a run waits. A wait therefore ends when the history is
 * long, so that the run can continue as new. `safe-point.ts` describes how the wait is resumed.
 */

/** Returns false when replaying an earlier release, whose waits neither slowed their monitors nor continued as new. */
export const supportsIdleWaits = (): boolean => patched('waits-are-idle');

/** By default, Temporal suggests continue-as-new at 4,096 events or 4 MiB. */
export const isHistoryLong = (): boolean => workflowInfo().continueAsNewSuggested;

/** Returns whether the history has reached half of the size at which Temporal terminates the workflow. */
export function isHistoryCritical(): boolean {
  const { historyLength, historySize } = workflowInfo();
  return historyLength >= 25_600 || historySize >= 25 * 2 ** 20;
}

/** Extends the condition of a wait, so that the wait also ends at a history limit. */
export const orHistoryLimit = (isOver: () => boolean, isAtLimit = isHistoryLong): (() => boolean) =>
  supportsIdleWaits() ? () => isOver() || isAtLimit() : isOver;
