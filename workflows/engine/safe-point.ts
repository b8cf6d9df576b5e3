import { allHandlersFinished, condition, continueAsNew, workflowInfo } from '@temporalio/workflow';
import { stepName } from '../../core/plan/step-name.js';
import { isPausedBy } from '../../core/run/pauses.js';
import type { RunState } from '../../core/run/state.js';
import { failedWith, type RunFailure, type Work } from '../../core/run/status.js';
import { rejoinCommand } from '../../core/run/view.js';
import { duration } from '../../core/format.js';
import type { NodeId } from '../../core/view.js';
import { attend } from './attend.js';
import { failStep, Interrupted, now } from './failure.js';
import { isHeld } from './held.js';
import { addEvent } from './record.js';
import { longWaitMs, rest } from './rest.js';
import { checkInterrupt, type Run, type Unblock } from './run.js';
import { changeStatus, openOf, setWork } from './status.js';

/**
 * Between two steps, where nothing is half done: a paused run waits here, a rollback or an abort begins here,
 * and a long history is exchanged for a new one here.
 */
export async function safePoint(run: Run, work: Work): Promise<void> {
  const { state } = run;
  checkInterrupt(run);
  if (isHeld(run)) {
    await hold(run, work);
    checkInterrupt(run);
    if (!isHeld(run)) addEvent(run, 'step', 'Resumed the run');
  }
  setWork(state, work);
  if (workflowInfo().continueAsNewSuggested) {
    await condition(allHandlersFinished);
    // A request that came meanwhile is not part of the state: it takes effect here, before the history changes.
    checkInterrupt(run);
    await continueAsNew<(input: unknown) => Promise<RunState>>(run.carry(state));
  }
}

/** Returns when the run may go on, or needs a new history. */
export async function hold(run: Run, work: Work): Promise<void> {
  const { state } = run;
  const show = (): void => {
    if (isHeld(run)) changeStatus(state, { kind: 'paused', work, failure: failedWith(state) });
  };
  const byPerson = (): boolean => isPausedBy(state, undefined);
  const isOver = (): boolean => !isHeld(run) || run.interrupt !== undefined;
  state.proceeding = undefined;
  show();
  addEvent(run, 'step', 'Paused before the next step');
  while (!isOver()) {
    if (byPerson()) {
      // A person may be working on the nodes: nothing is put right behind their back.
      show();
      await condition(() => !byPerson() || run.interrupt !== undefined);
      continue;
    }
    if (await attend(run, show, () => isOver() || byPerson(), longWaitMs)) await rest(run);
    if (workflowInfo().continueAsNewSuggested) return;
  }
}

/** Wait for an operator's approval of a step; its expiry is a rejection. */
export async function awaitApproval(run: Run, step: string, title: string): Promise<void> {
  const { state } = run;
  if (state.approved.includes(step)) return;
  const { expireAfter } = run.settings.approvals;
  const since = now();
  const expiresAt = new Date(Date.parse(since) + expireAfter).toISOString();
  const approval = { step, title, since, expiresAt };
  changeStatus(state, { ...openOf(state), kind: 'waiting-for-approval', approval });
  addEvent(
    run,
    'step',
    `Waiting for approval of step ${stepName(step)} (the request expires at ${expiresAt})`,
  );
  delete run.verdict;
  state.proceeding = undefined;
  const answered = await condition(
    () => run.verdict !== undefined || run.interrupt !== undefined,
    expireAfter,
  );
  changeStatus(state, openOf(state));
  checkInterrupt(run);
  const remedy = 'Retry the step to request approval again, or roll back or abort the run.';
  if (!answered) {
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

/** Wait until whoever has taken a node over says that it is back. */
export async function awaitCaller(run: Run, node: NodeId): Promise<void> {
  const { state } = run;
  const since = state.nodes.find((n) => n.id === node)?.withCaller ?? now();
  changeStatus(state, { ...openOf(state), kind: 'waiting-for-caller', node, since });
  const { resumeHint } = state;
  state.resumeHint = rejoinCommand(state) ?? '';
  addEvent(
    run,
    'step',
    `${node} is out of service and ready for maintenance. When it is back up, run: ${state.resumeHint}`,
    node,
  );
  await condition(() => run.isBack === true || run.interrupt !== undefined);
  delete run.isBack;
  state.resumeHint = resumeHint;
  if (state.status.kind === 'waiting-for-caller') changeStatus(state, openOf(state));
  checkInterrupt(run);
}

const verdictOf = (run: Run): Run['verdict'] => run.verdict;

/** Block a run whose step has failed until an operator decides. */
export async function awaitUnblock(run: Run, failure: RunFailure): Promise<Unblock> {
  run.unblock = run.interrupt;
  changeStatus(run.state, { ...openOf(run.state), kind: 'blocked', failure });
  await condition(() => run.unblock !== undefined);
  const answer = run.unblock;
  run.unblock = undefined;
  if (answer === undefined) throw new Interrupted('the run was unblocked without an operator decision');
  return answer;
}
