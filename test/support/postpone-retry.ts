import { expect } from 'vitest';
import { connectTemporal } from '../../adapters/temporal/connection.js';
import { poll } from '../../adapters/util/poll.js';
import type { Sample, ScenarioContext } from '../../lab/scenario/run.js';

/**
 * Raises the heartbeat timeout of the first switchover to 10 seconds. On a slow host, Temporal's retry after
 * 1.5 seconds would supersede the backup worker.
 */
export async function postponeRetry({ handle }: ScenarioContext<Sample>): Promise<void> {
  const { connection, namespace } = await connectTemporal();
  const run = { namespace, execution: { workflowId: handle.workflowId } };
  const observe = async () => {
    const { pendingActivities, workflowExecutionInfo } =
      await connection.workflowService.describeWorkflowExecution(run);
    const pending = pendingActivities.map(({ activityType }) => activityType?.name);
    return { pending, hasEnded: Boolean(workflowExecutionInfo?.closeTime) };
  };
  try {
    const last = await poll(observe, ({ pending, hasEnded }) => hasEnded || pending.includes('standBy'), {
      pollMs: 100,
    });
    expect(last.pending, 'the run ended without a backup worker').toContain('standBy');
    await connection.workflowService.updateActivityOptions({
      ...run,
      type: 'settlePrimary',
      activityOptions: { heartbeatTimeout: { seconds: 10 } },
      updateMask: { paths: ['heartbeat_timeout'] },
    });
  } finally {
    await connection.close();
  }
}
