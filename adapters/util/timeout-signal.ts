/** Returns a signal that aborts after `ms`, or earlier with `signal`. */
export function timeoutSignal(ms: number, signal?: AbortSignal): AbortSignal {
  // `AbortSignal.timeout` rejects fractions and negative values.
  const timeout = AbortSignal.timeout(Math.max(0, Math.ceil(ms)));
  return signal ? AbortSignal.any([timeout, signal]) : timeout;
}
