import { ActivityCancellationType, isCancellation, patched, proxyActivities } from '@temporalio/workflow';
import type {
  Activities,
  ReconcileResult,
  ReconcileInput,
  BackupWorkerActivities,
  TakeoverResult,
} from '../../core/run/activities.js';
import { withMonitor } from '../engine/monitor.js';
import { toRunFailure, now } from '../engine/failure.js';
import { addEvent, notBefore } from '../engine/record.js';
import type { Run } from '../engine/run.js';
import { withAuthorization } from '../engine/authorization.js';

/*
 * Schedules backup workers for a switchover. Writes are blocked between fencing and promotion, so a backup
 * worker takes over from a crashed worker sooner than Temporal's heartbeat timeout would allow. `standBy` is
 * the stored activity name and does not refer to a database standby.
 *
 * A backup worker is another rollgate worker process, reached through its private task queue. `withMonitor`
 * runs the backup activities until the switchover returns, and then cancels them.
 */

/** Backup workers are optional, so their activities are not retried. */
const noRetry = {
  cancellationType: ActivityCancellationType.TRY_CANCEL,
  retry: { maximumAttempts: 1 },
} as const;
const { findStandBys } = proxyActivities<Activities>({ ...noRetry, startToCloseTimeout: '3s' });
const { standBy } = proxyActivities<BackupWorkerActivities>({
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
  const reportUnavailable = (error: unknown): [] => {
    if (!isCancellation(error))
      addEvent(
        run,
        'step',
        `A backup worker is unavailable for this switchover: ${toRunFailure(error).message}`,
      );
    return [];
  };
  const queues = await findStandBys
    .executeWithOptions({ summary: 'Find backup workers for the switchover' }, [{ runId: input.runId }])
    .catch(reportUnavailable);
  if (queues.length > 0 && patched('backup-workers-connect')) await connectBackupWorkers(queues, input);
  const scheduledAt = now();
  const takeovers: TakeoverResult[] = [];
  const runBackup = async (taskQueue: string): Promise<void> => {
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
  };
  // Schedule the switchover first, because backup workers identify it by its lower activity ID.
  const pending = switchover();
  const last = await withMonitor(
    () => Promise.all(queues.map((queue) => runBackup(queue).catch(reportUnavailable))),
    () => pending,
  );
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
  // A worker that is unavailable is reported when it is asked to monitor the switchover.
  await Promise.allSettled(
    queues.map((taskQueue) =>
      standBy.executeWithOptions({ ...options, taskQueue }, [
        withAuthorization({ ...input, move: undefined }),
      ]),
    ),
  );
}

const describeTakeover = ({ silent, by, waiting }: TakeoverResult): string =>
  `Backup worker ${by} took over the switchover from unresponsive worker ${silent}${waiting === undefined ? '' : ` but could not finish it: ${waiting}`}`;
