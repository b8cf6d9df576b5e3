import { stepName } from '../../core/plan/step-name.js';
import type { CalendarStatus, NotAfter } from '../../core/run/activities.js';
import { calendarsOf } from '../../core/run/calendars.js';
import type { RunState, WindowWait } from '../../core/run/state.js';
import type { AwaitedWindow } from '../../core/run/status.js';
import type { NodeId } from '../../core/view.js';
import { watch } from './activities.js';
import { waitAndReconcile } from './idle-wait.js';
import { Deferred, toRunFailure, now } from './failure.js';
import { cannotWait, mustPause, mustPauseForOwner } from './pause-rules.js';
import { addEvent } from './record.js';
import { isAtStart, longWaitMs, suspend, reactivate, tryReactivate } from './suspend.js';
import { checkInterrupt, interruptible, type Run } from './run.js';
import { waitWhilePaused } from './waits.js';
import { changeStatus, runningStatus } from './status.js';
import { supportsIdleWaits, isHistoryCritical, isHistoryLong, orHistoryLimit } from './history.js';
import { nextCheck } from '../../core/hooks/check-steps.js';

/*
 * A step that affects clients starts with `awaitWindow`, then waits for its gates, and makes its first change
 * through `startChange`, which checks the window again. After that change, the step continues even if the
 * window closes.
 *
 *   run.deferrable  when                                     the step is postponed by
 *   untouched       after awaitWindow                        a closed window or an owner's pause
 *   drained         after a drain that affected no client    a closed window
 *   undefined       after startChange, or in an exempt step  nothing
 */

type Closed = Extract<CalendarStatus, { kind: 'closed' }>;

/**
 * The bounds on the interval between checks of a closed window. A worker's clock may be behind, or its time
 * zone data may be updated.
 */
const recheckMs = { min: 1000, max: 6 * 3_600_000 };

const maxWaits = 100;

/**
 * Checks at the start of a step that the schedule allows it, and waits if it does not.
 * @throws Deferred after a wait or for a pause, so that the loop observes the cluster again.
 */
export async function awaitWindow(run: Run, node?: NodeId): Promise<void> {
  // A rollback, or a step that completes a partial change, ignores the schedule.
  if (cannotWait(run, node)) return tryReactivate(run);
  if (mustPauseForOwner(run)) throw new Deferred();
  const schedule = await checkSchedule(run);
  if (schedule.kind === 'closed') {
    await waitUntilOpen(run, schedule, isHistoryLong);
    throw new Deferred();
  }
  const wasWaiting = run.state.waits?.some((wait) => wait.to === undefined) === true;
  endWait(run.state);
  // The window opened during continue-as-new, so the custom checks have not been repeated yet.
  if (wasWaiting && nextCheck(run.state)) throw new Deferred();
  if (!isProceeding(run.state, run.state.step)) run.state.proceeding = undefined;
  await reactivate(run);
  run.deferrable = 'untouched';
}

/**
 * Waits for a window without leaving the step, to preserve hours of work that has not affected clients. The
 * caller must check its gates again afterward.
 * @throws Deferred if the history has grown so long that the run must continue as new.
 */
export async function awaitWindowInStep(run: Run): Promise<void> {
  if (run.deferrable === undefined) return;
  const mustLeave = supportsIdleWaits() ? isHistoryCritical : () => false;
  let schedule = await checkSchedule(run);
  while (schedule.kind === 'closed') {
    await waitUntilOpen(run, schedule, mustLeave);
    while (mustPause(run) && !mustLeave()) {
      await waitWhilePaused(run, runningStatus(run.state).work, mustLeave);
      checkInterrupt(run);
    }
    if (mustLeave())
      throw new Deferred("Restarting the step because the workflow history is approaching Temporal's limit");
    schedule = await checkSchedule(run);
  }
  await reactivate(run);
}

/**
 * Makes a change. If it is the step's first, checks the window again, because the gates may have taken
 * minutes.
 * @param node The node whose progress is reset if the change is postponed.
 * @param change Must pass the deadline to its activity, which rejects a late start.
 * @throws Deferred if the window has closed or automation has paused the run.
 */
export async function startChange<T>(
  run: Run,
  node: NodeId | undefined,
  change: (limit: NotAfter) => Promise<T>,
): Promise<T> {
  // `deferrable` is unset if the step has already affected clients or is exempt from the schedule.
  if (run.deferrable === undefined) return change({});
  const { state } = run;
  const schedule = await checkSchedule(run);
  if (schedule.kind === 'closed')
    throw new Deferred(
      `Postponed step ${stepName(state.step ?? '')} because the current time is ${schedule.why}`,
    );
  if (run.deferrable === 'untouched' && mustPauseForOwner(run)) throw new Deferred();
  const progress = state.nodes.find((n) => n.id === node);
  const { status, swappedAt, startedAt } = progress ?? {};
  run.deferrable = undefined;
  try {
    return await change(schedule.notAfter === undefined ? {} : { notAfter: schedule.notAfter });
  } catch (error) {
    const { code, message } = toRunFailure(error);
    if (code !== 'WINDOW_CLOSED') throw error;
    // The activity started too late and changed nothing, so revert the progress that `change` recorded.
    if (progress) Object.assign(progress, { status, swappedAt, startedAt });
    throw new Deferred(`Postponed step ${stepName(state.step ?? '')}: ${message}`);
  }
}

const idPrefix = (step: string | undefined): string | undefined => step?.split('/')[0];

/**
 * Returns whether an operator's `proceed` request exempts this step from the schedule. Only the ID prefix is
 * compared, because the run observes again and may select a different replica.
 */
export const isProceeding = ({ proceeding }: RunState, step: string | undefined): boolean =>
  proceeding !== undefined && idPrefix(proceeding) === idPrefix(step);

/** A run without calendars calls no activity, which keeps older histories replayable. */
async function checkSchedule(run: Run): Promise<CalendarStatus> {
  const { state } = run;
  for (;;) {
    const override = state.calendars;
    const calendars = calendarsOf(state);
    if (calendars.length === 0 || isProceeding(state, state.step)) return { kind: 'open' };
    const summary = `Check whether the schedule allows ${stepName(state.step ?? 'the step')} to start`;
    const input = { runId: state.run.id, calendars };
    const schedule = await interruptible(run, () => watch('lookAtCalendars', summary, input));
    checkInterrupt(run);
    if (state.calendars === override) return schedule;
  }
}

/**
 * Waits until the window opens, or until a `proceed` or pause request arrives.
 * @param isAtLimit Returns whether the history is too long, which also ends the wait.
 */
async function waitUntilOpen(run: Run, first: Closed, isAtLimit: () => boolean): Promise<void> {
  const { state } = run;
  const title = state.steps.at(-1)?.title ?? state.step ?? '';
  state.proceeding = undefined;
  run.hasWaited = true;
  const isOver = (): boolean =>
    run.interrupt !== undefined || state.proceeding !== undefined || mustPause(run);
  let lastText: string | undefined;
  try {
    let schedule: CalendarStatus = first;
    while (schedule.kind === 'closed') {
      const override = state.calendars;
      const wait = ensureWaitRecord(state, schedule);
      const window = describeWait({ ...wait, from: waitingSince(state, wait) }, title, schedule);
      const opensAt = schedule.opens?.at ?? Infinity;
      if (isAtStart(run) || opensAt - Date.now() > longWaitMs) await suspend(run);
      if (state.restingSince !== undefined) wait.rested = true;
      if (window.text !== lastText) addEvent(run, 'step', window.text);
      lastText = window.text;
      await waitAndReconcile(
        run,
        () => changeStatus(state, { ...runningStatus(state), kind: 'waiting-for-window', window }),
        orHistoryLimit(() => isOver() || state.calendars !== override, isAtLimit),
        Math.min(Math.max(opensAt - Date.now(), recheckMs.min), recheckMs.max),
      );
      if (isOver()) break;
      // Leave the wait record open, so that the next workflow execution continues it.
      if (isAtLimit()) return;
      schedule = await checkSchedule(run);
    }
    endWait(state);
    checkInterrupt(run);
  } finally {
    changeStatus(state, runningStatus(state));
  }
}

/** The report lists each reason separately. */
function ensureWaitRecord(state: RunState, { why }: Closed): WindowWait {
  const { waits = [], step = '' } = state;
  const last = waits.at(-1);
  if (last?.step === step && last.why === why && last.to === undefined) return last;
  const wait = { step, why, from: now() };
  endWait(state, wait.from);
  state.waits = [...waits, wait].slice(-maxWaits);
  return wait;
}

/** Returns the start of the step's uninterrupted wait, across changes of reason. */
const waitingSince = ({ waits = [] }: RunState, { step, from }: WindowWait): string =>
  waits.reduceRight((since, wait) => (wait.step === step && wait.to === since ? wait.from : since), from);

function endWait({ waits }: RunState, at: string = now()): void {
  const last = waits?.at(-1);
  if (last) last.to ??= at;
}

const describeWait = ({ step, from }: WindowWait, title: string, { why, opens }: Closed): AwaitedWindow => ({
  step,
  title,
  since: from,
  why,
  ...(opens && { opensAt: new Date(opens.at).toISOString() }),
  text: opens
    ? `Step ${stepName(step)} is waiting until ${opens.text} because the current time is ${why}`
    : `Step ${stepName(step)} is waiting because the current time is ${why}, and the schedule does not allow it to start within the next year`,
});
