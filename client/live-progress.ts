import type { WorkflowExecutionDescription } from '@temporalio/client';
import type { LoadedDataConverter } from '@temporalio/common';
import type { RunState } from '../core/index.js';
import { asStale, dataActivities, type DataProgress } from '../core/run/progress.js';
import { heartbeatDetailsOf, type PendingActivity } from './heartbeat-details.js';
import { kindOf } from '../core/kinds/registry.js';

/** `PENDING_ACTIVITY_STATE_SCHEDULED` in Temporal's API. */
const scheduled = 1;

const awaitsRetry = ({ state, attempt }: PendingActivity): boolean =>
  Number(state) === scheduled && (attempt ?? 1) > 1;

/**
 * Replaces the progress in the state with the more recent progress in an activity's heartbeat. The progress is
 * stale while all activities that could advance it wait for a retry.
 */
export async function withLiveProgress(
  state: RunState,
  { raw }: Pick<WorkflowExecutionDescription, 'raw'>,
  converter: LoadedDataConverter,
): Promise<RunState> {
  const pending = raw.pendingActivities?.filter((a) => dataActivities.includes(a.activityType?.name ?? ''));
  if (!pending?.length) return state;
  // An activity that measures its own progress never runs concurrently with another of these.
  const details = await heartbeatDetailsOf<{ dataProgress?: DataProgress[] }>(pending[0], converter);
  const progress = details?.dataProgress ?? state.dataProgress ?? [];
  if (progress.length === 0) return { ...state, dataProgress: undefined };
  const dataProgress = pending.every(awaitsRetry) ? progress.map(asStale) : progress;
  const live = { ...state, dataProgress };
  return (details?.dataProgress && kindOf(live).withMeasuredProgress?.(live, progress)) ?? live;
}
