import { patched } from '@temporalio/workflow';
import { clusterOfRun } from '../../core/pipeline/chapter.js';
import type { Plan, PlanNode } from '../../core/plan/plan.js';
import type { NodeProgress, RunState } from '../../core/run/state.js';
import type { Ending, RunFailure } from '../../core/run/status.js';
import { counted } from '../../core/format.js';
import { act } from './activities.js';
import { type Answer, attempt } from './attempt.js';
import { firstCanary, hasFirstCanary } from './canary.js';
import { now } from './failure.js';
import { addEvent } from './record.js';
import type { Run } from './run.js';
import { holdData, runProbe, saveAndCompare } from './safeguards.js';
import { borrow, manualUndo } from './saga.js';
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
  addEvent(run, 'step', 'Making sure that the required packages or binaries are on each host');
  await act('fetchArtifacts', 'Fetch the required packages or binaries', { ...run.target, versions });
}

export async function makeScratch(run: Run): Promise<void> {
  const undo = { kind: 'drop-scratch' } as const;
  const name = 'temporary test tables or keys for canary and probe writes';
  borrow(run, { id: 'scratch', kind: 'scratch', name, value: 'present', giveBack: manualUndo(undo) }, undo);
  await act('createScratch', 'Create temporary tables or keys for test writes', run.target);
}

export async function startProbe(run: Run): Promise<void> {
  const { probe } = run.settings;
  if (!probe.enabled) return;
  const undo = { kind: 'stop-probe' } as const;
  const name = 'the write probe process';
  borrow(run, { id: 'probe', kind: 'probe', name, value: 'running', giveBack: manualUndo(undo) }, undo);
  const writers = Math.max(probe.writers, run.state.plan?.means?.probedGroups ?? 1);
  await runProbe(run, `Start the write probe with ${counted(writers, 'writer')}`);
  addEvent(run, 'probe', `Started the write probe with ${counted(writers, 'writer')}`);
}

/** Plan once. Returns how the run ends where nothing can or need be done. */
export async function planned(run: Run, plan: () => Promise<void>): Promise<Ending | undefined> {
  const { state } = run;
  if (state.plan) return undefined;
  addEvent(run, 'step', 'Running preflight checks and creating the plan');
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
  addEvent(run, 'step', `Plan ${made.hash} ${planVerdicts[state.plan.kind]}`);
}

/** Creates the progress record of a planned node. */
export function initialProgress({ id, group, from, to, role }: PlanNode, isComplete = false): NodeProgress {
  return { id, group, from, to, roleBefore: role, status: isComplete ? 'complete' : 'pending' };
}

const planVerdicts: Readonly<Record<Plan['kind'], string>> = {
  possible: 'passed the preflight checks',
  done: 'requires no changes',
  refused: 'was refused',
};

export const planChanged = (hash: string, expected: string, command: string): RunFailure => ({
  code: 'PLAN_CHANGED',
  message: `the plan has changed: its hash is now ${hash}, expected ${expected}`,
  remedy: `No steps were executed. Run \`rollgate ${command}\` again and review the new plan.`,
  at: now(),
});
