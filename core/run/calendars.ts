import { clusterOfRun } from '../pipeline/chapter.js';
import { type Calendar, calendarOf, isAlwaysOpen, type RunCalendars } from '../schedule/calendar.js';
import { documentOf, clustersOf } from './documents.js';
import type { RunState } from './state.js';

/**
 * A `reschedule` request overrides the spec, except for the cluster calendar of a pipeline stage that runs on
 * a different cluster. The request refers to the first stage's cluster, whereas the stages after a major
 * upgrade run on its target cluster.
 */
export function effectiveCalendars(state: RunState): RunCalendars {
  const { calendars: overrides, spec, run } = state;
  return {
    run: overrides?.run ?? calendarOf(documentOf(spec)),
    cluster: overrides && run.cluster === clusterOfRun(state) ? overrides.cluster : calendarOf(spec.cluster),
  };
}

/** A major upgrade affects the clients of both clusters, so the target's calendar applies too. */
export function calendarsOf(state: RunState): Calendar[] {
  const { run, cluster } = effectiveCalendars(state);
  const others = clustersOf(state.spec).slice(1).map(calendarOf);
  return [run, cluster, ...others].filter((calendar) => !isAlwaysOpen(calendar));
}
