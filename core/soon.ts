/**
 * The pause before the next look at something that began `waitedMs` ago, ms. What is over at once is seen at once, and what takes
 * long is looked at no more often than every `pollMs`.
 */
export const pauseAfter = (waitedMs: number, pollMs: number): number =>
  Math.min(pollMs, Math.max(5, Math.round(waitedMs / 4)));
