import { Context } from '@temporalio/activity';
import type { Connection } from '@temporalio/client';
import proto from '@temporalio/proto';
import type { Ahead, LookAhead } from '../activities/switchover/stand-by.js';
import { workerIdentity, workerName } from './worker-identity.js';

type Pending = proto.temporal.api.workflow.v1.IPendingActivityInfo;

const { TaskQueueType, PendingActivityState } = proto.temporal.api.enums.v1;
const { PENDING_ACTIVITY_STATE_SCHEDULED: scheduled, PENDING_ACTIVITY_STATE_STARTED: started } =
  PendingActivityState;
const answerMs = 2000;
/** One of them may move the primary itself, and one may be gone: Temporal lists a worker for five minutes more. */
const most = 3;

/** On the queue that all share, every task may go to the worker that dies. */
export const standByQueue = (taskQueue: string, identity: string): string =>
  `${taskQueue}-stand-by-${workerName(identity)}`;

/** The queues of the workers that have asked for work last. */
export async function standBysOf(
  connection: Connection,
  namespace: string,
  taskQueue: string,
): Promise<string[]> {
  const { pollers } = await connection.withDeadline(Date.now() + answerMs, () =>
    connection.workflowService.describeTaskQueue({
      namespace,
      taskQueue: { name: taskQueue },
      taskQueueType: TaskQueueType.TASK_QUEUE_TYPE_ACTIVITY,
    }),
  );
  const latest = pollers.toSorted((a, b) => msOf(b.lastAccessTime) - msOf(a.lastAccessTime)).slice(0, most);
  return latest.length < 2 ? [] : latest.map(({ identity }) => standByQueue(taskQueue, identity ?? ''));
}

/** For the activity in which it is called. */
export const lookAhead =
  (connection: Connection, namespace: string): LookAhead =>
  async () => {
    const { activityId, workflowExecution: execution } = Context.current().info;
    const { pendingActivities, workflowExecutionInfo } = await connection.withDeadline(
      Date.now() + answerMs,
      () => connection.workflowService.describeWorkflowExecution({ namespace, execution }),
    );
    // A run that was terminated goes on listing its activities.
    if (workflowExecutionInfo?.closeTime) return 'over';
    return aheadOf(Number(activityId), pendingActivities, workerIdentity());
  };

/** @param own a workflow numbers its activities in the order of its calls */
export function aheadOf(own: number, pending: readonly Pending[], worker: string): Ahead {
  const before = pending.filter((a) => Number(a.activityId) < own);
  const mover = before.find((a) => a.activityType?.name === 'settlePrimary');
  if (mover?.state === scheduled) return 'queued';
  if (mover?.state !== started || mover.attempt !== 1 || mover.lastWorkerIdentity === worker) return 'over';
  const others = before.filter(
    (a) => a.activityType?.name === 'standBy' && a.lastWorkerIdentity !== mover.lastWorkerIdentity,
  );
  return {
    workers: { silent: workerName(mover.lastWorkerIdentity), by: workerName(worker) },
    heardAt: Math.max(
      ...[mover, ...others].flatMap((a) => [msOf(a.lastStartedTime), msOf(a.lastHeartbeatTime)]),
    ),
    token: msOf(mover.lastStartedTime) + own - Number(mover.activityId),
  };
}

const msOf = (time: Pending['lastStartedTime']): number =>
  Number(time?.seconds ?? 0) * 1000 + Math.floor((time?.nanos ?? 0) / 1e6);
