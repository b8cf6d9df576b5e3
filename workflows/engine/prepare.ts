import { patched } from '@temporalio/workflow';
import type { RunState } from '../../core/kinds/registry.js';
import { clusterOfRun } from '../../core/pipeline/chapter.js';
import { comparesAtEnd, comparesCopies } from '../../core/plan/capabilities.js';
import type { Plan } from '../../core/plan/plan.js';
import type { Ending, RunFailure } from '../../core/run/status.js';
import { act } from './activities.js';
import { type Answer, attempt } from './attempt.js';
import { now } from './failure.js';
import { requirePass } from './gates.js';
import { addEvent } from './record.js';
import type { Run } from './run.js';
import { borrow, push } from './saga.js';
import { setFailure } from './status.js';

/** A rollback makes no new objects: it uses those of the way forward, or does without. */
export const needsPrepare = ({ state }: Run): boolean =>
  state.direction === 'forward' && !state.steps.some((s) => s.id === 'prepare' && s.result === 'done');

export const prepareOnce = (run: Run): Promise<Answer> =>
  attempt(run, 'prepare', 'Prepare', undefined, () => prepare(run));

/** Make our own objects in the cluster and start the probe. Nothing of the user's changes. */
async function prepare(run: Run): Promise<void> {
  await holdData(run);
  await fetchArtifacts(run);
  await saveAndCompare(run, 'before-start');
  await makeScratch(run);
  await startProbe(run);
}

export async function holdData(run: Run): Promise<void> {
  push(run, { id: 'data-lock', kind: 'release-data' });
  const { cluster } = run.state.spec;
  await act('holdData', 'see that no other run works on the data', { ...run.target, cluster });
}

async function fetchArtifacts(run: Run): Promise<void> {
  const versions = run.procedure.needed?.(run) ?? {};
  if (Object.keys(versions).length === 0 || !patched('artifacts-are-fetched')) return;
  const what = 'see that every machine has the target, and keeps the former version';
  addEvent(run, 'step', what);
  await act('fetchArtifacts', what, { ...run.target, versions });
}

export async function makeScratch(run: Run): Promise<void> {
  borrow(
    run,
    {
      id: 'scratch',
      kind: 'scratch',
      name: 'scratch objects for canaries and the write ledger',
      value: 'present',
      borrowedAt: now(),
      giveBack: 'remove the scratch objects: the schema of rollgate, or its keys',
    },
    { kind: 'drop-scratch' },
  );
  await act('createScratch', 'make the scratch objects', run.target);
}

export async function startProbe(run: Run): Promise<void> {
  const { probe } = run.settings;
  if (!probe.enabled) return;
  borrow(
    run,
    {
      id: 'probe',
      kind: 'probe',
      name: 'the probe process',
      value: 'running',
      borrowedAt: now(),
      giveBack: 'end the probe process named in the artifacts directory of this run',
    },
    { kind: 'stop-probe' },
  );
  const writers = Math.max(probe.writers, run.state.plan?.means?.probedGroups ?? 1);
  await runProbe(run, `start the probe with ${writers} writers`);
  addEvent(run, 'probe', `the probe writes with ${writers} writers`);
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

/** Plan once. Returns how the run ends where nothing can or need be done. */
export async function planned(run: Run, plan: () => Promise<void>): Promise<Ending | undefined> {
  const { state } = run;
  if (state.plan) return undefined;
  const answer = await attempt(run, 'plan', 'Plan', undefined, plan);
  if (answer !== 'done') return answer === 'abort' ? 'aborted' : 'failed';
  const kind = kindOf(state);
  if (kind === 'possible') return undefined;
  return kind === 'done' ? 'completed' : 'failed';
}

const kindOf = ({ plan }: RunState): Plan['kind'] => plan?.kind ?? 'refused';

/**
 * Take a plan as the run's own; one that is refused, or is not the one that was read, is reported as the failure.
 * @param expected the hash of the plan that was read; `undefined`: none was
 * @param command by which one reads it again, e.g. `form plan`
 */
export function acceptPlan(run: Run, made: Plan, expected: string | undefined, command: string): void {
  const { state } = run;
  const changed = expected !== undefined && expected !== made.hash;
  state.plan = changed ? { ...made, kind: 'refused' } : made;
  if (made.artifacts) {
    // From here on the run installs nothing but what was planned, also when it goes on in another workflow execution.
    Object.assign(state.spec.cluster.artifacts, made.artifacts);
    Object.assign(run.target.cluster.artifacts, made.artifacts);
  }
  state.resumeHint = `rollgate watch ${clusterOfRun(state)}`;
  const refused = {
    code: 'PLAN_REFUSED',
    message: made.refusals.map((r) => `${r.code}: ${r.message}`).join('; '),
    remedy: [...new Set(made.refusals.map((r) => r.remedy))].join(' '),
    at: now(),
  };
  if (changed) {
    const { code, message, remedy, at } = planChanged(made.hash, expected, command);
    setFailure(
      state,
      made.kind === 'refused'
        ? { code, message: `${message}; ${refused.message}`, remedy: `${refused.remedy} ${remedy}`, at }
        : { code, message, remedy, at },
    );
  } else if (made.kind === 'refused') setFailure(state, refused);
  addEvent(run, 'step', `plan ${made.hash} is ${state.plan.kind}`);
}

export const planChanged = (hash: string, expected: string, command: string): RunFailure => ({
  code: 'PLAN_CHANGED',
  message: `the plan is ${hash} now; ${expected} was expected`,
  remedy: `Run ${command} again and read what has changed. No step of it was taken.`,
  at: now(),
});
