import type { Client } from '@temporalio/client';
import type { MetricMeter } from '@temporalio/common';
import type { Logger } from 'pino';
import { messageOf, waitingPhases, workflowIdOf } from '../core/index.js';
import { type TrainStatus, trainWorkflowType } from '../core/train/state.js';
import { attributeOf } from '../temporal/runs.js';
import { sleepUnlessAborted } from '../util/poll.js';

const countEveryMs = 15_000;

/** Each has a series from the start, so that an alarm sees 0 become 1. */
const statuses = ['running', 'waiting', 'waiting-for-person', 'paused', 'halted'] satisfies (
  TrainStatus | 'waiting-for-person'
)[];

/**
 * Count the runs and trains of a task queue that are in progress, until told to stop. They are counted at Temporal: what a worker
 * itself knows goes stale when another one takes a run over.
 */
export async function countOpen(
  client: Client,
  taskQueue: string,
  meter: MetricMeter,
  logger: Logger,
  signal: AbortSignal,
): Promise<void> {
  const gauge = (name: string, description: string) => meter.createGauge(name, 'int', undefined, description);
  const runs = gauge('rollgate_runs', 'Number of runs in progress, by phase');
  const trains = gauge('rollgate_trains', 'Number of release trains in progress, by status');
  const counted = gauge(
    'rollgate_counted_timestamp_seconds',
    'Unix time at which the run and release train counts were last read from Temporal',
  );
  while (!signal.aborted) {
    try {
      const [ofRuns, ofTrains] = [[] as string[], [] as string[]];
      for await (const open of client.workflow.list({
        // Those of another task queue may have another codec.
        query: `ExecutionStatus = 'Running' AND TaskQueue = ${JSON.stringify(taskQueue)}`,
      })) {
        if (open.type === trainWorkflowType) ofTrains.push(statusIn(open.memo));
        else if (open.workflowId.startsWith(workflowIdOf('')))
          ofRuns.push(phaseOf(attributeOf(open, 'phase')));
      }
      for (const phase of [...waitingPhases, 'working', 'unknown'])
        runs.set(ofRuns.filter((p) => p === phase).length, { phase });
      for (const status of statuses) trains.set(ofTrains.filter((s) => s === status).length, { status });
      counted.set(Math.floor(Date.now() / 1000));
    } catch (error) {
      logger.warn({ reason: messageOf(error) }, 'could not update the run and train metrics');
    }
    await sleepUnlessAborted(countEveryMs, signal);
  }
}

/** A run without search attributes does not tell its phase to a list. */
const phaseOf = (phase: string | undefined): string =>
  phase === undefined ? 'unknown' : (waitingPhases.find((waiting) => waiting === phase) ?? 'working');

function statusIn(memo: Record<string, unknown> | undefined): string {
  const status = statuses.find((known) => known === memo?.['status']) ?? 'running';
  return memo?.['needsPerson'] === true && ['running', 'waiting'].includes(status)
    ? 'waiting-for-person'
    : status;
}
