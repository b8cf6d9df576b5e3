import { Worker } from '@temporalio/worker';
import { messageOf } from '../core/index.js';
import { isOpen, lateQueryMessage } from '../adapters/temporal/executions.js';

/*
 * A query that waits for a worker can arrive with events that no workflow task has handled yet. The SDK (as of 1.28)
 * replays those events too, with the clock of the previous task and with every new `patched` call returning false. It
 * caches the result, and the next workflow task sends the resulting commands. Only a failed activation evicts the
 * workflow from the cache, so such a query fails. The client repeats it (`queryStatus`).
 */

type CreateWorkflow = Worker['createWorkflow'];
type CachedWorkflow = Awaited<ReturnType<CreateWorkflow>>;
type Activation = Parameters<CachedWorkflow['workflow']['activate']>[0];

/** The replay acted on the last events of the history. They are unhandled, unless their task had no commands. */
const mayBeLate = (query: Activation, previous: Activation | undefined): boolean =>
  previous?.isReplaying === true && previous.historyLength === query.historyLength;

/** A Temporal worker that fails late queries. An interceptor could not, because only the server can identify them. */
export class QuerySafeWorker extends Worker {
  protected override async createWorkflow(...args: Parameters<CreateWorkflow>): Promise<CachedWorkflow> {
    const cached = await super.createWorkflow(...args);
    const { workflow, info } = cached;
    const activate = workflow.activate.bind(workflow);
    let previous: Activation | undefined;
    workflow.activate = async (activation) => {
      const isQuery = Boolean(activation.jobs?.[0]?.queryWorkflow);
      if (isQuery && mayBeLate(activation, previous) && !(await this.isIdleOrClosed(info, activation)))
        return { runId: info.runId, failed: { failure: { message: lateQueryMessage } } };
      previous = isQuery ? undefined : activation;
      return activate(activation);
    };
    return cached;
  }

  /** The next workflow task waits for this request, so the deadline is short. */
  private async isIdleOrClosed(
    { workflowId, runId }: CachedWorkflow['info'],
    query: Activation,
  ): Promise<boolean> {
    const { client } = this;
    if (!client) return false;
    const handle = client.workflow.getHandle(workflowId, runId);
    try {
      const current = await client.withDeadline(Date.now() + 2000, () => handle.describe());
      // The SDK's length can omit the event that completes the last task.
      const hasAdvanced = current.historyLength > (query.historyLength ?? 0) + 1;
      return !isOpen(current) || !(hasAdvanced || current.raw.pendingWorkflowTask);
    } catch (error) {
      this.logger.warn('could not describe a queried workflow', { workflowId, reason: messageOf(error) });
      return false;
    }
  }
}
