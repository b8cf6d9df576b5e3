import type proto from '@temporalio/proto';
import { expect } from 'vitest';
import { connectTemporal } from '../../adapters/temporal/connection.js';
import { poll } from '../../adapters/util/poll.js';
import type { Sample, ScenarioContext } from '../../lab/scenario/run.js';

type Pending = readonly proto.temporal.api.workflow.v1.IPendingActivityInfo[];

const find = (pending: Pending, name: string) => pending.find((a) => a.activityType?.name === name);

/**
 * Raises the heartbeat timeout of the first switchover to 10 seconds, and waits for Temporal's retry. On a slow host,
 * the usual retry after 1.5 seconds would supersede the backup worker.
 * @returns the process ID of the worker that ran the first attempt
 */
export async function postponeRetry({ handle }: ScenarioContext<Sample>): Promise<number> {
  const { connection, namespace } = await connectTemporal();
  const run = { namespace, execution: { workflowId: handle.workflowId } };
  const until = async (isDone: (pending: Pending) => boolean): Promise<Pending> => {
    const { pendingActivities, workflowExecutionInfo } = await poll(
      () => connection.workflowService.describeWorkflowExecution(run),
      (seen) => Boolean(seen.workflowExecutionInfo?.closeTime) || isDone(seen.pendingActivities),
      { pollMs: 100 },
    );
    expect(workflowExecutionInfo?.closeTime, 'the run ended without a takeover').toBeFalsy();
    return pendingActivities;
  };
  const workerOf = (pending: Pending): number =>
    Number.parseInt(find(pending, 'settlePrimary')?.lastWorkerIdentity ?? '', 10);
  try {
    const pid = workerOf(await until((pending) => Boolean(find(pending, 'standBy') && workerOf(pending))));
    await connection.workflowService.updateActivityOptions({
      ...run,
      type: 'settlePrimary',
      activityOptions: { heartbeatTimeout: { seconds: 10 } },
      updateMask: { paths: ['heartbeat_timeout'] },
    });
    await until((pending) => find(pending, 'settlePrimary')?.attempt !== 1);
    return pid;
  } finally {
    await connection.close();
  }
}
