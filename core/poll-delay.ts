/**
 * Returns the delay in milliseconds before the next poll. The delay is a quarter of the time already waited,
 * at least 5 ms and at most `pollMs`, so that fast operations are detected quickly without polling slow ones
 * too often. Gate waits, startup checks and `util/poll.ts` share it.
 */
export const nextPollDelay = (waitedMs: number, pollMs: number): number =>
  Math.min(pollMs, Math.max(5, Math.round(waitedMs / 4)));
