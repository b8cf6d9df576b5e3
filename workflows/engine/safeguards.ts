import { comparesAtEnd, comparesCopies } from '../../core/plan/capabilities.js';
import { act } from './activities.js';
import { now } from './failure.js';
import { requirePass } from './gates.js';
import { pinIdentities } from './identities.js';
import { addEvent } from './record.js';
import type { Run } from './run.js';
import { push } from './saga.js';

/*
 * What a run sees to before it changes anything, and again after a long wait.
 */

export async function holdData(run: Run): Promise<void> {
  push(run, { id: 'data-lock', kind: 'release-data' });
  const { cluster } = run.state.spec;
  await act('holdData', 'see that no other run works on the data', { ...run.target, cluster });
  await pinIdentities(run, cluster);
}

/** Start the probe, or see that it still writes: it may have died, or its time was over during a long approval. */
export async function runProbe(run: Run, what: string): Promise<void> {
  const { state, settings, target } = run;
  state.probePlace = await act('startProbe', what, {
    ...{ ...target, probe: settings.probe, place: state.probePlace },
    ...run.procedure.probed?.(run),
  });
}

/** The copies of all nodes are equal; asked where the system can compare them. */
export async function compareCopies(run: Run): Promise<void> {
  const { state, target } = run;
  if (!comparesCopies(state.plan?.means)) return;
  const without = run.procedure.uncompared?.(run);
  const copies = await act('compareCopies', 'compare the copies of all nodes', {
    ...target,
    ...(without && { without }),
  });
  requirePass(
    run,
    copies,
    'COPIES_DIFFER',
    copies.verdict === 'hold'
      ? 'Find out which copy is right before anything else is done with this cluster.'
      : 'Retry once every node can be asked and nothing compacts its history; until the copies have been compared nothing more is changed.',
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
  const backup = await act('saveBackup', `save a backup (${name})`, { ...target, name });
  if (saves === 'unrestored') {
    state.backups.push({ ...backup, name, at: now(), restored: false });
    addEvent(run, 'step', `backup ${name}: ${backup.content}, saved; nobody has tried to restore it`);
    return;
  }
  state.backups.push({ ...backup, name, at: now() });
  requirePass(
    run,
    {
      name: 'backup-verified',
      verdict: 'pass',
      observed: `${backup.content}, restored and compared`,
      required: 'a backup that has been restored',
      at: now(),
    },
    'BACKUP_UNVERIFIED',
    '',
  );
  addEvent(run, 'step', `backup ${name}: ${backup.content}, restored and compared`);
}
