import { CancellationScope, isCancellation, sleep } from '@temporalio/workflow';

/** The monitor must handle its own cancellation error. */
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

/** The delay grows with the elapsed time to keep the history short. */
export const backOff = (startedAt: number, minMs: number): Promise<void> =>
  sleep(Math.max(minMs, (Date.now() - startedAt) / 50));

export function ignoreCancellation(error: unknown): void {
  if (!isCancellation(error)) throw error;
}
