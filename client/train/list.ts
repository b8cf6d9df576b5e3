import { trainIdOf, trainWorkflowType } from '../../core/train/state.js';
import type { Session } from '../session.js';
import { asRollgateError } from '../temporal-errors.js';

/** One train as Temporal lists it; no worker is asked. */
export interface TrainListing {
  readonly name: string;
  readonly workflowId: string;
  readonly runId: string;
  readonly system: string;
  readonly to: string;
  readonly clusters: number;
  /** The last that it has said of itself. */
  readonly status: string;
  /** Whether the workflow is running or how it was closed, in Temporal's words. */
  readonly workflow: string;
  /** ISO 8601. */
  readonly startedAt: string;
  readonly endedAt?: string;
}

/** Those in progress first, then the newest. Temporal's list lags behind by up to a second or two. */
export async function listTrains({ client }: Session, limit: number): Promise<TrainListing[]> {
  const query = `WorkflowType = '${trainWorkflowType}' AND ExecutionStatus != 'ContinuedAsNew'`;
  const trains: TrainListing[] = [];
  if (limit < 1) return trains;
  try {
    for await (const found of client.workflow.list({ query, pageSize: Math.min(limit, 200) })) {
      const { workflowId, memo = {}, raw } = found;
      const text = (key: string): string => (typeof memo[key] === 'string' ? memo[key] : '');
      trains.push({
        ...{ name: workflowId.slice(trainIdOf('').length), workflowId },
        // Not every server lists the first execution of a workflow that has continued as new.
        runId: text('id') || (raw.firstRunId ?? '') || found.runId,
        ...{ system: text('system'), to: text('to'), clusters: Number(memo['clusters'] ?? 0) },
        ...{ status: text('status'), workflow: found.status.name.toLowerCase() },
        // Its history begins anew every day.
        startedAt: text('startedAt') || found.startTime.toISOString(),
        endedAt: found.closeTime?.toISOString(),
      });
      if (trains.length >= limit) break;
    }
    return trains;
  } catch (error) {
    throw asRollgateError(error, 'the list of trains');
  }
}
