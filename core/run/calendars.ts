import { clusterOfRun } from '../pipeline/chapter.js';
import { type Calendar, calendarOf, isAlwaysOpen, type RunCalendars } from '../schedule/calendar.js';
import { documentOf } from './documents.js';
import type { RunState } from './state.js';

/**
 * Returns the current calendars (maintenance windows and change freezes) of a run and its cluster. A
 * `reschedule` request overrides the spec, except for the cluster calendar of a pipeline stage that runs on a
 * different cluster. A pipeline is a sequence of runs, and its stages after a major upgrade run on that
 * upgrade's target cluster. `clusterOfRun` returns the first stage's cluster, to which the request refers.
 */
export function effectiveCalendars(state: RunState): RunCalendars {
  const { calendars: overrides, spec, run } = state;
  return {
    run: overrides?.run ?? calendarOf(documentOf(spec)),
    cluster: overrides && run.cluster === clusterOfRun(state) ? overrides.cluster : calendarOf(spec.cluster),
  };
}

/**
 * Returns the calendars that restrict the run, all of which must be open for a step to start. A major upgrade
 * affects the clients of both clusters, so the target's calendar applies too.
 */
export function calendarsOf(state: RunState): Calendar[] {
  const { run, cluster } = effectiveCalendars(state);
  const others = 'destination' in state.spec ? [calendarOf(state.spec.destination)] : [];
  return [run, cluster, ...others].filter((calendar) => !isAlwaysOpen(calendar));
}
