import type { FreezeSpec, WindowSpec } from '../spec.js';

/**
 * The maintenance windows and change freezes of one configuration document. A step that affects clients can
 * start only when every applicable calendar allows it.
 */
export interface Calendar {
  readonly windows?: readonly WindowSpec[];
  readonly freezes?: readonly FreezeSpec[];
}

/** The calendars that apply to a run. A `reschedule` request replaces both. */
export interface RunCalendars {
  readonly run: Calendar;
  readonly cluster: Calendar;
}

export const calendarOf = ({ windows, freezes }: Calendar): Calendar => ({
  ...(windows && { windows }),
  ...(freezes && freezes.length > 0 && { freezes }),
});

export const isAlwaysOpen = ({ windows, freezes = [] }: Calendar): boolean =>
  windows === undefined && freezes.length === 0;

export const timeZoneOf = (calendars: readonly Calendar[]): string =>
  calendars.flatMap((c) => c.windows ?? [])[0]?.timezone ??
  calendars.flatMap((c) => c.freezes ?? []).find((f) => f.timezone !== undefined)?.timezone ??
  'UTC';
