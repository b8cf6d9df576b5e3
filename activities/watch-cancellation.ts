import { setTimeout as delay } from 'node:timers/promises';
import type { Context } from '@temporalio/activity';
import { messageOf } from '../core/index.js';

/*
 * An activity that rarely sends a heartbeat would outlive its cancellation by up to a minute, along with its database
 * sessions. The worker therefore polls the description of the workflow, which does not count as a Temporal action.
 * The activities of one workflow execution share these requests.
 */

const pollMs = 1000;
const requestTimeoutMs = 10_000;
/** `PENDING_ACTIVITY_STATE_STARTED` in Temporal's API. A cancellation request changes the state. */
const started = 2;

type Watchers = Map<Context, () => void>;

const watchersByRunId = new Map<string, Watchers>();

/**
 * Calls `onUnwanted` after each poll that finds the activity canceled, retried elsewhere, or its workflow closed.
 * @returns A function that stops watching.
 */
export function watchCancellation(context: Context, onUnwanted: () => void): () => void {
  const runId = context.info.workflowExecution?.runId ?? '';
  const watchers = watchersByRunId.get(runId) ?? new Map<Context, () => void>();
  watchers.set(context, onUnwanted);
  if (!watchersByRunId.has(runId)) {
    watchersByRunId.set(runId, watchers);
    void pollExecution(context, runId, watchers);
  }
  return () => void watchers.delete(context);
}

async function pollExecution(context: Context, runId: string, watchers: Watchers): Promise<void> {
  let isFailing = false;
  for (;;) {
    await delay(pollMs, undefined, { ref: false });
    if (watchers.size === 0) break;
    try {
      for (const activity of await findUnwanted(context, [...watchers.keys()]))
        if (!activity.cancellationSignal.aborted) watchers.get(activity)?.();
      isFailing = false;
    } catch (error) {
      if (!isFailing && watchers.size > 0)
        context.log.warn(`could not check for canceled activities: ${messageOf(error)}`);
      isFailing = true;
    }
  }
  watchersByRunId.delete(runId);
}

async function findUnwanted({ client, info }: Context, activities: readonly Context[]): Promise<Context[]> {
  const request = { namespace: client.options.namespace, execution: info.workflowExecution };
  const description = await client.withDeadline(Date.now() + requestTimeoutMs, () =>
    client.workflowService.describeWorkflowExecution(request),
  );
  const pending = description.workflowExecutionInfo?.closeTime ? [] : description.pendingActivities;
  return activities.filter(
    ({ info: { activityId, attempt } }) =>
      !pending.some(
        (p) => p.activityId === activityId && p.attempt === attempt && Number(p.state) === started,
      ),
  );
}
