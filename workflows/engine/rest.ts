import { act } from './activities.js';
import { now } from './failure.js';
import { addEvent, recordError } from './record.js';
import type { Run } from './run.js';
import { holdData, runProbe, saveAndCompare } from './safeguards.js';
import { hasCompensation } from './saga.js';

/** A wait of more than this is worth giving back probe and timers for, ms. The lease of the probe lasts a day. */
export const longWaitMs = 3_600_000;

/** Whether no step has changed anything of the user's so far. */
export const isAtStart = ({ state }: Run): boolean =>
  state.steps.every((s) => s.id === 'prepare' || s.result !== 'done');

/**
 * Before a long wait: the probe stops, and the machines get their own updates again. The data stays the run's, and the
 * journals of the probe go on later.
 */
export async function rest(run: Run): Promise<void> {
  const { state, target } = run;
  const hasAnythingToStop = hasCompensation(run, 'probe') || hasCompensation(run, 'data-lock');
  if (state.restingSince !== undefined || !hasAnythingToStop) return;
  state.restingSince = now();
  if (hasCompensation(run, 'probe')) {
    await unlessItFails(run, 'Could not stop the write probe', async () => {
      await act('stopProbe', 'Stop the write probe while the run is waiting', {
        ...target,
        place: state.probePlace,
      });
      addEvent(run, 'probe', 'Stopped the write probe until the run continues');
    });
  }
  if (!hasCompensation(run, 'data-lock')) return;
  await unlessItFails(run, 'Could not re-enable automatic package updates on one or more hosts', () =>
    act('releaseData', 'Re-enable automatic package updates while the run is waiting', {
      ...target,
      cluster: state.spec.cluster,
      timersOnly: true,
    }),
  );
}

/** Take again what {@link rest} has given back. */
export async function wake(run: Run): Promise<void> {
  const { state } = run;
  const rests = state.restingSince !== undefined;
  if (!rests && run.hasWaited !== true) return;
  if (rests && hasCompensation(run, 'data-lock')) await holdData(run);
  // That of the start may be weeks old.
  if (state.direction === 'forward' && state.backups.length > 0 && isAtStart(run))
    await saveAndCompare(run, 'after-waiting');
  if (hasCompensation(run, 'probe')) {
    await runProbe(run, 'Ensure that the write probe is running');
    if (rests) addEvent(run, 'probe', 'Restarted the write probe');
  }
  state.restingSince = undefined;
  run.hasWaited = false;
}

/** A rollback or a repair is not kept from its work by a probe that does not start. */
export async function wakeIfItCan(run: Run): Promise<void> {
  if (run.state.restingSince === undefined) return;
  await unlessItFails(
    run,
    'Continuing the run without confirming that the write probe restarted and automatic package updates are suspended',
    () => wake(run),
  );
}

async function unlessItFails(run: Run, otherwise: string, body: () => Promise<unknown>): Promise<void> {
  try {
    await body();
  } catch (error) {
    recordError(run, otherwise, error);
  }
}
