import { patched } from '@temporalio/workflow';
import { watchCommand } from '../../core/run/view.js';
import type { Plan, PlanNode } from '../../core/plan/plan.js';
import type { NodeProgress, RunState } from '../../core/run/state.js';
import type { Ending, RunFailure } from '../../core/run/status.js';
import { counted } from '../../core/format.js';
import { act } from './activities.js';
import { attempt, type StepResult } from './attempt.js';
import { testInitialReplication, needsInitialCanary } from './canary.js';
import { now } from './failure.js';
import { addEvent } from './record.js';
import type { Run } from './run.js';
import { lockNodes, ensureProbe, compareAndBackUp } from './safeguards.js';
import { trackChange, manualUndo } from './saga.js';
import { setFailure } from './status.js';
import { storeAuthorization } from './authorization.js';

/** A rollback never prepares. It uses the existing scratch objects and probe, if there are any. */
export const needsPrepare = ({ state }: Run): boolean =>
  state.direction === 'forward' && !state.steps.some((s) => s.id === 'prepare' && s.result === 'done');

export const attemptPrepare = (run: Run): Promise<StepResult> =>
  attempt(run, { id: 'prepare', type: 'prepare', title: 'Prepare', start: 'in-body' }, () => prepare(run));

async function prepare(run: Run): Promise<void> {
  await lockNodes(run);
  await fetchArtifacts(run);
  await compareAndBackUp(run, 'before-start');
  await createScratch(run);
  if (needsInitialCanary(run)) await testInitialReplication(run);
  await startProbe(run);
}

async function fetchArtifacts(run: Run): Promise<void> {
  const versions = run.procedure.requiredVersions?.(run) ?? {};
  if (Object.keys(versions).length === 0 || !patched('artifacts-are-fetched')) return;
  addEvent(run, 'step', 'Making sure that the required packages or binaries are on each host');
  await act('fetchArtifacts', 'Fetch the required packages or binaries', { ...run.target, versions });
}

export async function createScratch(run: Run): Promise<void> {
  const undo = { kind: 'drop-scratch' } as const;
  const name = 'temporary test tables or keys for canary and probe writes';
  trackChange(
    run,
    { id: 'scratch', kind: 'scratch', name, value: 'present', giveBack: manualUndo(undo) },
    undo,
  );
  await act('createScratch', 'Create temporary tables or keys for test writes', run.target);
}

export async function startProbe(run: Run): Promise<void> {
  const { probe } = run.settings;
  if (!probe.enabled) return;
  const undo = { kind: 'stop-probe' } as const;
  const name = 'the write probe process';
  trackChange(run, { id: 'probe', kind: 'probe', name, value: 'running', giveBack: manualUndo(undo) }, undo);
  // Each probed replication group has at least one writer. This count is used only in messages.
  const writers = Math.max(probe.writers, run.state.plan?.means?.probedGroups ?? 1);
  await ensureProbe(run, `Start the write probe with ${counted(writers, 'writer')}`);
  addEvent(run, 'probe', `Started the write probe with ${counted(writers, 'writer')}`);
}

/** Returns the run's outcome if it must end now, or `undefined` if there are steps to execute. */
export async function ensurePlan(run: Run, plan: () => Promise<void>): Promise<Ending | undefined> {
  const { state, beforePlan } = run;
  if (state.plan) return undefined;
  addEvent(run, 'step', 'Running preflight checks and creating the plan');
  const result = await attempt(
    run,
    { id: 'plan', type: 'background', title: 'Plan' },
    beforePlan ? () => beforePlan().then(plan) : plan,
  );
  if (result !== 'done') return result === 'abort' ? 'aborted' : 'failed';
  // Read the plan through a function, because TypeScript has narrowed `state.plan` to `undefined`.
  const kind = planKind(state);
  if (kind === 'possible') return undefined;
  return kind === 'done' ? 'completed' : 'failed';
}

const planKind = ({ plan }: RunState): Plan['kind'] => plan?.kind ?? 'refused';

/**
 * Stores a plan in the run state. Records a failure if the plan is refused or differs from the one that the
 * operator reviewed.
 * @param expectedHash The hash of the reviewed plan, if any.
 * @param command The subcommand that shows the plan again, such as `form plan`.
 */
export function acceptPlan(run: Run, result: Plan, expectedHash: string | undefined, command: string): void {
  const { state } = run;
  const plan = storeAuthorization(state, result);
  const changed = expectedHash !== undefined && expectedHash !== plan.hash;
  state.plan = changed ? { ...plan, kind: 'refused' } : plan;
  if (plan.service !== undefined) state.run.service = plan.service;
  if (plan.artifacts) {
    // Pin the planned artifacts, so that the run installs no others, even after continue-as-new.
    Object.assign(state.spec.cluster.artifacts, plan.artifacts);
    Object.assign(run.target.cluster.artifacts, plan.artifacts);
  }
  state.resumeHint = watchCommand(state);
  const refused = planRefused(plan);
  if (changed) {
    const failure = planChanged(plan.hash, expectedHash, command);
    const message = `${failure.message}; ${refused.message}`;
    const remedy = `${refused.remedy} ${failure.remedy}`;
    setFailure(state, plan.kind === 'refused' ? { ...failure, message, remedy } : failure);
  } else if (plan.kind === 'refused') setFailure(state, refused);
  addEvent(run, 'step', `Plan ${plan.hash} ${planVerdicts[state.plan.kind]}`);
}

export function initialProgress({ id, group, from, to, role }: PlanNode, isComplete = false): NodeProgress {
  return { id, group, from, to, roleBefore: role, status: isComplete ? 'complete' : 'pending' };
}

const planVerdicts: Readonly<Record<Plan['kind'], string>> = {
  possible: 'passed the preflight checks',
  done: 'requires no changes',
  refused: 'was refused',
};

export const planChanged = (hash: string, expectedHash: string, command: string): RunFailure => ({
  code: 'PLAN_CHANGED',
  message: `the plan has changed: its hash is now ${hash}, expected ${expectedHash}`,
  remedy: `No steps were executed. Run \`rollgate ${command}\` again and review the new plan.`,
  at: now(),
});

export const planRefused = ({ refusals }: Plan): RunFailure => ({
  code: 'PLAN_REFUSED',
  message: refusals.map((r) => `${r.code}: ${r.message}`).join('; '),
  remedy: [...new Set(refusals.map((r) => r.remedy))].join(' '),
  at: now(),
});
