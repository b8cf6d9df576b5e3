import { clusterOfRun } from '../pipeline/chapter.js';
import { type Calendar, calendarOf, isAlwaysOpen, type RunCalendars } from '../schedule/calendar.js';
import { documentOf } from './documents.js';
import type { RunState } from './state.js';

/** The windows and freezes that hold now. A later stage of a pipeline may be of another cluster, which keeps its own. */
export function ownCalendars(state: RunState): RunCalendars {
  const { calendars: told, spec, run } = state;
  return {
    run: told?.run ?? calendarOf(documentOf(spec)),
    cluster: told && run.cluster === clusterOfRun(state) ? told.cluster : calendarOf(spec.cluster),
  };
}

/** Those that are not always open; all must be. A migration disturbs the clients of two clusters. */
export function calendarsOf(state: RunState): Calendar[] {
  const { run, cluster } = ownCalendars(state);
  const others = 'destination' in state.spec ? [calendarOf(state.spec.destination)] : [];
  return [run, cluster, ...others].filter((calendar) => !isAlwaysOpen(calendar));
}
