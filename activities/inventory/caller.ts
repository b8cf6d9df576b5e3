import { Context } from '@temporalio/activity';
import type { Client } from '@temporalio/client';
import { defaultPayloadConverter, type Payload } from '@temporalio/common';
import type { GuardedCall } from './guarded-call.js';
import { unexpectedInput } from './rejections.js';

/** Describes the workflow that scheduled the current activity, according to the Temporal server. */
export interface CallerLookup {
  readonly identify: GuardedCall['caller'];
  readInput(): Promise<unknown>;
}

const requestTimeoutMs = 10_000;
const maxCachedRuns = 10_000;

export function currentExecution(): { readonly workflowId: string; readonly runId: string } {
  const { workflowExecution, activityType } = Context.current().info;
  if (!workflowExecution) throw unexpectedInput(activityType, 'the activity was not scheduled by a workflow');
  return workflowExecution;
}

export function createCallerLookup(client: Client): CallerLookup {
  const { namespace, loadedDataConverter } = client.options;
  const firstRunIds = new Map<string, string>();

  // Older servers report the first run ID only in the history.
  async function readStart() {
    const execution = currentExecution();
    const { history } = await client.withDeadline(Date.now() + requestTimeoutMs, () =>
      client.workflowService.getWorkflowExecutionHistory({ namespace, execution, maximumPageSize: 1 }),
    );
    const start = history?.events?.[0]?.workflowExecutionStartedEventAttributes;
    if (!start?.firstExecutionRunId)
      throw new Error(`Temporal returned no start event for run ${execution.runId}`);
    return { firstRunId: start.firstExecutionRunId, payloads: start.input?.payloads ?? [] };
  }

  return {
    async identify() {
      const { workflowId, runId } = currentExecution();
      const firstRunId = firstRunIds.get(runId) ?? (await readStart()).firstRunId;
      if (firstRunIds.size >= maxCachedRuns) firstRunIds.clear();
      firstRunIds.set(runId, firstRunId);
      return { workflowId, firstRunId };
    },

    async readInput() {
      let payloads: Payload[] = (await readStart()).payloads;
      for (const codec of loadedDataConverter.payloadCodecs.toReversed())
        payloads = await codec.decode(payloads);
      return payloads[0] && defaultPayloadConverter.fromPayload<unknown>(payloads[0]);
    },
  };
}
