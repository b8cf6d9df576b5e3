import type { WorkflowExecutionDescription } from '@temporalio/client';
import type { LoadedDataConverter } from '@temporalio/common';
import { optionalTsToMs } from '@temporalio/common/time';
import type { NodeChange, RunState, TimelineEvent } from '../core/index.js';
import { changeText } from '../core/run/wording.js';
import { heartbeatDetailsOf } from './heartbeat-details.js';

/**
 * Adds the events of a switchover in progress to the timeline. A single activity performs the whole
 * switchover, so the workflow records its events only afterward. Until then, they are available from the
 * activity's heartbeats.
 */
export async function withLiveEvents(
  state: RunState,
  { raw }: Pick<WorkflowExecutionDescription, 'raw'>,
  converter: LoadedDataConverter,
): Promise<RunState> {
  const activity = raw.pendingActivities?.find(({ activityType }) => activityType?.name === 'settlePrimary');
  const details = await heartbeatDetailsOf<{ changes?: NodeChange[] }>(activity, converter);
  if (!details?.changes) return state;
  const scheduledAt = optionalTsToMs(activity?.scheduledTime) ?? Infinity;
  // An earlier switchover can have events with the same text. The times cannot be compared for equality,
  // because the workflow corrects them if the worker's clock is skewed.
  const isRecorded = ({ at, text }: TimelineEvent): boolean =>
    state.timeline.some((e) => e.text === text && Date.parse(e.at) >= Math.min(Date.parse(at), scheduledAt));
  const events = details.changes
    .flatMap((change): TimelineEvent[] => {
      const { at, node } = change;
      if (at === undefined) return [];
      return [{ at, kind: 'switchover', step: state.step, node, text: changeText(change) }];
    })
    // The activity may have finished between the description and the status query.
    .filter((event) => !isRecorded(event));
  return { ...state, timeline: [...state.timeline, ...events] };
}
