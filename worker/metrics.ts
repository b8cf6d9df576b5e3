import type { Client } from '@temporalio/client';
import type { MetricMeter } from '@temporalio/common';
import type { Logger } from 'pino';
import { messageOf, waitingPhases, workflowIdOf } from '../core/index.js';
import { type TrainStatus, trainWorkflowType } from '../core/train/state.js';
import { attributeOf } from '../temporal/runs.js';
import { sleepUnlessAborted } from '../util/poll.js';
import { launchMemoOf } from '../core/api/launch.js';

const updateIntervalMs = 15_000;

/**
 * Every status has a series even when its count is zero, so that an alert can detect the change from 0 to 1.
 */
const statuses = ['running', 'waiting', 'waiting-for-person', 'paused', 'halted'] satisfies (
  TrainStatus | 'waiting-for-person'
)[];

/**
 * Updates the Prometheus gauges of active runs and release trains until the signal is aborted. The counts
 * come from Temporal, because a worker's local state becomes stale when another worker takes over a run.
 */
export async function publishMetrics(
  client: Client,
  taskQueue: string,
  meter: MetricMeter,
  logger: Logger,
  signal: AbortSignal,
): Promise<void> {
  const gauge = (name: string, description: string) => meter.createGauge(name, 'int', undefined, description);
  const runs = gauge('rollgate_runs', 'Number of runs in progress, by phase');
  const trains = gauge('rollgate_trains', 'Number of release trains in progress, by status');
  const updatedAt = gauge(
    'rollgate_counted_timestamp_seconds',
    'Unix time at which the run and release train counts were last read from Temporal',
  );
  while (!signal.aborted) {
    try {
      const [runPhases, trainStatuses] = [[] as string[], [] as string[]];
      for await (const info of client.workflow.list({
        // Workflows on other task queues may use a different payload codec.
        query: `ExecutionStatus = 'Running' AND TaskQueue = ${JSON.stringify(taskQueue)}`,
      })) {
        if (launchMemoOf(info).launcher) continue;
        if (info.type === trainWorkflowType) trainStatuses.push(statusLabel(info.memo));
        else if (info.workflowId.startsWith(workflowIdOf('')))
          runPhases.push(phaseLabel(attributeOf(info, 'phase')));
      }
      for (const phase of [...waitingPhases, 'working', 'unknown'])
        runs.set(runPhases.filter((p) => p === phase).length, { phase });
      for (const status of statuses) trains.set(trainStatuses.filter((s) => s === status).length, { status });
      updatedAt.set(Math.floor(Date.now() / 1000));
    } catch (error) {
      logger.warn({ reason: messageOf(error) }, 'could not update the run and train metrics');
    }
    await sleepUnlessAborted(updateIntervalMs, signal);
  }
}

/** Returns the `phase` label of a run. The phase is unknown if the run has no search attributes. */
const phaseLabel = (phase: string | undefined): string =>
  phase === undefined ? 'unknown' : (waitingPhases.find((waiting) => waiting === phase) ?? 'working');

function statusLabel(memo: Record<string, unknown> | undefined): string {
  const status = statuses.find((known) => known === memo?.['status']) ?? 'running';
  return memo?.['needsPerson'] === true && ['running', 'waiting'].includes(status)
    ? 'waiting-for-person'
    : status;
}
