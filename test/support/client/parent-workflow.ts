import { executeChild } from '@temporalio/workflow';
import type { RunState, StartInput } from '../../../client/index.js';

/** Starts a run with parsed input and the run's own workflow ID, as earlier releases documented. */
export async function upgradeCluster(input: StartInput, taskQueue: string): Promise<RunState> {
  return executeChild<(input: StartInput) => Promise<RunState>>('rollingUpgrade', {
    workflowId: `rollgate/${input.cluster.name}`,
    taskQueue,
    parentClosePolicy: 'ABANDON',
    args: [input],
  });
}
