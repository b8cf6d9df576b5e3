import { patched } from '@temporalio/workflow';
import type { RunState } from '../../core/kinds/registry.js';
import { clusterOfRun } from '../../core/pipeline/chapter.js';
import type { Plan } from '../../core/plan/plan.js';
import type { Ending, RunFailure } from '../../core/run/status.js';
import { counted } from '../../core/train/words.js';
import { act } from './activities.js';
import { type Answer, attempt } from './attempt.js';
import { now } from './failure.js';
import { firstCanary, hasFirstCanary } from './first-canary.js';
import { addEvent } from './record.js';
import type { Run } from './run.js';
import { holdData, runProbe, saveAndCompare } from './safeguards.js';
import { borrow } from './saga.js';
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
  if (hasFirstCanary(run)) await firstCanary(run);
  await startProbe(run);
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
  await runProbe(run, `start the probe with ${counted(writers, 'writer')}`);
  addEvent(run, 'probe', `the probe writes with ${counted(writers, 'writer')}`);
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
