import {
  ActivityCancellationType,
  isCancellation,
  log,
  patched,
  proxyActivities,
} from '@temporalio/workflow';
import type { SideSwitch } from '../../core/kinds/major-upgrade/state.js';
import type { Activities, BackupWorkerActivities } from '../../core/run/all-activities.js';
import type { ReconcileResult, ReconcileInput, TakeoverResult } from '../../core/run/activities.js';
import type { CutoverTakeover } from '../../core/kinds/major-upgrade/activities.js';
import { withMonitor } from '../engine/monitor.js';
import { toRunFailure, now } from '../engine/failure.js';
import { addEvent, notBefore } from '../engine/record.js';
import type { Run } from '../engine/run.js';
import { withAuthorization } from '../engine/authorization.js';

/*
 * Writes are blocked between fencing and promotion, so a backup worker takes over from a crashed worker
 * sooner than Temporal's heartbeat timeout would allow.
 */

/** Backup workers are optional, so their activities are not retried. */
const noRetry = {
  cancellationType: ActivityCancellationType.TRY_CANCEL,
  retry: { maximumAttempts: 1 },
} as const;
const { findStandBys } = proxyActivities<Activities>({ ...noRetry, startToCloseTimeout: '3s' });
const { connectBackupWorker, standBy, standByCutover } = proxyActivities<BackupWorkerActivities>({
  ...noRetry,
  startToCloseTimeout: '5m',
  heartbeatTimeout: '5m',
});

/**
 * Runs `switchover` while backup workers monitor it. Returns its result, merged with the changes (`did`) of
 * any worker that took over.
 */
export async function withBackupWorkers(
  run: Run,
  input: ReconcileInput,
  switchover: () => Promise<ReconcileResult>,
): Promise<ReconcileResult> {
  // Histories from earlier releases do not contain backup workers.
  if (!patched('workers-stand-by')) return switchover();
  const queues = await findBackupQueues(run, input.runId);
  if (queues.length > 0 && patched('backup-workers-connect')) await connectBackupWorkers(queues, input);
  const scheduledAt = now();
  const takeovers: TakeoverResult[] = [];
  const last = await monitorFrom(run, queues, switchover, async (taskQueue) => {
    const summary = 'Take over the switchover if the active worker fails';
    const result = await standBy.executeWithOptions({ summary, taskQueue }, [withAuthorization(input)]);
    // This worker did not take over.
    if (!result) return;
    takeovers.push(result);
    addEvent(
      run,
      'switchover',
      describeTakeover(result),
      undefined,
      notBefore(scheduledAt, result.did[0]?.at ?? result.promotedAt),
    );
  });
  // After a takeover, Temporal still retries the original activity. Its result (`last`) has the final state,
  // but a backup worker may have performed the fencing or promotion.
  const results = [...takeovers, last];
  const { fenced } = results.find((s) => s.fenced) ?? last;
  const { promotedAt } = results.findLast((s) => s.promotedAt !== undefined) ?? last;
  const [first] = takeovers;
  const takeover = first && { silent: first.silent, by: first.by };
  return { ...last, fenced, promotedAt, takeover, did: results.flatMap((s) => s.did) };
}

/** Lets the backup workers log in to the hosts before writes are blocked. */
async function connectBackupWorkers(queues: readonly string[], input: ReconcileInput): Promise<void> {
  const options = { summary: 'Connect a backup worker to the hosts', scheduleToCloseTimeout: '3s' } as const;
  const connect = (taskQueue: string): Promise<void> =>
    connectBackupWorker
      .executeWithOptions({ ...options, taskQueue }, [withAuthorization(input)])
      // The timeline reports a worker that is still unavailable when it is asked to monitor the switchover.
      .catch((error: unknown) => {
        log.warn('could not connect a backup worker', { taskQueue, reason: toRunFailure(error).message });
      });
  await Promise.all(queues.map(connect));
}

const describeTakeover = ({ silent, by, waiting }: TakeoverResult): string =>
  `Backup worker ${by} took over the switchover from unresponsive worker ${silent}${waiting === undefined ? '' : ` but could not finish it: ${waiting}`}`;

/**
 * Runs `fence`, the call to `fenceSide`, while backup workers monitor it. They only end the write pause, so
 * the result always comes from `fence`.
 */
export async function withCutoverBackupWorkers<T>(
  run: Run,
  input: Parameters<BackupWorkerActivities['standByCutover']>[0],
  record: SideSwitch,
  fence: () => Promise<T>,
): Promise<T> {
  if (!patched('workers-stand-by-cutover')) return fence();
  return monitorFrom(run, await findBackupQueues(run, input.runId), fence, async (taskQueue) => {
    const summary = 'End the write pause if the active worker fails';
    const result = await standByCutover.executeWithOptions({ summary, taskQueue }, [
      withAuthorization(input),
    ]);
    if (!result) return;
    record.takeover ??= { silent: result.silent, by: result.by };
    addEvent(run, 'migration', describeCutoverTakeover(result));
  });
}

function describeCutoverTakeover(result: CutoverTakeover): string {
  const takeover = `Backup worker ${result.by} took over from unresponsive worker ${result.silent}`;
  if ('failure' in result) return `${takeover} but could not resume writes: ${result.failure}`;
  const routingError = result.clients?.error;
  return routingError === undefined
    ? `${takeover} and resumed writes on ${result.node}`
    : `${takeover} but could not route client connections to ${result.node}: ${routingError}`;
}

const findBackupQueues = (run: Run, runId: string): Promise<readonly string[]> =>
  findStandBys
    .executeWithOptions({ summary: 'Find backup workers for the switchover' }, [{ runId }])
    .catch((error: unknown) => reportUnavailable(run, error));

function monitorFrom<T>(
  run: Run,
  queues: readonly string[],
  monitored: () => Promise<T>,
  runBackup: (taskQueue: string) => Promise<void>,
): Promise<T> {
  // Schedule the monitored activity first, because backup workers identify it by its lower activity ID.
  const pending = monitored();
  return withMonitor(
    () =>
      Promise.all(
        queues.map((queue) => runBackup(queue).catch((error: unknown) => reportUnavailable(run, error))),
      ),
    () => pending,
  );
}

function reportUnavailable(run: Run, error: unknown): [] {
  if (!isCancellation(error))
    addEvent(
      run,
      'step',
      `A backup worker is unavailable for this switchover: ${toRunFailure(error).message}`,
    );
  return [];
}
