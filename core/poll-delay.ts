/**
 * The delay grows with the time already waited, so that fast operations are detected quickly without polling
 * slow ones too often.
 */
export const nextPollDelay = (waitedMs: number, pollMs: number): number =>
  Math.min(pollMs, Math.max(5, Math.round(waitedMs / 4)));
