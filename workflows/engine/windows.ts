import { workflowInfo } from '@temporalio/workflow';
import { stepName } from '../../core/plan/step-name.js';
import type { CalendarLook, NotAfter } from '../../core/run/activities.js';
import { calendarsOf } from '../../core/run/calendars.js';
import type { RunState, WindowWait } from '../../core/run/state.js';
import type { AwaitedWindow } from '../../core/run/status.js';
import type { NodeId } from '../../core/view.js';
import { watch } from './activities.js';
import { attend } from './attend.js';
import { Deferred, failureOf, now } from './failure.js';
import { cannotWait, isHeld, isHeldByOwner } from './held.js';
import { addEvent } from './record.js';
import { isAtStart, longWaitMs, rest, wake, wakeIfItCan } from './rest.js';
import { checkInterrupt, interruptible, type Run } from './run.js';
import { hold } from './safe-point.js';
import { changeStatus, openOf } from './status.js';

type Closed = Extract<CalendarLook, { kind: 'closed' }>;

/** Between two looks at a closed window: a worker may learn new rules of a time zone, or its clock be behind. In ms. */
const lookAgain = { least: 1000, most: 6 * 3_600_000 };

const mostWaits = 100;

/**
 * At the head of a step that disturbs clients; its first change is made by {@link begin}.
 * @throws Deferred when it had to wait: what was seen before is old by then
 */
export async function awaitWindow(run: Run, node?: NodeId): Promise<void> {
  if (cannotWait(run, node)) return wakeIfItCan(run);
  if (isHeldByOwner(run)) throw new Deferred();
  const seen = await look(run);
  if (seen.kind === 'closed') {
    await waitOut(run, seen, true);
    throw new Deferred();
  }
  endWait(run.state);
  if (!isProceeding(run.state, run.state.step)) run.state.proceeding = undefined;
  await wake(run);
  run.unbegun = 'untouched';
}

/** In a step that has worked for hours without disturbing anybody, and would lose that: it stays, and asks its gates again. */
export async function stayForWindow(run: Run): Promise<void> {
  if (run.unbegun === undefined) return;
  for (let seen = await look(run); seen.kind === 'closed'; seen = await look(run)) {
    await waitOut(run, seen, false);
    while (isHeld(run)) {
      await hold(run, openOf(run.state).work);
      checkInterrupt(run);
    }
  }
  await wake(run);
}

/**
 * Make the first change of a step, if its window is open still: gates may have held for minutes.
 *
 * @param node whose progress is put back where nothing is changed
 * @param change gives the limit to its activity, which refuses when it comes later
 * @throws Deferred
 */
export async function begin<T>(
  run: Run,
  node: NodeId | undefined,
  change: (limit: NotAfter) => Promise<T>,
): Promise<T> {
  if (run.unbegun === undefined) return change({});
  const { state } = run;
  const seen = await look(run);
  if (seen.kind === 'closed')
    throw new Deferred(
      `Postponed step ${stepName(state.step ?? '')} because the current time is ${seen.why}`,
    );
  if (run.unbegun === 'untouched' && isHeldByOwner(run)) throw new Deferred();
  const progress = state.nodes.find((n) => n.id === node);
  const { status, swappedAt, startedAt } = progress ?? {};
  run.unbegun = undefined;
  try {
    return await change(seen.notAfter === undefined ? {} : { notAfter: seen.notAfter });
  } catch (error) {
    const { code, message } = failureOf(error);
    if (code !== 'WINDOW_CLOSED') throw error;
    if (progress) Object.assign(progress, { status, swappedAt, startedAt });
    throw new Deferred(`Postponed step ${stepName(state.step ?? '')}: ${message}`);
  }
}

const verbOf = (step: string | undefined): string | undefined => step?.split('/')[0];

/**
 * Whether a person has told this step not to wait. The run looks at the nodes again before it, and may then take another
 * replica first.
 */
export const isProceeding = ({ proceeding }: RunState, step: string | undefined): boolean =>
  proceeding !== undefined && verbOf(proceeding) === verbOf(step);

/** A run without windows and freezes asks nobody, as runs did before there were any. */
async function look(run: Run): Promise<CalendarLook> {
  const { state } = run;
  for (;;) {
    const told = state.calendars;
    const calendars = calendarsOf(state);
    if (calendars.length === 0 || isProceeding(state, state.step)) return { kind: 'open' };
    const seen = await interruptible(run, () =>
      watch(
        'lookAtCalendars',
        `Check whether the schedule allows ${stepName(state.step ?? 'the step')} to start`,
        {
          runId: state.run.id,
          calendars,
        },
      ),
    );
    checkInterrupt(run);
    if (state.calendars === told) return seen;
  }
}

/**
 * Returns when it is open, and for a `proceed` or a pause.
 * @param mayLeave also for a new history, which is had at the safe point
 */
async function waitOut(run: Run, first: Closed, mayLeave: boolean): Promise<void> {
  const { state } = run;
  const title = state.steps.at(-1)?.title ?? state.step ?? '';
  state.proceeding = undefined;
  run.hasWaited = true;
  const isOver = (): boolean => run.interrupt !== undefined || state.proceeding !== undefined || isHeld(run);
  let said: string | undefined;
  try {
    for (let seen: CalendarLook = first; seen.kind === 'closed'; seen = await look(run)) {
      const told = state.calendars;
      const wait = waitOf(state, seen);
      const window = awaited({ ...wait, from: waitingSince(state, wait) }, title, seen);
      const opensAt = seen.opens?.at ?? Infinity;
      if (isAtStart(run) || opensAt - Date.now() > longWaitMs) await rest(run);
      if (state.restingSince !== undefined) wait.rested = true;
      if (window.text !== said) addEvent(run, 'step', window.text);
      said = window.text;
      await attend(
        run,
        () => changeStatus(state, { ...openOf(state), kind: 'waiting-for-window', window }),
        () => isOver() || state.calendars !== told,
        Math.min(Math.max(opensAt - Date.now(), lookAgain.least), lookAgain.most),
      );
      if (isOver()) break;
      // The same wait goes on in the next execution.
      if (mayLeave && workflowInfo().continueAsNewSuggested) return;
    }
    endWait(state);
    checkInterrupt(run);
  } finally {
    changeStatus(state, openOf(state));
  }
}

/** A wait for another reason, as after a `reschedule`, is another one: the report says why of each. */
function waitOf(state: RunState, { why }: Closed): WindowWait {
  const { waits = [], step = '' } = state;
  const last = waits.at(-1);
  if (last?.step === step && last.why === why && last.to === undefined) return last;
  const wait = { step, why, from: now() };
  endWait(state, wait.from);
  state.waits = [...waits, wait].slice(-mostWaits);
  return wait;
}

/** The step has waited without a break since then, for whichever reasons. */
const waitingSince = ({ waits = [] }: RunState, { step, from }: WindowWait): string =>
  waits.reduceRight((since, wait) => (wait.step === step && wait.to === since ? wait.from : since), from);

function endWait({ waits }: RunState, at: string = now()): void {
  const last = waits?.at(-1);
  if (last) last.to ??= at;
}

const awaited = ({ step, from }: WindowWait, title: string, { why, opens }: Closed): AwaitedWindow => ({
  step,
  title,
  since: from,
  why,
  ...(opens && { opensAt: new Date(opens.at).toISOString() }),
  text: opens
    ? `Step ${stepName(step)} is waiting until ${opens.text} because the current time is ${why}`
    : `Step ${stepName(step)} is waiting because the current time is ${why}, and the schedule does not allow it to start within the next year`,
});
