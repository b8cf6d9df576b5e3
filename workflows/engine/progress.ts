import { defineSignal, setHandler } from '@temporalio/workflow';
import { type DataProgress, dataProgressSignal } from '../../core/run/progress.js';
import { publish } from './publish.js';
import type { Run } from './run.js';

const signal = defineSignal<[unknown]>(dataProgressSignal);

export function showProgress({ state }: Run, progress: readonly DataProgress[]): void {
  state.dataProgress = progress.length > 0 ? progress : undefined;
  publish(state);
}

/** Returns the same promise, so the order of commands is unaffected. */
export function clearProgressAfter<T>(run: Run, work: Promise<T>): Promise<T> {
  const clear = (): void => {
    // Without a handler, Temporal would keep a late signal for the next operation.
    setHandler(signal, () => undefined);
    if (run.state.dataProgress) showProgress(run, []);
  };
  work.then(clear, clear);
  return work;
}

export function withProgress<T>(run: Run, activity: Promise<T>): Promise<T> {
  setHandler(signal, (payload) => {
    if (Array.isArray(payload) && payload.every(isProgress)) showProgress(run, payload);
  });
  return clearProgressAfter(run, activity);
}

/** An operator can send any payload from the Temporal UI, and an error in a signal handler would block the run. */
function isProgress(value: unknown): value is DataProgress {
  const {
    label,
    at,
    note = '',
    done,
    total = 0,
    perSecond = 0,
    remainingMs = 0,
  } = (value ?? {}) as Partial<DataProgress>;
  return (
    [label, at, note].every((text) => typeof text === 'string') &&
    [done, total, perSecond, remainingMs].every(Number.isFinite)
  );
}
