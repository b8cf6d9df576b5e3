import { Context } from '@temporalio/activity';
import type { Connection } from '@temporalio/client';
import proto from '@temporalio/proto';
import type { AttemptStatus, ReadAttemptStatus } from '../activities/switchover/backup-worker.js';
import { workerIdentity, workerName } from '../adapters/temporal/worker-identity.js';

/*
 * Backup workers monitor both `settlePrimary` and `fenceSide`, the cutover of a major upgrade, which counts
 * as a switchover here.
 */

type Pending = proto.temporal.api.workflow.v1.IPendingActivityInfo;

const { TaskQueueType, PendingActivityState } = proto.temporal.api.enums.v1;
const { PENDING_ACTIVITY_STATE_SCHEDULED: scheduled, PENDING_ACTIVITY_STATE_STARTED: started } =
  PendingActivityState;
const requestTimeoutMs = 2000;
const monitoredActivities = ['settlePrimary', 'fenceSide'];
const backupActivities = ['standBy', 'standByCutover'];
/**
 * One of the selected workers may perform the switchover itself, and another may have stopped, because
 * Temporal lists a worker for five minutes after its last poll.
 */
const maxBackupWorkers = 3;

/**
 * Each worker has a private queue. On the shared queue, all backup tasks could go to the worker that crashes.
 */
export const backupQueue = (taskQueue: string, identity: string): string =>
  `${taskQueue}-stand-by-${workerName(identity)}`;

export async function listBackupQueues(
  connection: Connection,
  namespace: string,
  taskQueue: string,
): Promise<string[]> {
  const { pollers } = await connection.withDeadline(Date.now() + requestTimeoutMs, () =>
    connection.workflowService.describeTaskQueue({
      namespace,
      taskQueue: { name: taskQueue },
      taskQueueType: TaskQueueType.TASK_QUEUE_TYPE_ACTIVITY,
    }),
  );
  const latest = pollers
    .toSorted((a, b) => toMs(b.lastAccessTime) - toMs(a.lastAccessTime))
    .slice(0, maxBackupWorkers);
  return latest.length < 2 ? [] : latest.map(({ identity }) => backupQueue(taskQueue, identity ?? ''));
}

export const attemptStatusReader =
  (connection: Connection, namespace: string): ReadAttemptStatus =>
  async () => {
    const { activityId, workflowExecution: execution } = Context.current().info;
    const { pendingActivities, workflowExecutionInfo } = await connection.withDeadline(
      Date.now() + requestTimeoutMs,
      () => connection.workflowService.describeWorkflowExecution({ namespace, execution }),
    );
    // A terminated workflow still lists its pending activities.
    if (workflowExecutionInfo?.closeTime) return 'over';
    return attemptStatusOf(sequenceOf(activityId), pendingActivities, workerIdentity());
  };

/**
 * Derives the status of the switchover from the pending activities. `over` means that this worker cannot take
 * over: the first attempt is no longer running, or runs in this process.
 *
 * Otherwise, `heardAt` is the last heartbeat of that attempt or of a backup worker that was scheduled
 * earlier. The fencing token is greater than theirs, but less than that of Temporal's next attempt.
 * @param ownId - The ID of the calling activity. A workflow numbers its activities in scheduling order.
 */
export function attemptStatusOf(ownId: number, pending: readonly Pending[], worker: string): AttemptStatus {
  const earlier = pending.filter((a) => sequenceOf(a.activityId) < ownId);
  const switchover = earlier.find((a) => monitoredActivities.includes(a.activityType?.name ?? ''));
  if (switchover?.state === scheduled) return 'queued';
  if (switchover?.state !== started || switchover.attempt !== 1) return 'over';
  if (workerName(switchover.lastWorkerIdentity) === workerName(worker)) return 'over';
  // A backup task in the process that runs the switchover cannot take over, so its heartbeats do not count.
  const backups = earlier.filter(
    (a) =>
      backupActivities.includes(a.activityType?.name ?? '') &&
      a.lastWorkerIdentity !== switchover.lastWorkerIdentity,
  );
  return {
    workers: { silent: workerName(switchover.lastWorkerIdentity), by: workerName(worker) },
    heardAt: Math.max(
      ...[switchover, ...backups].flatMap((a) => [toMs(a.lastStartedTime), toMs(a.lastHeartbeatTime)]),
    ),
    // Tokens are timestamps in milliseconds. Adding the difference of the activity IDs gives each backup
    // worker a distinct token, in scheduling order, just after the start of the first attempt.
    token: toMs(switchover.lastStartedTime) + ownId - sequenceOf(switchover.activityId),
  };
}

const toMs = (time: Pending['lastStartedTime']): number =>
  Number(time?.seconds ?? 0) * 1000 + Math.floor((time?.nanos ?? 0) / 1e6);

/** An activity ID starts with its sequence number. Embedded workers append the run ID. */
const sequenceOf = (activityId: string | null | undefined): number => Number.parseInt(activityId ?? '', 10);
