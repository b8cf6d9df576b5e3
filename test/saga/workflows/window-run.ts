import { expect } from 'vitest';
import { type RunState, awaitedWindow } from '../../../core/index.js';
import type { Calendar } from '../../../core/schedule/calendar.js';
import type { Model } from '../../fakes/model.js';
import type { TestRun } from './harness.js';

/* Shared calendars, steps and assertions for the tests of maintenance windows. */

const dayMs = 86_400_000;

/** Formats a time as a freeze boundary, in UTC and to the second. */
export const freezeTime = (time: number): string =>
  new Date(time).toISOString().slice(0, 19).replace('T', ' ');

const today = Math.floor(Date.now() / dayMs) * dayMs;
/** The time at which the `closed` calendar opens and the `open` calendar closes. */
export const boundary = today + 9 * dayMs;

export const closed = {
  freezes: [{ from: freezeTime(today - dayMs), to: freezeTime(boundary), reason: 'year end' }],
};
export const open = { freezes: [{ from: freezeTime(boundary), to: freezeTime(boundary + dayMs) }] };

export const reschedule = (run: TestRun, calendar: Calendar, cluster: Calendar = {}): Promise<unknown> =>
  run.update('reschedule', { by: 'ann', calendars: { run: calendar, cluster } });

export const waiting = (run: TestRun, step: string): Promise<RunState> =>
  run.until(`${step} waits for a window`, (s) => awaitedWindow(s)?.step === step);

export const proceed = (run: TestRun): Promise<unknown> =>
  run.update('proceed', { by: 'ann', reason: 'urgent' });

/** Runs a callback once, before the given operation. */
export function before(model: Pick<Model, 'onEffect'>, effect: string, what: () => Promise<unknown>): void {
  model.onEffect = async (now) => {
    if (now !== effect) return;
    model.onEffect = () => undefined;
    await what();
  };
}

/**
 * Simulates a task that stays queued until the window closes. Affects the activity's first task that has a
 * deadline. The run must start with the `open` calendar.
 */
export function lateInQueue(model: Model, activity: string, run: () => TestRun): void {
  model.onTask = async (name, input) => {
    if (name !== activity || input.notAfter === undefined) return;
    model.onTask = () => undefined;
    expect(input.notAfter).toBe(boundary);
    await reschedule(run(), closed);
    input.notAfter = Date.now();
  };
}

/** Asserts that the run completed without failures, unfinished steps or leftovers. */
export function expectCleanRun(state: RunState): void {
  expect(state.status).toMatchObject({ kind: 'ended', outcome: 'completed' });
  expect(state.timeline.filter((e) => e.kind === 'failure')).toEqual([]);
  expect(state.steps.filter((s) => s.result !== 'done')).toEqual([]);
  expect(state.switchovers.filter((s) => s.result !== 'done')).toEqual([]);
  expect([state.borrowed, state.leftUndone]).toEqual([[], []]);
}
