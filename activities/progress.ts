import type { Context } from '@temporalio/activity';
import { messageOf } from '../core/index.js';
import {
  createMeter,
  type DataProgress,
  dataProgressSignal,
  type Measurement,
  type Meter,
} from '../core/run/progress.js';

const minSignalIntervalMs = 10_000;
const signalTimeoutMs = 10_000;

/**
 * Implements `EffectContext.progress` for one activity attempt. Every measurement goes into the next heartbeat,
 * where clients read it. A workflow cannot read heartbeats, so it receives signals for the Temporal UI. Their
 * interval grows with the duration of the activity, which keeps the history short.
 */
export function createProgressReporter(
  context: Context,
  addToHeartbeats: (progress: readonly DataProgress[]) => void,
): (measurements: readonly Measurement[]) => void {
  const { scheduledTimestampMs, currentAttemptScheduledTimestampMs: attemptAt } = context.info;
  let meters = new Map<string, Meter>();
  let signaledAt = Date.now();
  let isShown = false;
  const startedAt = signaledAt - (attemptAt - scheduledTimestampMs);
  return (measurements) => {
    const now = Date.now();
    const previous = meters;
    meters = new Map();
    const progress = measurements.map((measurement) => {
      const meter = previous.get(measurement.id) ?? createMeter();
      meters.set(measurement.id, meter);
      return meter(measurement, now);
    });
    addToHeartbeats(progress);
    const isDue = now - signaledAt >= Math.max(minSignalIntervalMs, (now - startedAt) / 50);
    if (progress.length === 0 ? !isShown : !isDue) return;
    signaledAt = now;
    isShown = progress.length > 0;
    signalWorkflow(context, progress).catch((error: unknown) => {
      context.log.warn(`could not send progress to the workflow: ${messageOf(error)}`);
    });
  };
}

async function signalWorkflow({ client, info }: Context, progress: readonly DataProgress[]): Promise<void> {
  if (!info.workflowExecution) return;
  const { workflowId, runId } = info.workflowExecution;
  await client.withDeadline(Date.now() + signalTimeoutMs, () =>
    client.workflow.getHandle(workflowId, runId).signal(dataProgressSignal, progress),
  );
}
