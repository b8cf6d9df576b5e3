import { plural } from '../format.js';
import type { Plan, Refusal } from '../plan/plan.js';
import type { StorageMigrationSpec } from '../kinds/major-upgrade/spec.js';
import type { WindowSpec } from '../spec.js';
import { type Calendar, calendarOf, isAlwaysOpen, timeZoneOf } from './calendar.js';
import { opennessAt, formatLocalTime } from './openings.js';

/*
 * Only activities may use this module, because it depends on the worker's time zone data. The plan hash is
 * unaffected: windows determine when steps run, not what they do.
 */

type Document = Calendar & Partial<Pick<StorageMigrationSpec, 'cutover'>>;

/**
 * Adds a note that states when the steps can start, or refuses the plan if its windows never overlap.
 * @param documents The run's document, followed by its Cluster documents.
 */
export function withCalendars(plan: Plan, documents: readonly Document[], now: number): Plan {
  const calendars = documents.map(calendarOf).filter((calendar) => !isAlwaysOpen(calendar));
  if (calendars.length === 0 || plan.kind === 'done') return plan;
  // Change freezes are temporary, so only recurring windows can make a plan impossible.
  const windows = [...calendars.map((c) => c.windows), ...documents.map(cutoverWindows)].filter(
    (w) => w !== undefined,
  );
  const overlap = opennessAt(
    windows.map((list) => ({ windows: list })),
    now,
  );
  if (overlap.kind === 'open' || overlap.next)
    return { ...plan, notes: [...plan.notes, scheduleNote(calendars, now)] };
  const refusal: Refusal = {
    code: 'WINDOWS_NEVER_MEET',
    message: `these maintenance windows do not overlap within the next year (not counting the \`reserve\` period at the end of each window): ${windows.map(windowsText).join('; ')}`,
    remedy:
      'Change the maintenance windows of the run and the cluster so that they overlap, or define windows in only one of the documents.',
  };
  return { ...plan, kind: 'refused', refusals: [...plan.refusals, refusal] };
}

/** The cutover window of a major upgrade includes its last minute. */
function cutoverWindows({ cutover }: Document): WindowSpec[] | undefined {
  const { window } = cutover ?? {};
  return window && [{ from: window.from, to: `${window.to}:59`, timezone: 'UTC' }];
}

const windowsText = (windows: readonly WindowSpec[]): string =>
  windows
    .map(({ days, from, to, timezone, reserve = 0 }) => {
      const reserveText = reserve % 60_000 === 0 ? `${reserve / 60_000} min` : `${reserve / 1000} s`;
      return `${days?.join(', ') ?? 'daily'} ${from}–${to} ${timezone}${reserve > 0 ? ` (excluding the last ${reserveText})` : ''}`;
    })
    .join(' or ');

function scheduleNote(calendars: readonly Calendar[], now: number): string {
  const windows = calendars.flatMap((c) => (c.windows ? [windowsText(c.windows)] : []));
  const freezes = calendars.flatMap((c) => c.freezes ?? []).map((f) => `from ${f.from} to ${f.to}`);
  const rule = [
    ...(windows.length > 0
      ? [`only during the maintenance window ${windows.join(', where it overlaps with ')}`]
      : []),
    ...(freezes.length > 0
      ? [`only outside the change ${plural(freezes.length, 'freeze')} ${freezes.join(' and ')}`]
      : []),
  ].join(', and ');
  const openness = opennessAt(calendars, now);
  const format = (time: number): string => formatLocalTime(time, timeZoneOf(calendars));
  const outlook =
    openness.kind === 'open'
      ? `such steps can start now${Number.isFinite(openness.to) ? `, until ${format(openness.to)}` : ''}`
      : `the current time is ${openness.why}, and ${openness.next ? `the earliest start is ${format(openness.next.from)}` : 'no start is possible within the next year'}`;
  return `steps that affect clients start ${rule}; ${outlook}`;
}
