import { setTimeout as delay } from 'node:timers/promises';
import { nextPollDelay } from '../../core/poll-delay.js';

/* These helpers use real timers, so workflow code cannot use them. */

export interface PollOptions<T = unknown> {
  /** The pause between two checks. */
  readonly pollMs: number;
  /** Polling stops after the first check that finishes this late. By default, there is no timeout. */
  readonly timeoutMs?: number;
  /** Starts with pauses of 5 ms that grow to `pollMs`, for conditions that are usually met quickly. */
  readonly soon?: boolean;
  /** Builds the details of the heartbeat that precedes each pause. */
  readonly details?: (last: T) => unknown;
}

/** Pass only `{ signal }` to poll without heartbeats. */
export interface PollContext {
  readonly signal?: AbortSignal;
  heartbeat?(details?: unknown): void;
}

/** Rejects with an `AbortError` if `signal` is aborted. */
export const sleep = (ms: number, signal?: AbortSignal): Promise<void> => delay(ms, undefined, { signal });

export const sleepUnlessAborted = (ms: number, signal: AbortSignal): Promise<boolean> =>
  delay(ms, true, { signal }).catch(() => false);

/** Returns the last result, even after a timeout. Aborting the signal interrupts only the pauses. */
export async function poll<T>(
  observe: () => T | Promise<T>,
  isDone: (observed: T) => boolean,
  { pollMs, timeoutMs = Infinity, soon, details }: PollOptions<T>,
  ctx: PollContext = {},
): Promise<T> {
  const startedAt = performance.now();
  for (;;) {
    const observed = await observe();
    const elapsedMs = performance.now() - startedAt;
    if (isDone(observed) || elapsedMs >= timeoutMs) return observed;
    ctx.heartbeat?.(details?.(observed));
    await sleep(soon ? nextPollDelay(elapsedMs, pollMs) : pollMs, ctx.signal);
  }
}

/** Returns false if the timeout expires first. */
export const waitUntil = (
  condition: () => boolean | Promise<boolean>,
  options: PollOptions,
  ctx?: PollContext,
): Promise<boolean> => poll(condition, (isMet) => isMet, options, ctx);
