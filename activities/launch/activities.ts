import { Context } from '@temporalio/activity';
import {
  ApplicationFailure,
  type Client,
  WorkflowNotFoundError,
  WorkflowUpdateFailedError,
} from '@temporalio/client';
import type { LaunchActivities } from '../../core/api/launch.js';
import { type ClusterSpec, messageOf, RollgateError } from '../../core/index.js';
import { sendUpdate } from '../../adapters/temporal/executions.js';
import { type ResolveContext, resolveRequest } from './resolve.js';

interface LaunchDeps extends Omit<ResolveContext, 'inventory'> {
  readonly client: Client;
  /** Returns the current clusters of the worker's inventory, if it has one. */
  readonly readInventory?: () => Promise<readonly ClusterSpec[]>;
}

export const createLaunchActivities = (deps: LaunchDeps): LaunchActivities => ({
  async resolveRequest({ operation, request }) {
    const inventory = await deps.readInventory?.();
    try {
      return resolveRequest(operation, request, { ...deps, inventory });
    } catch (error) {
      // Resolution performs no I/O, so a retry would fail in the same way.
      const { code, remedy } =
        error instanceof RollgateError
          ? error
          : { code: 'SPEC_INVALID', remedy: 'Check the input against docs/reference/workflows.md.' };
      // The Temporal UI and most SDKs show only the message, so it includes the remedy.
      throw ApplicationFailure.nonRetryable(`${messageOf(error)}\n${remedy}`, code, { remedy });
    }
  },

  async forwardUpdate({ to, action, payload }) {
    const { workflowExecution, activityId } = Context.current().info;
    // Retries use the same update ID, so Temporal delivers the update once.
    const updateId = `${workflowExecution?.runId ?? ''}/${activityId}`;
    try {
      return await sendUpdate(deps.client, to, action, payload ?? {}, updateId);
    } catch (error) {
      if (error instanceof WorkflowUpdateFailedError && error.cause) throw error.cause;
      if (!(error instanceof WorkflowNotFoundError)) throw error;
      throw ApplicationFailure.nonRetryable(`${to.workflowId} has already finished`, 'CONTROL_REFUSED');
    }
  },
});
