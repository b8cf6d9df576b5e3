import { CancellationScope, condition, isCancellation } from '@temporalio/workflow';
import { type Call, watch, watchIdly } from './activities.js';
import { supportsIdleWaits, isHistoryCritical } from './history.js';
import { ignoreCancellation, withMonitor } from './monitor.js';
import type { Run } from './run.js';

/** Returns whether the run only waits, so that a crashed worker may go unnoticed for a minute. */
export const isIdle = ({ state, isSleeping }: Run): boolean =>
  state.status.kind === 'running' ? isSleeping === true : state.status.kind !== 'ended';

/**
 * Returns a function that calls a monitoring activity. The heartbeat timeout of a scheduled activity cannot change,
 * so the activity is restarted whenever the run starts or stops waiting.
 */
export const watcherOf = (run: Run): Call =>
  supportsIdleWaits() ? (((...args) => restartOnChange(run, async (call) => call(...args))) as Call) : watch;

async function restartOnChange(run: Run, start: (call: Call) => Promise<unknown>): Promise<unknown> {
  // A run that is blocked without a primary cannot continue as new, so its monitors must not fill the history.
  const mayStart = (): boolean => run.state.status.kind !== 'blocked' || !isHistoryCritical();
  for (;;) {
    if (!mayStart()) await condition(mayStart);
    const wasIdle = isIdle(run);
    const scope = new CancellationScope();
    const cancelOnChange = (): Promise<void> =>
      condition(() => isIdle(run) !== wasIdle).then(() => scope.cancel(), ignoreCancellation);
    try {
      return await withMonitor(cancelOnChange, () => scope.run(() => start(wasIdle ? watchIdly : watch)));
    } catch (error) {
      if (!isCancellation(error) || CancellationScope.current().consideredCancelled) throw error;
    }
  }
}
