import { RollgateError } from '../../core/index.js';
import { waitForWorkflow } from '../follow-workflow.js';
import { Interrupted, type Invocation } from './cli.js';

/** Whether events are the output of the command (`watch`) or progress messages (`start --wait`). */
export type EventRole = 'data' | 'log';

export const printsJsonEvents = ({ output }: Invocation, role: EventRole): boolean =>
  output === 'ndjson' || (output === 'json' && role === 'data');

export function printEvent(invocation: Invocation, role: EventRole, event: object, text: string): void {
  if (printsJsonEvents(invocation, role)) invocation.jsonLine({ type: 'event', ...event });
  else if (role === 'data') invocation.print(text);
  else invocation.log(text);
}

interface Follower<S> {
  readonly handle: { readonly workflowId: string; status(): Promise<S> };
  readonly signal: AbortSignal;
  readonly timeoutMs?: number;
  /** Tells the user how to resume watching after a timeout or an interrupt. */
  readonly remedy: string;
  readonly pollMs: number;
  isEnd(state: S): boolean;
  onState(state: S): void;
  /** Called once at the start of each worker or Temporal outage. */
  onOutage(error: RollgateError): void;
}

/**
 * Polls a run or release train until `isEnd` accepts its state. Polling continues through outages.
 *
 * @throws `Interrupted` or `WAIT_TIMED_OUT`.
 */
export function follow<S>(follower: Follower<S>): Promise<S> {
  const { handle } = follower;
  let isOutage = false;
  return waitForWorkflow({ ...follower, workflowId: handle.workflowId }, async (signal) => {
    try {
      // Do not display a response that arrives after the wait has ended.
      const state = await handle.status().finally(() => signal.throwIfAborted());
      isOutage = false;
      follower.onState(state);
      return follower.isEnd(state) ? state : undefined;
    } catch (error) {
      if (!(error instanceof RollgateError && error.retryable)) throw error;
      if (!isOutage) follower.onOutage(error);
      isOutage = true;
      return undefined;
    }
  }).catch((error: unknown) => {
    throw follower.signal.aborted ? new Interrupted(follower.remedy) : error;
  });
}
