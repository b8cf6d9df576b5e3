import { CancellationScope, isCancellation, sleep } from '@temporalio/workflow';

/**
 * Runs `monitor` until `body` finishes, then cancels and awaits it. The monitor must handle its own
 * cancellation error.
 */
export async function withMonitor<T>(monitor: () => Promise<unknown>, body: () => Promise<T>): Promise<T> {
  const scope = new CancellationScope();
  const monitoring = scope.run(monitor);
  try {
    return await body();
  } finally {
    scope.cancel();
    await monitoring;
  }
}

/** Sleeps between two polls for at least `minMs`. The delay grows with the elapsed time to keep the history short. */
export const backOff = (startedAt: number, minMs: number): Promise<void> =>
  sleep(Math.max(minMs, (Date.now() - startedAt) / 50));

/** Rethrows any error other than the cancellation with which `withMonitor` ends a monitor. */
export function ignoreCancellation(error: unknown): void {
  if (!isCancellation(error)) throw error;
}
