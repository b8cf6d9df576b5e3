import type { RunState } from '../kinds/registry.js';
import { clusterOfRun } from '../pipeline/chapter.js';
import { calendarOf, type RunCalendars } from '../schedule/calendar.js';
import { documentOf } from './documents.js';

/** The windows and freezes that hold now. A later stage of a pipeline may be of another cluster, which keeps its own. */
export function ownCalendars(state: RunState): RunCalendars {
  const { calendars: told, spec, run } = state;
  return {
    run: told?.run ?? calendarOf(documentOf(spec)),
    cluster: told && run.cluster === clusterOfRun(state) ? told.cluster : calendarOf(spec.cluster),
  };
}
