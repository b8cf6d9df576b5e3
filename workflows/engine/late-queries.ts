import type { ActivateInput, WorkflowInterceptorsFactory } from '@temporalio/workflow';
import { lateQueryMessage } from '../../core/run/late-query.js';

/*
 * A query that waits for a worker can arrive with events that no workflow task has handled yet. The SDK (as of 1.28)
 * replays those events too, with the clock of the previous task and with every new `patched` call returning false. It
 * caches the result, and the next workflow task sends the resulting commands. Only a failed activation evicts the
 * workflow from the cache, so such a query fails. The client repeats it (`queryStatus`).
 *
 * A history that ends with a task that has started but not completed cannot be detected here.
 */

type Activation = ActivateInput['activation'];

const timeOf = ({ timestamp }: Activation): string => JSON.stringify(timestamp);

/** Only a workflow task advances the clock. The test server has no history size, and its tasks can share a time. */
const lacksTask = (activation: Activation, previous: Activation): boolean =>
  activation.isReplaying === true &&
  timeOf(activation) === timeOf(previous) &&
  Number(activation.historySizeBytes) > 0;

export const interceptors: WorkflowInterceptorsFactory = () => {
  let previous: Activation | undefined;
  let isAhead = false;
  const check = (activation: Activation): void => {
    const query = activation.jobs?.[0]?.queryWorkflow;
    if (query) {
      // An argument means that the workflow is closed, so no task will follow.
      if (isAhead && !query.arguments?.length) throw new Error(lateQueryMessage);
    } else if (activation.historyLength !== previous?.historyLength) {
      isAhead = previous !== undefined && lacksTask(activation, previous);
      previous = activation;
    }
  };
  return {
    internals: [
      {
        activate(input, next) {
          check(input.activation);
          next(input);
        },
      },
    ],
  };
};
