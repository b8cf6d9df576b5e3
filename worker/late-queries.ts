import { Worker } from '@temporalio/worker';
import { messageOf } from '../core/index.js';
import { isOpen, lateQueryMessage } from '../temporal/executions.js';

/*
 * A query that waits for a worker can arrive with events that no workflow task has handled yet. The SDK (as of 1.28)
 * replays those events too, with the clock of the previous task and with every new `patched` call returning false. It
 * caches the result, and the next workflow task sends the resulting commands. Only a failed activation evicts the
 * workflow from the cache, so such a query fails. The client repeats it (`queryStatus`).
 *
 * A history that ends with a task that has started but not completed cannot be detected here.
 */

type CreateWorkflow = Worker['createWorkflow'];
type CachedWorkflow = Awaited<ReturnType<CreateWorkflow>>;
type Activation = Parameters<CachedWorkflow['workflow']['activate']>[0];

const timeOf = ({ timestamp }: Activation): string => JSON.stringify(timestamp);

/** Only a workflow task advances the clock. The test server has no history size, and its tasks can share a time. */
const lacksTask = (activation: Activation, previous: Activation): boolean =>
  activation.isReplaying === true &&
  timeOf(activation) === timeOf(previous) &&
  Number(activation.historySizeBytes) > 0;

/** A Temporal worker that fails the late queries of open workflows. An interceptor cannot tell whether one is open. */
export class QuerySafeWorker extends Worker {
  protected override async createWorkflow(...args: Parameters<CreateWorkflow>): Promise<CachedWorkflow> {
    const cached = await super.createWorkflow(...args);
    const { workflow, info } = cached;
    const activate = workflow.activate.bind(workflow);
    let previous: Activation | undefined;
    let isAhead = false;
    workflow.activate = async (activation) => {
      if (activation.jobs?.[0]?.queryWorkflow) {
        if (isAhead && (await this.mayContinue(info)))
          return { runId: info.runId, failed: { failure: { message: lateQueryMessage } } };
      } else if (activation.historyLength !== previous?.historyLength) {
        isAhead = previous !== undefined && lacksTask(activation, previous);
        previous = activation;
      }
      return activate(activation);
    };
    return cached;
  }

  /** The next workflow task waits for this request, so the deadline is short. */
  private async mayContinue({ workflowId, runId }: CachedWorkflow['info']): Promise<boolean> {
    const { client } = this;
    if (!client) return true;
    const handle = client.workflow.getHandle(workflowId, runId);
    try {
      return isOpen(await client.withDeadline(Date.now() + 1000, () => handle.describe()));
    } catch (error) {
      this.logger.warn('could not describe a queried workflow', { workflowId, reason: messageOf(error) });
      return true;
    }
  }
}
