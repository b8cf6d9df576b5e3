import { isCancellation, patched, sleep } from '@temporalio/workflow';
import { watch } from './activities.js';
import { beside, ignoreCancellation } from './beside.js';
import { publish } from './publish.js';
import { addEvent, recordError } from './record.js';
import { type Run, writable, yieldToWriters } from './run.js';
import { borrowSettings } from './saga.js';

/** Pause after a look that has failed for good, ms. */
const againMs = 10_000;

/** As long as `body` goes on the status says when writers wait, for whatever reason. */
export const whileWritersAreWatched = <T>(run: Run, body: () => Promise<T>): Promise<T> =>
  // Runs that were begun by a release before it have no such look in their history.
  patched('writers-are-watched') ? beside(() => watchWriters(run), body) : body();

async function watchWriters(run: Run): Promise<void> {
  try {
    while (await look(run));
  } catch (error) {
    ignoreCancellation(error);
  }
}

/** @returns false: nobody can say who waits */
async function look(run: Run): Promise<boolean> {
  const { state } = run;
  const before = state.stall;
  try {
    const seen = await watch('watchWriters', 'Monitor the cluster for blocked writes', {
      ...run.target,
      cluster: writable(run),
      ...(before && { known: before }),
    });
    if (seen.kind === 'unwatched') return false;
    state.stall = seen.kind === 'stalled' ? seen.stall : undefined;
  } catch (error) {
    if (isCancellation(error)) throw error;
    recordError(run, 'Could not monitor the cluster for blocked writes', error);
    await sleep(againMs);
    return true;
  }
  const { stall } = state;
  if (!stall) addEvent(run, 'step', 'Writes are no longer blocked');
  else if (stall.what !== before?.what) addEvent(run, 'failure', `Writes are blocked: ${stall.what}`);
  for (const { code, message } of stall?.causes ?? []) addEvent(run, 'failure', `${code}: ${message}`);
  publish(state);
  yieldToWriters(run);
  return true;
}

/**
 * An operator turns the run while writers wait: the system does without what they wait for, where it can.
 * That setting is borrowed, and given back as soon as writes would pass with it.
 */
export async function letWritersGo(run: Run): Promise<void> {
  const { relief } = run.state.stall ?? {};
  if (!relief) return;
  try {
    await borrowSettings(run, relief.borrow, true);
    addEvent(run, 'step', `Unblocked writes: ${relief.price}`);
  } catch (error) {
    recordError(run, 'Could not unblock writes', error);
  }
}
