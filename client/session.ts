import {
  Client,
  type Connection,
  type WorkflowExecutionDescription,
  type WorkflowHandle,
} from '@temporalio/client';
import { RollgateError } from '../core/index.js';
import { loadCodec } from '../registry/codec.js';
import { connectTemporal } from '../temporal/connection.js';
import { sleepUnlessAborted, waitUntil } from '../util/poll.js';
import proto from '@temporalio/proto';

/** An open connection to Temporal, and where runs live in it. */
export interface Session {
  readonly client: Client;
  readonly connection: Connection;
  readonly namespace: string;
  readonly taskQueue: string;
}

export interface SessionSource {
  open(): Promise<Session>;
  /** Closes the connection if it was opened here; one that the caller gave stays open. */
  close(): Promise<void>;
}

/** Connects at first use, once; a connection that failed is tried anew by the next use. */
export function createSessionSource(options: {
  readonly connection?: Connection;
  readonly namespace?: string;
  readonly codec?: string;
  readonly taskQueue: string;
}): SessionSource {
  const { taskQueue } = options;
  let opening: Promise<Session> | undefined;

  async function connect(): Promise<Session> {
    const payloadCodecs = options.codec === undefined ? undefined : await loadCodec(options.codec);
    const given = options.connection;
    const { connection, namespace } = given
      ? { connection: given, namespace: 'default' }
      : await connectTemporal();
    const chosen = options.namespace ?? namespace;
    return {
      client: new Client({ connection, namespace: chosen, dataConverter: { payloadCodecs } }),
      connection,
      namespace: chosen,
      taskQueue,
    };
  }

  return {
    open: () => {
      opening ??= connect().catch((error: unknown) => {
        opening = undefined;
        throw error;
      });
      return opening;
    },
    close: async () => {
      const session = opening;
      opening = undefined;
      if (session && !options.connection) await (await session).connection.close();
    },
  };
}

const { TASK_QUEUE_TYPE_WORKFLOW } = proto.temporal.api.enums.v1.TaskQueueType;
const { PENDING_WORKFLOW_TASK_STATE_STARTED } = proto.temporal.api.enums.v1.PendingWorkflowTaskState;
const { PENDING_ACTIVITY_STATE_SCHEDULED } = proto.temporal.api.enums.v1.PendingActivityState;

/** A worker that recently polled the task queue. */
export interface WorkerSeen {
  /** The Temporal worker identity, normally `<pid>@<host> rollgate/<version>`. */
  readonly identity: string;
  /** The time of the last poll according to the Temporal server, in ISO 8601 format. */
  readonly lastSeen: string;
}

/**
 * Workers that have polled the task queue lately. Temporal forgets a poller only after five minutes, so one in
 * this list may be dead; none in it is certain.
 */
export async function workersOf(session: Session): Promise<readonly WorkerSeen[]> {
  const { pollers } = await session.connection.workflowService.describeTaskQueue({
    namespace: session.namespace,
    taskQueue: { name: session.taskQueue },
    taskQueueType: TASK_QUEUE_TYPE_WORKFLOW,
  });
  return pollers.map((p) => ({
    identity: p.identity ?? '',
    lastSeen: new Date(Number(p.lastAccessTime?.seconds ?? 0) * 1000).toISOString(),
  }));
}

export const noWorker = (session: Session, seen: string): RollgateError =>
  new RollgateError(
    'NO_WORKER',
    `no worker is available on task queue ${session.taskQueue} in namespace ${session.namespace}: ${seen}`,
    `Start a worker with: rollgate worker --task-queue ${session.taskQueue}`,
  );

/** A worker that has just been started asks for work a moment later. */
const graceMs = 2000;

/** @throws RollgateError `NO_WORKER` when nobody has polled the queue lately, nor begins to within 2 s */
export async function requireWorker(session: Session): Promise<void> {
  const isPolled = async (): Promise<boolean> => (await workersOf(session)).length > 0;
  if (!(await waitUntil(isPolled, { pollMs: 200, timeoutMs: graceMs })))
    throw noWorker(session, 'the queue has not been polled recently');
}

/** Longer than a worker needs to be started again, short enough for a person who waits. */
const unclaimedMs = 8000;

/** One attempt may be lost with its worker. */
const attemptsInVain = 3;

/**
 * Ends when one of the workflow's tasks has lain unclaimed for 8 s, because the workers in the list of pollers are dead, or
 * when they fail to run it. Measured by this process's clock alone, so that clocks need not agree.
 *
 * @returns why the workflow is to be given up; `undefined` when the signal was aborted
 */
export async function unclaimedTask(
  session: Session,
  handle: WorkflowHandle,
  signal: AbortSignal,
): Promise<RollgateError | undefined> {
  let seen = '';
  let since = performance.now();
  while (!signal.aborted) {
    const { raw } = await handle.describe();
    const failure =
      (raw.pendingWorkflowTask?.attempt ?? 0) >= attemptsInVain ? await taskFailure(handle) : undefined;
    if (failure) return failure;
    const waiting = waitingTasks(raw);
    if (waiting === '' || waiting !== seen) {
      seen = waiting;
      since = performance.now();
    }
    if (performance.now() - since >= unclaimedMs) {
      return noWorker(session, 'a queued task was not picked up within 8 s');
    }
    await sleepUnlessAborted(1000, signal);
  }
  return undefined;
}

/** What workers have said of a workflow that they cannot run. */
async function taskFailure(handle: WorkflowHandle): Promise<RollgateError | undefined> {
  const { events } = await handle.fetchHistory();
  const failed = events?.findLast((event) => event.workflowTaskFailedEventAttributes);
  const said = failed?.workflowTaskFailedEventAttributes?.failure?.message;
  if (said === undefined || said === null) return undefined;
  return new RollgateError(
    'NO_WORKER',
    `the workers could not execute workflow ${handle.workflowId}: ${said}`,
    'Use the same rollgate version and the same payload codec (--codec or ROLLGATE_CODEC) on all workers and clients.',
  );
}

/** The tasks that lie in the queue, by name; empty when there is none. */
function waitingTasks(raw: WorkflowExecutionDescription['raw']): string {
  const workflowTask = raw.pendingWorkflowTask;
  const lying = (raw.pendingActivities ?? [])
    .filter((a) => a.state === PENDING_ACTIVITY_STATE_SCHEDULED)
    .map((a) => `${a.activityId ?? ''}/${a.attempt ?? 0}`);
  if (workflowTask && workflowTask.state !== PENDING_WORKFLOW_TASK_STATE_STARTED) {
    lying.push(`workflow/${workflowTask.attempt ?? 0}`);
  }
  return lying.join(' ');
}
