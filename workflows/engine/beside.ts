import { CancellationScope, isCancellation, sleep } from '@temporalio/workflow';

/** Watch as long as `wait` takes; the watch ends when it is cancelled. */
export async function beside<T>(watch: () => Promise<unknown>, wait: () => Promise<T>): Promise<T> {
  const scope = new CancellationScope();
  const watching = scope.run(watch);
  try {
    return await wait();
  } finally {
    scope.cancel();
    await watching;
  }
}

/** Sleeps between two polls for at least `minMs`. The delay grows with the elapsed time to keep the history short. */
export const backOff = (startedAt: number, minMs: number): Promise<void> =>
  sleep(Math.max(minMs, (Date.now() - startedAt) / 50));

/** Rethrows any error other than the cancellation with which `beside` ends a monitor. */
export function ignoreCancellation(error: unknown): void {
  if (!isCancellation(error)) throw error;
}
