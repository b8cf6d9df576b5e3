import type { FreezeSpec, WindowSpec } from '../spec.js';

/** What one document says of when clients may be disturbed. Where there are several, all must be open. */
export interface Calendar {
  readonly windows?: readonly WindowSpec[];
  readonly freezes?: readonly FreezeSpec[];
}

/** What `reschedule` replaces. */
export interface RunCalendars {
  readonly run: Calendar;
  readonly cluster: Calendar;
}

/** The calendar alone, of a document that has one. */
export const calendarOf = ({ windows, freezes }: Calendar): Calendar => ({
  ...(windows && { windows }),
  ...(freezes && freezes.length > 0 && { freezes }),
});

export const isAlwaysOpen = ({ windows, freezes = [] }: Calendar): boolean =>
  windows === undefined && freezes.length === 0;

/** In which times are told to people. */
export const timeZoneOf = (calendars: readonly Calendar[]): string =>
  calendars.flatMap((c) => c.windows ?? [])[0]?.timezone ??
  calendars.flatMap((c) => c.freezes ?? []).find((f) => f.timezone !== undefined)?.timezone ??
  'UTC';
