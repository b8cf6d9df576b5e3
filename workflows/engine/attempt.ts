import type { PlanStep } from '../../core/plan/plan.js';
import type { NodeStatus, RunState } from '../../core/run/state.js';
import { failedWith, type RunFailure } from '../../core/run/status.js';
import type { NodeId } from '../../core/view.js';
import { writesFirst } from './attend.js';
import { Deferred, failureOf, Interrupted, now, Overtaken } from './failure.js';
import { addEvent, setStatus } from './record.js';
import { wakeIfItCan } from './rest.js';
import type { Run, Unblock } from './run.js';
import { awaitApproval, awaitUnblock } from './safe-point.js';
import { compensate } from './saga.js';
import { setFailure } from './status.js';
import { awaitWindow, isProceeding } from './windows.js';
import { letWritersGo } from './writers.js';

/** Attempts that only look: they are no steps, unless the plan has them as such. */
const looking: readonly string[] = ['plan', 'observe'];

/** `done`, or how the run ends: `abort` by the operator, `give-up` because nothing more can be tried. */
export type Answer = 'done' | 'abort' | 'give-up';

type Step = [run: Run, id: string, title: string, node: NodeId | undefined];

/**
 * Try one step until it is done or the run turns another way. A failure first puts back what the step had
 * changed, as far as the node still serves; then the spec's `onFailure` or the operator decides.
 *
 * @returns what the body has found, if it looks for something and was done
 */
export function attempt<T extends object | 'complete'>(
  ...step: [...Step, body: () => Promise<T>]
): Promise<Answer | T>;
export function attempt(...step: [...Step, body: () => Promise<void>]): Promise<Answer>;
export async function attempt(
  ...[run, id, title, node, body]: [...Step, body: () => Promise<unknown>]
): Promise<unknown> {
  const { state } = run;
  const planned = state.plan?.steps.find((s) => s.id === id);
  const isStep = planned !== undefined || !looking.includes(id);
  const at = { id, node, stack: [...state.compensations] };
  if (isStep) state.step = id;
  const progress: RunState['steps'][number] = {
    id,
    // The plan's titles are those of the way forward.
    title: state.direction === 'forward' ? (planned?.title ?? title) : title,
    startedAt: now(),
  };
  if (isStep) state.steps.push(progress);
  try {
    if (id === 'prepare' && planned?.approval === true) await awaitApproval(run, id, planned.title);
    if (isStep && state.direction === 'back') await wakeIfItCan(run);
    const found = await body();
    if (isProceeding(state, id)) state.proceeding = undefined;
    progress.endedAt = now();
    progress.result = 'done';
    state.step = undefined;
    if (failedWith(state)?.step !== undefined) setFailure(state, undefined);
    return found ?? 'done';
  } catch (error) {
    progress.endedAt = now();
    progress.result = resultOf(error);
    // The step has not begun yet.
    if (error instanceof Deferred) state.steps = state.steps.filter((s) => s !== progress);
    if (!(error instanceof Overtaken)) state.proceeding = undefined;
    return await afterFailure(run, error, at);
  } finally {
    run.unbegun = undefined;
  }
}

function resultOf(error: unknown): RunState['steps'][number]['result'] {
  if (error instanceof Overtaken) return 'skipped';
  return error instanceof Interrupted ? 'interrupted' : 'failed';
}

/** A node that cannot be put back as it was. */
const down: readonly (NodeStatus | undefined)[] = [
  'upgrading',
  'joining',
  'restarting',
  'rejoining',
  'failed',
];

/** In these states the node has not been stopped, so compensations fully restore it. */
const stillRunning: readonly (NodeStatus | undefined)[] = ['draining', 'drained', 'copying'];

async function afterFailure(
  run: Run,
  error: unknown,
  at: {
    readonly id: string;
    readonly node?: NodeId;
    /** Compensations that were there before the step began. */
    readonly stack: RunState['compensations'];
  },
): Promise<Answer> {
  const { state } = run;
  const { id = '', status, withCaller } = state.nodes.find((n) => n.id === at.node) ?? {};
  if (withCaller !== undefined && !(error instanceof Interrupted)) {
    // The run waits for the caller again. The failure names no step: it stays until the caller asks again.
    recordFailure(run, failureOf(error, at.node));
    return 'done';
  }
  const stopped = withCaller !== undefined || down.includes(status);
  const putBack = async (): Promise<void> => {
    await compensate(run, at.stack);
    if (stillRunning.includes(status)) setStatus(run, id, 'pending');
  };
  const overtaken = whyStepObsolete(run, error);
  if (overtaken !== undefined) {
    recordObsoleteStep(run, error, overtaken);
    if (!stopped) await putBack();
    return 'done';
  }
  const failure = error instanceof Interrupted ? undefined : { ...failureOf(error, at.node), step: at.id };
  if (failure) recordFailure(run, failure);
  if (stopped && failure) setStatus(run, id, 'failed', failure.message);
  // A stopped node stays out of routing and the ledger keeps it so: only the way on, or back, heals it.
  if (!stopped) await putBack();
  if (!failure) return (await turn(run)) ? 'done' : 'abort';
  if (at.id === 'plan') return 'give-up';
  if (rollsBackAutomatically(run)) {
    if (state.direction === 'back') return giveUp(run);
    await letWritersGo(run);
    state.cause = failure;
    run.procedure.goBack(run, 'failure');
    return 'done';
  }
  await writesFirst(run);
  const wait = (): Promise<Unblock> => awaitUnblock(run, failure);
  const answer = await (run.procedure.meanwhile?.(run, wait) ?? wait());
  if (answer === 'skip') skipStep(run, at.node);
  if (answer === 'retry' || answer === 'skip') return 'done';
  return (await turn(run)) ? 'done' : 'abort';
}

const rollsBackAutomatically = (run: Run): boolean =>
  run.settings.onFailure === 'rollback' && run.procedure.mustWait?.(run) !== true;

function recordFailure(run: Run, failure: RunFailure): void {
  setFailure(run.state, failure);
  addEvent(run, 'failure', `${failure.code}: ${failure.message}`, failure.node);
}

/** An empty reason means that the timeline already explains why the step was abandoned. */
function recordObsoleteStep(run: Run, error: unknown, reason: string): void {
  if (reason === '') return;
  addEvent(run, 'step', error instanceof Deferred ? reason : `Re-evaluating the next step: ${reason}`);
}

function giveUp(run: Run): Answer {
  const error = failedWith(run.state)?.message ?? '';
  for (const task of run.procedure.remainingWork?.(run) ?? []) run.state.leftUndone.push({ ...task, error });
  return 'give-up';
}

function skipStep(run: Run, node: NodeId | undefined): void {
  if (node !== undefined) run.state.skipped.push(node);
  else run.procedure.leave?.take?.(run);
}

/** Why the step does not fit the cluster any more: the next turn decides from how the cluster is now. */
function whyStepObsolete({ procedure }: Run, error: unknown): string | undefined {
  if (error instanceof Overtaken) return error.message;
  if (!procedure.overtakenBy || error instanceof Interrupted) return undefined;
  const { code, message } = failureOf(error);
  return procedure.overtakenBy.includes(code) ? message : undefined;
}

/** Obey the operator's interrupt. False: the run is to end as aborted. */
export async function turn(run: Run): Promise<boolean> {
  await letWritersGo(run);
  const request = run.interrupt;
  run.interrupt = undefined;
  if (request === 'abort') return false;
  if (request === 'rollback') run.procedure.goBack(run, 'operator');
  const failed = failedWith(run.state);
  // No step would take it away, such as that nobody took writes.
  if (failed && failed.step === undefined) setFailure(run.state, undefined);
  return true;
}

/** Rolling back asks nobody: whoever asked for it wants it now. */
const needsApproval = ({ state }: Run, id: string): boolean =>
  state.direction === 'forward' &&
  !state.approved.includes(id) &&
  state.plan?.steps.find((s: PlanStep) => s.id === id)?.approval === true;

export async function approvalFor(run: Run, id: string, title: string): Promise<void> {
  if (needsApproval(run, id)) await awaitApproval(run, id, title);
}

/**
 * The next step, once it is approved. After a wait for the approval, which may take a day, the step is not
 * taken yet: the run first observes and decides anew.
 */
export async function attemptApproved(
  run: Run,
  id: string,
  title: string,
  node: NodeId | undefined,
  body: () => Promise<void>,
): Promise<Answer> {
  if (!needsApproval(run, id)) return attempt(run, id, title, node, body);
  const answer = await attempt(run, id, title, node, () => awaitApproval(run, id, title));
  // The step has not begun yet.
  if (run.state.steps.at(-1)?.result === 'done') run.state.steps.pop();
  return answer;
}

/** The next step, of those that disturb clients: once it is approved, and then in a window. */
export const attemptDisturbing: typeof attemptApproved = (run, id, title, node, body) =>
  attemptApproved(run, id, title, node, async () => {
    await awaitWindow(run, node);
    await body();
  });
