import { comparesAtEnd, comparesCopies } from '../../core/plan/capabilities.js';
import { act } from './activities.js';
import { now } from './failure.js';
import { requirePass } from './gates.js';
import { pinIdentities } from './identities.js';
import { addEvent, recordVerdicts } from './record.js';
import type { Run } from './run.js';
import { push } from './saga.js';

/*
 * What a run sees to before it changes anything, and again after a long wait.
 */

export async function holdData(run: Run): Promise<void> {
  push(run, { id: 'data-lock', kind: 'release-data' });
  const { cluster } = run.state.spec;
  await act('holdData', 'Lock the nodes against concurrent runs', { ...run.target, cluster });
  await pinIdentities(run, cluster);
}

/** Start the probe, or see that it still writes: it may have died, or its time was over during a long approval. */
export async function runProbe(run: Run, what: string): Promise<void> {
  const { state, settings, target } = run;
  state.probePlace = await act('startProbe', what, {
    ...target,
    probe: settings.probe,
    place: state.probePlace,
    ...run.procedure.probed?.(run),
  });
}

/** The copies of all nodes are equal; asked where the system can compare them. */
export async function compareCopies(run: Run): Promise<void> {
  const { state, target } = run;
  if (!comparesCopies(state.plan?.means)) return;
  const without = run.procedure.uncompared?.(run);
  addEvent(run, 'step', 'Comparing the data on all nodes');
  const copies = await act('compareCopies', 'Compare the data on all nodes', {
    ...target,
    ...(without && { without }),
  });
  requirePass(
    run,
    copies,
    'COPIES_DIFFER',
    copies.verdict === 'hold'
      ? 'Determine which node has the correct data before you make any other change to this cluster.'
      : 'Retry the step when all nodes are reachable and no compaction is running. The run cannot continue until the data has been compared.',
  );
}

/** Copies are compared again at the end: two versions may have made two things of one entry. */
export async function compareAtEnd(run: Run): Promise<void> {
  const { direction, plan } = run.state;
  if (direction === 'forward' && comparesAtEnd(plan?.means)) await compareCopies(run);
}

/**
 * Compare the copies, and save everything to a file. `name` is unique in the run: asked again after a crash,
 * the same file is checked and kept.
 */
export async function saveAndCompare(run: Run, name: string): Promise<void> {
  const { state, target } = run;
  await compareCopies(run);
  const saves = state.plan?.means?.backup ?? false;
  if (saves === false) return;
  if (state.backups.some((b) => b.name === name)) return;
  addEvent(run, 'step', `Saving backup ${name}`);
  const backup = await act('saveBackup', `Save backup ${name}`, { ...target, name });
  if (saves === 'unrestored') {
    state.backups.push({ ...backup, name, at: now(), restored: false });
    addEvent(run, 'step', `Saved backup ${name} (${backup.content}) without a test restore`);
    return;
  }
  state.backups.push({ ...backup, name, at: now() });
  const observed = `the backup (${backup.content}) passed a test restore`;
  const required = 'the backup passes a test restore';
  recordVerdicts(run, [{ name: 'backup-verified', verdict: 'pass', observed, required, at: now() }]);
  addEvent(run, 'step', `Saved backup ${name} (${backup.content}) and verified it with a test restore`);
}
