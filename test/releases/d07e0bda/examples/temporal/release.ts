import { ApplicationFailure, executeChild } from '@temporalio/workflow';
import { type RunSummary, summaryOf, workflows } from 'rollgate/workflow';

const taskQueue = 'rollgate';

export async function release(cluster: string, to: string, soak = '1m'): Promise<RunSummary> {
  const upgrade = { cluster, to, soak, onFailure: 'rollback' } as const;

  const plan = await executeChild(workflows.planRollingUpgrade, { taskQueue, args: [upgrade] });
  if (plan.kind === 'refused') {
    throw ApplicationFailure.nonRetryable(plan.refusals.map(({ message }) => message).join('\n'));
  }

  return summaryOf(
    executeChild(workflows.rollingUpgrade, { taskQueue, args: [{ ...upgrade, expectPlan: plan.hash }] }),
  );
}
