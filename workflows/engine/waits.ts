import { condition, patched } from '@temporalio/workflow';
import { stepName } from '../../core/plan/step-name.js';
import { isPausedBy } from '../../core/run/pauses.js';
import {
  type AwaitedApproval,
  awaitedApproval,
  currentFailure,
  type RunFailure,
  type Work,
} from '../../core/run/status.js';
import { rejoinCommand, watchCommand } from '../../core/run/view.js';
import { duration } from '../../core/format.js';
import type { NodeId } from '../../core/view.js';
import { choicesOf } from './control-rejections.js';
import { waitAndReconcile } from './idle-wait.js';
import { failStep, now, Parked } from './failure.js';
import { mustPause } from './pause-rules.js';
import { addEvent } from './record.js';
import { longWaitMs, suspend } from './suspend.js';
import { checkInterrupt, type Run, type Unblock } from './run.js';
import { changeStatus, runningStatus, setWork } from './status.js';
import { isHistoryLong, orHistoryLimit } from './history.js';
import { publish } from './publish.js';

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
 * A long history also ends them, but leaves the status unchanged (see `safe-point.ts`).
 */

/** Waits until the run is resumed or interrupted, or its history reaches a limit. */
export async function waitWhilePaused(run: Run, work: Work, isAtLimit = isHistoryLong): Promise<void> {
  const { state } = run;
  const showPaused = (): void => {
    if (mustPause(run)) changeStatus(state, { kind: 'paused', work, failure: currentFailure(state) });
  };
  const byOperator = (): boolean => isPausedBy(state, undefined);
  const isOver = orHistoryLimit(() => !mustPause(run) || run.interrupt !== undefined, isAtLimit);
  const wasPaused = state.status.kind === 'paused';
  state.proceeding = undefined;
  showPaused();
  if (wasPaused) publish(state);
  else addEvent(run, 'step', 'Paused before the next step');
  while (!isOver()) {
    if (byOperator()) {
      // The operator may be working on the nodes, so do not reconcile them during this pause.
      showPaused();
      const wait = (): Promise<void> => condition(() => !byOperator() || isOver());
      const { duringWait } = run.procedure;
      await (duringWait && patched('pauses-limit-commits') ? duringWait(run, wait) : wait());
      continue;
    }
    // Keep a writable primary during the pause.
    if (await waitAndReconcile(run, showPaused, () => isOver() || byOperator(), longWaitMs))
      await suspend(run);
    if (isAtLimit()) return;
  }
}

function requestApproval(run: Run, step: string, title: string): AwaitedApproval {
  const { state } = run;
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
  return approval;
}

/** Waits for an operator to approve a step. Fails the step if the request is rejected or expires. */
export async function awaitApproval(run: Run, step: string, title: string): Promise<void> {
  const { state } = run;
  if (state.approved.includes(step)) return;
  const { expireAfter } = run.settings.approvals;
  // A request that was parked keeps its expiry, and any verdict that has arrived since.
  const pending = awaitedApproval(state);
  const { expiresAt } = pending?.step === step ? pending : requestApproval(run, step, title);
  const isAnswered = (): boolean => run.verdict !== undefined || run.interrupt !== undefined;
  // A parked request may already have expired, but the timer needs a positive duration.
  const wait = (): Promise<boolean> =>
    condition(orHistoryLimit(isAnswered), Math.max(1, Date.parse(expiresAt) - Date.now()));
  const inTime = await (run.procedure.duringApproval?.(run, wait) ?? wait());
  if (inTime && !isAnswered()) throw new Parked('approval');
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
  if (run.verdict === 'rejected') {
    failStep('APPROVAL_REJECTED', `an operator rejected step ${stepName(step)}`, remedy);
  }
  state.approved.push(step);
}

/** Waits for the `rejoin` request that ends the external maintenance of a node. */
export async function awaitRejoinRequest(run: Run, node: NodeId): Promise<void> {
  const { state } = run;
  // The request has already arrived if this wait was parked.
  if (run.rejoinRequested === true) setWork(state, 'rejoining');
  else {
    const since = state.nodes.find((n) => n.id === node)?.withCaller ?? now();
    changeStatus(state, { ...runningStatus(state), kind: 'waiting-for-caller', node, since });
    const text = `${node} is out of service and ready for maintenance. When it is back up, run: ${rejoinCommand(state) ?? ''}`;
    addEvent(run, 'step', text, node);
    if (!(await waitUntilRejoinRequested(run))) throw new Parked('rejoin');
  }
  delete run.rejoinRequested;
  checkInterrupt(run);
}

/** Returns false if the history has grown long first. */
export async function waitUntilRejoinRequested(run: Run): Promise<boolean> {
  const { state } = run;
  state.resumeHint = rejoinCommand(state) ?? '';
  publish(state);
  const isRequested = (): boolean => run.rejoinRequested === true || run.interrupt !== undefined;
  await condition(orHistoryLimit(isRequested));
  if (!isRequested()) return false;
  state.resumeHint = watchCommand(state);
  if (state.status.kind === 'waiting-for-caller') changeStatus(state, runningStatus(state));
  return true;
}

/** Returns the operator's decision, or `undefined` if the history is long. */
export async function awaitUnblock(run: Run, failure: RunFailure): Promise<Unblock | undefined> {
  changeStatus(run.state, { ...runningStatus(run.state), kind: 'blocked', failure, choices: choicesOf(run) });
  await condition(orHistoryLimit(() => run.unblock !== undefined));
  const decision = run.unblock;
  run.unblock = undefined;
  return decision;
}

/** The procedure must set `reentersWaits`. */
export async function sleepInStep(run: Run, ms: number): Promise<void> {
  const isInterrupted = (): boolean => run.interrupt !== undefined;
  run.isSleeping = true;
  try {
    if ((await condition(orHistoryLimit(isInterrupted), ms)) && !isInterrupted()) throw new Parked('timer');
  } finally {
    run.isSleeping = false;
  }
}
