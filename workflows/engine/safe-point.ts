import { allHandlersFinished, condition, continueAsNew, workflowInfo } from '@temporalio/workflow';
import { stepName } from '../../core/plan/step-name.js';
import { isPausedBy } from '../../core/run/pauses.js';
import type { RunState } from '../../core/run/state.js';
import { currentFailure, type RunFailure, type Work } from '../../core/run/status.js';
import { rejoinCommand } from '../../core/run/view.js';
import { duration } from '../../core/format.js';
import type { NodeId } from '../../core/view.js';
import { waitAndReconcile } from './idle-wait.js';
import { failStep, Interrupted, now } from './failure.js';
import { mustPause } from './pause-rules.js';
import { addEvent } from './record.js';
import { longWaitMs, suspend } from './suspend.js';
import { checkInterrupt, type Run, type Unblock } from './run.js';
import { changeStatus, runningStatus, setWork } from './status.js';

/*
 * The places where a run waits for outside input: a pause, an approval, the end of external maintenance, or a
 * decision about a failed step. The handlers in `controls.ts` set the fields that end these waits.
 *
 *   status                the wait ends when
 *   paused                no pause applies any longer
 *   waiting-for-approval  `run.verdict` is set, or the request expires
 *   waiting-for-caller    `run.rejoinRequested` is set (the node's `withCaller` is the start time)
 *   blocked               `run.unblock` is set to retry, skip, rollback or abort
 *
 * A rollback or abort request (`run.interrupt`) ends all four, and makes `checkInterrupt` throw. The first
 * two revoke `state.proceeding`, an operator's permission to start a step outside its maintenance window.
 */

/**
 * Runs between two steps. Waits while the run is paused, and continues as new if the history is long.
 * @throws Interrupted if a rollback or abort is pending.
 */
export async function safePoint(run: Run, work: Work): Promise<void> {
  const { state } = run;
  checkInterrupt(run);
  if (mustPause(run)) {
    await waitWhilePaused(run, work);
    checkInterrupt(run);
    if (!mustPause(run)) addEvent(run, 'step', 'Resumed the run');
  }
  setWork(state, work);
  if (workflowInfo().continueAsNewSuggested) {
    await condition(allHandlersFinished);
    // A pending interrupt is not stored in the state, so continue-as-new would lose it.
    checkInterrupt(run);
    await continueAsNew<(input: unknown) => Promise<RunState>>(run.nextInput(state));
  }
}

/**
 * Waits until the run is resumed or interrupted. During a pause by automation, it also returns when
 * continue-as-new is due.
 */
export async function waitWhilePaused(run: Run, work: Work): Promise<void> {
  const { state } = run;
  const showPaused = (): void => {
    if (mustPause(run)) changeStatus(state, { kind: 'paused', work, failure: currentFailure(state) });
  };
  // A pause by automation, such as a release train, has an owner. An operator's pause has none.
  const byOperator = (): boolean => isPausedBy(state, undefined);
  const isOver = (): boolean => !mustPause(run) || run.interrupt !== undefined;
  state.proceeding = undefined;
  showPaused();
  addEvent(run, 'step', 'Paused before the next step');
  while (!isOver()) {
    if (byOperator()) {
      // The operator may be working on the nodes, so do not reconcile them during this pause.
      showPaused();
      await condition(() => !byOperator() || run.interrupt !== undefined);
      continue;
    }
    // Keep a writable primary during the pause. If it outlasts `longWaitMs`, stop the run's test writes and
    // re-enable automatic package updates on the hosts.
    if (await waitAndReconcile(run, showPaused, () => isOver() || byOperator(), longWaitMs))
      await suspend(run);
    if (workflowInfo().continueAsNewSuggested) return;
  }
}

/** Waits for an operator to approve a step. Fails the step if the request is rejected or expires. */
export async function awaitApproval(run: Run, step: string, title: string): Promise<void> {
  const { state } = run;
  if (state.approved.includes(step)) return;
  const { expireAfter } = run.settings.approvals;
  const since = now();
  const expiresAt = new Date(Date.parse(since) + expireAfter).toISOString();
  const approval = { step, title, since, expiresAt };
  changeStatus(state, { ...runningStatus(state), kind: 'waiting-for-approval', approval });
  addEvent(
    run,
    'step',
    `Waiting for approval of step ${stepName(step)} (the request expires at ${expiresAt})`,
  );
  delete run.verdict;
  state.proceeding = undefined;
  const inTime = await condition(() => run.verdict !== undefined || run.interrupt !== undefined, expireAfter);
  changeStatus(state, runningStatus(state));
  checkInterrupt(run);
  const remedy = 'Retry the step to request approval again, or roll back or abort the run.';
  if (!inTime) {
    state.decisions.push({
      action: 'approval-expired',
      by: 'rollgate',
      reason: `not approved within ${duration(expireAfter)}`,
      at: now(),
      step,
      accepted: true,
    });
    failStep(
      'APPROVAL_EXPIRED',
      `the approval request for step ${stepName(step)} expired at ${expiresAt}`,
      remedy,
    );
  }
  if (verdictOf(run) === 'rejected') {
    failStep('APPROVAL_REJECTED', `an operator rejected step ${stepName(step)}`, remedy);
  }
  state.approved.push(step);
}

/** Waits for the `rejoin` request that ends the external maintenance of a node. */
export async function awaitRejoinRequest(run: Run, node: NodeId): Promise<void> {
  const { state } = run;
  const since = state.nodes.find((n) => n.id === node)?.withCaller ?? now();
  changeStatus(state, { ...runningStatus(state), kind: 'waiting-for-caller', node, since });
  const { resumeHint } = state;
  state.resumeHint = rejoinCommand(state) ?? '';
  addEvent(
    run,
    'step',
    `${node} is out of service and ready for maintenance. When it is back up, run: ${state.resumeHint}`,
    node,
  );
  await condition(() => run.rejoinRequested === true || run.interrupt !== undefined);
  delete run.rejoinRequested;
  state.resumeHint = resumeHint;
  if (state.status.kind === 'waiting-for-caller') changeStatus(state, runningStatus(state));
  checkInterrupt(run);
}

/** Reads the verdict through a function, because TypeScript narrows it to `undefined` after `delete`. */
const verdictOf = (run: Run): Run['verdict'] => run.verdict;

/** Blocks the run after a failed step, and returns the operator's decision. */
export async function awaitUnblock(run: Run, failure: RunFailure): Promise<Unblock> {
  // A rollback or abort that arrived during the failed step already counts as the decision.
  run.unblock = run.interrupt;
  changeStatus(run.state, { ...runningStatus(run.state), kind: 'blocked', failure });
  await condition(() => run.unblock !== undefined);
  const decision = run.unblock;
  run.unblock = undefined;
  if (decision === undefined) throw new Interrupted('the run was unblocked without an operator decision');
  return decision;
}
