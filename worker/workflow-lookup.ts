import { Context } from '@temporalio/activity';
import type { Connection } from '@temporalio/client';
import type { ActivityDependencies } from '../activities/index.js';
import { firstRunIdOf, type Holder, workflowIdOf } from '../core/index.js';
import { isWorkflowMissing } from '../adapters/temporal/errors.js';
import { kindsOfRuns } from '../adapters/temporal/runs.js';

/* A terminated run leaves its node locks behind, so only Temporal can tell whether a lock is still in use. */

const requestTimeoutMs = 10_000;

/** `otherRunning` throws if Temporal does not respond. */
export function createWorkflowLookup(
  connection: Connection,
  namespace: string,
): NonNullable<ActivityDependencies['workflows']> {
  const service = connection.workflowService;
  const request = <T>(call: () => Promise<T>): Promise<T> =>
    connection.withDeadline(Date.now() + requestTimeoutMs, call);
  const ownId = (): string => Context.current().info.workflowExecution?.workflowId ?? '';

  /** Returns the workflow ID of the lock holder. Locks written by rollgate 0.1.0 record only the run ID. */
  async function workflowIdOfLock(lock: Holder): Promise<string> {
    if (lock.workflowId !== undefined) return lock.workflowId;
    const query = `RunId = ${JSON.stringify(firstRunIdOf(lock))}`;
    const { executions } = await request(() => service.listWorkflowExecutions({ namespace, query }));
    return executions[0]?.execution?.workflowId ?? workflowIdOf(lock.cluster);
  }

  async function isOpen(workflowId: string, lock: Holder): Promise<boolean> {
    try {
      const { workflowExecutionInfo: info } = await request(() =>
        service.describeWorkflowExecution({ namespace, execution: { workflowId } }),
      );
      // The workflow ID may have been reused. Older servers do not report the first run ID.
      return !info?.closeTime && ['', firstRunIdOf(lock)].includes(info?.firstRunId ?? '');
    } catch (error) {
      if (isWorkflowMissing(error)) return false;
      throw error;
    }
  }

  return {
    ownId,
    async otherRunning(lock) {
      const { workflowType = '' } = Context.current().info;
      // A read-only planning workflow has its own ID. Use the ID that the planned run would have instead.
      const callerId = kindsOfRuns.has(workflowType) ? ownId() : workflowIdOf(lock.cluster);
      const workflowId = await workflowIdOfLock(lock);
      // Temporal allows one open execution for a workflow ID, so any other run with the caller's ID has ended.
      return workflowId !== callerId && (await isOpen(workflowId, lock)) ? workflowId : undefined;
    },
  };
}
