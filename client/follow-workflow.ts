import { setMaxListeners } from 'node:events';
import { setTimeout as delay } from 'node:timers/promises';
import type { WorkflowExecutionDescription, WorkflowHandle } from '@temporalio/client';
import { QueryNotRegisteredError, WorkflowFailedError } from '@temporalio/client';
import type { LoadedDataConverter } from '@temporalio/common';
import { RollgateError, type RunState, statusQuery } from '../core/index.js';
import { stateAtEnd } from '../temporal/run-end.js';
import { answerMs, describeLatest, isOpen, type WaitOptions, type WorkflowKey } from './run-handle.js';
import { noWorker, requireWorker, type Session, type SessionSource } from './session.js';
import { asRollgateError, grpcCode, grpcStatusOf } from './temporal-errors.js';

/* Runs and trains alike answer a query with their state, and end with it: as their result, or inside their failure. */

/** An answer that takes longer than this makes one ask whether there is a worker at all. */
const slowMs = 1000;

const endOf = <S>(execution: WorkflowHandle): Promise<S> =>
  stateAtEnd(execution.result() as Promise<RunState>) as Promise<S>;

/**
 * @param cutOff turns the last state into a final one, if the workflow was closed externally
 * @param whileOpen supplements the state of a workflow that is still running
 */
export async function stateNow<S>(
  sessions: SessionSource,
  key: WorkflowKey,
  cutOff: (state: S, description: WorkflowExecutionDescription) => S,
  whileOpen?: (
    state: S,
    description: WorkflowExecutionDescription,
    converter: LoadedDataConverter,
  ) => Promise<S>,
): Promise<S> {
  const session = await sessions.open();
  try {
    const latest = await describeLatest(session, key);
    const execution = session.client.workflow.getHandle(key.workflowId, latest.runId);
    if (isOpen(latest)) {
      const state = await query<S>(session, execution);
      return (await whileOpen?.(state, latest, session.client.options.loadedDataConverter)) ?? state;
    }
    const { name } = latest.status;
    if (name === 'COMPLETED' || name === 'CONTINUED_AS_NEW') return await endOf<S>(execution);
    const ended = name === 'FAILED' ? await endOf<S>(execution).catch(unlessFailed) : undefined;
    return ended ?? cutOff(await query<S>(session, execution), latest);
  } catch (error) {
    throw asRollgateError(error, key.workflowId);
  }
}

function unlessFailed(error: unknown): undefined {
  if (!(error instanceof WorkflowFailedError)) throw error;
}

/** The final state. @param goesOn the remedy when the time is over */
export async function waitForEnd<S>(
  sessions: SessionSource,
  { workflowId, runId }: WorkflowKey,
  goesOn: string,
  options: WaitOptions = {},
): Promise<S> {
  const { signal, timeoutMs } = options;
  const timeout = timeoutMs === undefined ? undefined : AbortSignal.timeout(Math.ceil(timeoutMs));
  const ends = AbortSignal.any([signal, timeout].filter((s) => s !== undefined));
  // Each long poll of the SDK listens to it, and a run may take days.
  setMaxListeners(0, ends);
  for (;;) {
    try {
      const session = await sessions.open();
      ends.throwIfAborted();
      const ended = session.connection.withAbortSignal(ends, () =>
        endOf<S>(session.client.workflow.getHandle(workflowId, runId)),
      );
      // The SDK does not see a signal that is aborted between two of its long polls.
      return await Promise.race([ended, aborted(ends)]);
    } catch (error) {
      if (signal?.aborted) throw signal.reason;
      if (timeout?.aborted)
        throw new RollgateError(
          'WAIT_TIMED_OUT',
          `timed out after ${(timeoutMs ?? 0) / 1000} s waiting for ${workflowId} to finish`,
          goesOn,
        );
      const known = asRollgateError(error, workflowId);
      if (known.code !== 'TEMPORAL_UNREACHABLE') throw known;
      // The run outlives an outage of Temporal, and so does the wait for it.
      await delay(1000);
    }
  }
}

async function query<S>(session: Session, execution: WorkflowHandle): Promise<S> {
  const over = new AbortController();
  try {
    const asked = session.connection.withDeadline(Date.now() + answerMs, () =>
      execution.query<S>(statusQuery),
    );
    // Temporal holds a query for a worker that may come; without one we need not wait for the deadline.
    const unserved = delay(slowMs, undefined, { signal: over.signal }).then(() => requireWorker(session));
    return await Promise.race([asked, unserved.then(() => asked)]);
  } catch (error) {
    const grpc = grpcStatusOf(error);
    if (grpc === grpcCode.deadlineExceeded || grpc === grpcCode.failedPrecondition) {
      throw noWorker(session, `the ${statusQuery} query for ${execution.workflowId} received no response`);
    }
    if (error instanceof QueryNotRegisteredError) {
      throw noWorker(
        session,
        `the worker that responded does not support the status query (${error.message})`,
      );
    }
    throw error;
  } finally {
    over.abort();
  }
}

const aborted = (signal: AbortSignal): Promise<never> =>
  new Promise((_, reject) => {
    const stop = (): void => reject(new Error('aborted'));
    if (signal.aborted) stop();
    else signal.addEventListener('abort', stop, { once: true });
  });
