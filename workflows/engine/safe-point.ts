import { allHandlersFinished, condition, continueAsNew } from '@temporalio/workflow';
import type { ParkedWait, RunState } from '../../core/run/state.js';
import type { Work } from '../../core/run/status.js';
import { attemptApproval, awaitDecision } from './attempt.js';
import { now } from './failure.js';
import { supportsIdleWaits, isHistoryLong } from './history.js';
import { mustPause } from './pause-rules.js';
import { addEvent } from './record.js';
import { checkInterrupt, type Run } from './run.js';
import { setWork } from './status.js';
import { waitUntilRejoinRequested, waitWhilePaused } from './waits.js';
import { publish } from './publish.js';
import { typeOf } from '../../core/plan/step-types.js';

/*
 * The point between two steps, at which a run pauses and continues as new.
 *
 * When the history grows long during a wait inside a step, the wait is parked: the step returns to the control loop
 * without undoing anything or changing the status, and `state.parked` names the wait. The next workflow execution
 * resumes that wait before it observes the cluster, so requests are accepted throughout. If a request ends the wait
 * before the run has continued as new, the current execution resumes it instead.
 */

/** @throws Interrupted if a rollback or abort is pending. */
export async function safePoint(run: Run, work: Work): Promise<void> {
  const { state } = run;
  if (state.parked && (await resumeParkedWait(run)) === 'in-step') return;
  // A request that its step did not reach must not end a later wait.
  delete run.rejoinRequested;
  checkInterrupt(run);
  if (mustPause(run)) {
    await waitWhilePaused(run, work);
    checkInterrupt(run);
    if (!mustPause(run)) addEvent(run, 'step', 'Resumed the run');
  }
  const staysPaused = mustPause(run) && supportsIdleWaits();
  if (!staysPaused) setWork(state, work);
  if (isHistoryLong()) {
    await condition(allHandlersFinished);
    // A pending interrupt is not stored in the state, so continue-as-new would lose it.
    checkInterrupt(run);
    await continueRunAsNew(run);
  }
}

function continueRunAsNew(run: Run): Promise<never> {
  const targetedNodes = run.target.cluster.nodes.map((n) => n.id);
  return continueAsNew<(input: unknown) => Promise<RunState>>(run.nextInput({ ...run.state, targetedNodes }));
}

/** `in-step` means that the loop must enter the step again with the status unchanged. */
type Position = 'in-step' | 'between-steps';

/** Continues as new or resumes the parked wait, until no wait is parked. An abort is left in `run.interrupt`. */
export async function resumeParkedWait(run: Run): Promise<Position> {
  const { state } = run;
  for (let wait = state.parked; wait; wait = state.parked) {
    if (isHistoryLong()) {
      await condition(allHandlersFinished);
      if (!hasPendingRequest(run, wait)) await continueRunAsNew(run);
    }
    state.parked = undefined;
    // A new workflow execution has no details in the Temporal UI yet.
    publish(state);
    if ((await resume(run, wait)) === 'in-step') return 'in-step';
  }
  return 'between-steps';
}

/** These requests are not stored in the state, so continue-as-new would lose them. */
function hasPendingRequest(run: Run, { kind }: ParkedWait): boolean {
  const answers = {
    approval: run.verdict,
    decision: run.unblock,
    rejoin: run.rejoinRequested,
    timer: undefined,
  };
  return (run.interrupt ?? answers[kind]) !== undefined;
}

async function resume(run: Run, wait: ParkedWait): Promise<Position> {
  const { status } = run.state;
  if (wait.kind === 'rejoin') return resumeRejoinWait(run, wait);
  if (status.kind === 'blocked') {
    await awaitDecision(run, status.failure, wait.node);
    return 'between-steps';
  }
  if (status.kind !== 'waiting-for-approval' || run.procedure.reentersWaits) return 'in-step';
  const { step, title } = status.approval;
  const type = typeOf(run.state.steps.findLast(({ id }) => id === step) ?? { id: step });
  const approval = { id: step, type, title, node: wait.node };
  if ((await attemptApproval(run, approval)) === 'abort') run.interrupt = 'abort';
  return 'between-steps';
}

async function resumeRejoinWait(run: Run, wait: ParkedWait): Promise<Position> {
  const { state } = run;
  if (!(await waitUntilRejoinRequested(run))) state.parked = wait;
  else if (run.interrupt === undefined) return 'in-step';
  else Object.assign(state.steps.at(-1) ?? {}, { endedAt: now(), result: 'interrupted' });
  return 'between-steps';
}
