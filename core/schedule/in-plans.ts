import { plural } from '../format.js';
import type { PipelinePlan, Plan } from '../plan/plan.js';
import type { StorageMigrationSpec, WindowSpec } from '../spec.js';
import { type Calendar, calendarOf, isAlwaysOpen, timeZoneOf } from './calendar.js';
import { opennessAt, wallTime } from './openings.js';

/*
 * For activities alone, as `openings.ts`. The hash stays what it was: windows say when a plan is followed, not what it does.
 */

type Document = Calendar & Partial<Pick<StorageMigrationSpec, 'cutover'>>;

/**
 * The plan with a note on when its steps may begin; refused where they never may.
 * @param documents of the run, then of its clusters
 */
export function withCalendars(plan: Plan, documents: readonly Document[], now: number): Plan {
  const calendars = documents.map(calendarOf).filter((calendar) => !isAlwaysOpen(calendar));
  if (calendars.length === 0 || plan.kind === 'done') return plan;
  // A freeze is over one day.
  const windows = [...calendars.map((c) => c.windows), ...documents.map(cutoverHours)].filter(
    (w) => w !== undefined,
  );
  const together = opennessAt(
    windows.map((of) => ({ windows: of })),
    now,
  );
  if (together.kind === 'open' || together.next)
    return { ...plan, notes: [...plan.notes, noteOn(calendars, now)] };
  const refusal = {
    code: 'WINDOWS_NEVER_MEET',
    message: `these maintenance windows do not overlap within the next year (not counting the \`reserve\` period at the end of each window): ${windows.map(windowsText).join('; ')}`,
    remedy:
      'Change the maintenance windows of the run and the cluster so that they overlap, or define windows in only one of the documents.',
  };
  return { ...plan, kind: 'refused', refusals: [...plan.refusals, refusal] };
}

/** @param documents of each stage */
export function withCalendarsOfStages(
  whole: PipelinePlan,
  documents: readonly (readonly Document[])[],
  now: number,
): PipelinePlan {
  const stages = whole.stages.map((s, i) => ({ ...s, plan: withCalendars(s.plan, documents[i] ?? [], now) }));
  return { ...whole, stages, kind: stages.some((s) => s.plan.kind === 'refused') ? 'refused' : whole.kind };
}

/** Its last minute belongs to it. */
function cutoverHours({ cutover }: Document): WindowSpec[] | undefined {
  const { window } = cutover ?? {};
  return window && [{ from: window.from, to: `${window.to}:59`, timezone: 'UTC' }];
}

const windowsText = (windows: readonly WindowSpec[]): string =>
  windows
    .map(({ days, from, to, timezone, reserve = 0 }) => {
      const spare = reserve % 60_000 === 0 ? `${reserve / 60_000} min` : `${reserve / 1000} s`;
      return `${days?.join(', ') ?? 'daily'} ${from}–${to} ${timezone}${reserve > 0 ? ` (excluding the last ${spare})` : ''}`;
    })
    .join(' or ');

function noteOn(calendars: readonly Calendar[], now: number): string {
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
  const seen = opennessAt(calendars, now);
  const at = (time: number): string => wallTime(time, timeZoneOf(calendars));
  const stands =
    seen.kind === 'open'
      ? `such steps can start now${Number.isFinite(seen.to) ? `, until ${at(seen.to)}` : ''}`
      : `the current time is ${seen.why}, and ${seen.next ? `the earliest start is ${at(seen.next.from)}` : 'no start is possible within the next year'}`;
  return `steps that affect clients start ${rule}; ${stands}`;
}
