import { randomUUID } from 'node:crypto';
import type { Client, WorkflowExecutionDescription, WorkflowHandle } from '@temporalio/client';
import { QueryNotRegisteredError, WorkflowFailedError, WorkflowNotFoundError } from '@temporalio/client';
import { ApplicationFailure } from '@temporalio/common';
import { type ControlReply, statusQuery } from '../../core/index.js';
import { causeChain, grpcCode } from './errors.js';
import { launchMemoOf, nestedWorkflowId, type WorkflowKey } from '../../core/api/launch.js';
import { sleep } from '../util/poll.js';

// Runs and release trains follow the same protocol. While the workflow is open, it returns its state from a query and
// accepts controls as updates. Its final state is the workflow result, or the first detail of its failure.

/** Older servers report only the current ID of a continue-as-new chain. */
export const firstRunIdOf = ({ raw, runId }: WorkflowExecutionDescription): string =>
  (raw.workflowExecutionInfo?.firstRunId ?? '') || runId;

/** A workflow that was paused in Temporal is still open. */
export const isOpen = ({ status }: WorkflowExecutionDescription): boolean =>
  status.name === 'RUNNING' || status.name === 'PAUSED';

export const describeIfExists = (handle: WorkflowHandle): Promise<WorkflowExecutionDescription | undefined> =>
  handle.describe().catch((error: unknown) => {
    if (error instanceof WorkflowNotFoundError) return undefined;
    throw error;
  });

/** The failure of a query that must be repeated. Temporal passes only the message to the client. */
export const lateQueryMessage = 'the query overtook a pending workflow task; repeat the query';

/** If the workers are saturated, many queries in a row can be late. Another failure may come from a stale cache. */
const queryRetries = ({ message }: Error): number => (message === lateQueryMessage ? 50 : 2);

/**
 * Repeats a query that the worker fails, which the SDK always reports as `QueryNotRegisteredError`. See
 * worker/late-queries.ts for the reason.
 */
export async function queryStatus<S>(handle: Pick<WorkflowHandle, 'query'>): Promise<S> {
  for (let retries = 0; ; retries++) {
    try {
      return await handle.query<S>(statusQuery);
    } catch (error) {
      if (!(error instanceof QueryNotRegisteredError) || retries >= queryRetries(error)) throw error;
    }
  }
}

/** Returns undefined if the workflow closed without a final state, for example because it was terminated. */
export function readState<S>(
  client: Client,
  description: WorkflowExecutionDescription,
  query: (handle: WorkflowHandle) => Promise<S> = queryStatus,
): Promise<S | undefined> {
  const handle = client.workflow.getHandle(description.workflowId, description.runId);
  if (isOpen(description)) return query(handle);
  return stateAtEnd(handle.result() as Promise<S>).catch((error: unknown) => {
    if (error instanceof WorkflowFailedError) return undefined;
    throw error;
  });
}

/** Waits for a workflow result and returns the final state, even if the workflow failed. */
export const stateAtEnd = <S>(result: Promise<S>): Promise<S> =>
  result.catch((error: unknown) => {
    for (const cause of causeChain(error)) {
      const detail: unknown = cause instanceof ApplicationFailure ? cause.details?.[0] : undefined;
      if (typeof detail === 'object' && detail !== null && 'schemaVersion' in detail) return detail as S;
    }
    throw error;
  });

/** The ID of the first execution prevents the update from reaching a later run. */
export const sendUpdate = (
  client: Pick<Client, 'workflow'>,
  key: WorkflowKey,
  action: string,
  input: object,
  updateId: string = randomUUID(),
): Promise<ControlReply> =>
  retryAbortedUpdate(() =>
    client.workflow
      .getHandle(key.workflowId, undefined, { firstExecutionRunId: key.runId })
      .executeUpdate<ControlReply, [object]>(action, { args: [input], updateId }),
  );

const updateRetries = { count: 5, delayMs: 200 };

/**
 * Temporal discards a workflow task that continues as new while another event arrives, together with the updates in
 * that task. Such an update has had no effect, so it is sent again.
 */
async function retryAbortedUpdate<T>(send: () => Promise<T>): Promise<T> {
  for (let retries = 0; ; retries++) {
    try {
      return await send();
    } catch (error) {
      const isAborted = causeChain(error).some(
        (cause) => cause instanceof Error && 'code' in cause && cause.code === grpcCode.failedPrecondition,
      );
      if (!isAborted || retries >= updateRetries.count) throw error;
      await sleep(updateRetries.delayMs * 2 ** retries);
    }
  }
}

/**
 * Describes the run or release train that a workflow ID refers to. For a launcher, this is the run that it started.
 * Returns undefined if the workflow does not exist, or is a launcher that has not started a run.
 */
export async function describeRun(
  client: Client,
  workflowId: string,
  runId?: string,
): Promise<WorkflowExecutionDescription | undefined> {
  const description = await describeIfExists(client.workflow.getHandle(workflowId, runId));
  const launcher = description && launchMemoOf(description).launcher;
  if (launcher)
    return (
      launcher.run && describeIfExists(client.workflow.getHandle(launcher.run.workflowId, launcher.run.runId))
    );
  // If a launcher had the usual workflow ID, the requested run is stored under the nested ID.
  if (description || runId === undefined) return description;
  return describeIfExists(client.workflow.getHandle(nestedWorkflowId(workflowId), runId));
}
