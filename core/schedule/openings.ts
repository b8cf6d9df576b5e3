import { DateTime } from 'luxon';
import type { FreezeSpec, WindowSpec } from '../spec.js';
import type { Calendar } from './calendar.js';

/*
 * For activities alone: the rules of time zones are those of the worker that is asked. Times are ms since 1970.
 */

/** From `from` on, and before `to`, a step may begin: the reserve is taken off. `to` is infinite where nothing closes it. */
interface Opening {
  readonly from: number;
  readonly to: number;
}

export type Openness =
  | ({ readonly kind: 'open' } & Opening)
  /** `why`: completes "the current time is …". `next` absent: it does not open within a year. */
  | { readonly kind: 'closed'; readonly why: string; readonly next?: Opening };

const dayMs = 86_400_000;
const horizonMs = 366 * dayMs;

/** Whether a step may begin now by all of these calendars, and if not, when. */
export function opennessAt(calendars: readonly Calendar[], now: number): Openness {
  const zoneOf = (own: Calendar): string =>
    [own, ...calendars].find((c) => c.windows)?.windows?.[0]?.timezone ?? 'UTC';
  const freezes = calendars.flatMap((own) =>
    (own.freezes ?? []).map((freeze) => frozen(freeze, zoneOf(own))),
  );
  const windows = calendars.flatMap((c) => (c.windows ? [c.windows] : []));
  const frozenAt = (time: number) => freezes.find((f) => f.from <= time && time < f.to);
  let next: Opening | undefined;
  for (let time = now; !next && time < now + horizonMs;) {
    const open = windows.map((of) => nextWindow(of, time));
    const earliest = Math.max(time, frozenAt(time)?.to ?? time, ...open.map((o) => o.from));
    if (earliest === time) {
      next = {
        from: Math.max(...open.map((o) => o.from), ...freezes.filter((f) => f.to <= time).map((f) => f.to)),
        to: Math.min(...open.map((o) => o.to), ...freezes.filter((f) => f.from > time).map((f) => f.from)),
      };
    }
    time = earliest;
  }
  if (next && next.from <= now) return { kind: 'open', ...next };
  const freeze = frozenAt(now);
  const why = !freeze
    ? 'outside the maintenance window'
    : freeze.reason === undefined
      ? 'within a change freeze'
      : `within the change freeze "${freeze.reason}"`;
  return { kind: 'closed', why, ...(next && { next }) };
}

/** The opening that `time` lies in, or the next one. Windows that touch are one, with the reserve of the last. */
function nextWindow(windows: readonly WindowSpec[], time: number): Opening {
  let joined: Span | undefined;
  for (const span of spansAround(windows, Math.floor(time / dayMs))) {
    if (joined && span.from <= joined.closes) {
      joined = {
        from: joined.from,
        to: Math.max(joined.to, span.to),
        closes: Math.max(joined.closes, span.closes),
      };
    } else if (joined && joined.to > Math.max(time, joined.from)) break;
    else joined = span;
  }
  return joined && joined.to > time ? { from: joined.from, to: joined.to } : { from: Infinity, to: Infinity };
}

interface Span extends Opening {
  readonly closes: number;
}

/** A forecast asks about the same days for each of hundreds of clusters. */
const spansOfDays = new WeakMap<readonly WindowSpec[], Map<number, readonly Span[]>>();

/** By the days of UTC, with some to spare for any zone. A window whose hour the clock skips comes a week later. */
function spansAround(windows: readonly WindowSpec[], today: number): readonly Span[] {
  const known = spansOfDays.get(windows) ?? new Map<number, readonly Span[]>();
  const spans =
    known.get(today) ??
    windows
      .flatMap((window) => Array.from({ length: 19 }, (_, i) => spanOn(window, today - 2 + i) ?? []).flat())
      .sort((a, b) => a.from - b.from);
  spansOfDays.set(windows, known.set(today, spans));
  return spans;
}

/** 1 January 1970 was a Thursday. */
const weekdays = ['thu', 'fri', 'sat', 'sun', 'mon', 'tue', 'wed'] as const;

/** @param day since 1970, by the calendar on the wall */
function spanOn({ days, from, to, timezone, reserve = 0 }: WindowSpec, day: number): Span | undefined {
  if (days?.some((name) => name === weekdays[day % 7]) === false) return undefined;
  const closes = instant(to < from ? day + 1 : day, to, timezone);
  return { from: instant(day, from, timezone), to: closes - reserve, closes };
}

const frozen = ({ from, to, timezone, reason }: FreezeSpec, usual: string) => ({
  from: momentOf(from, timezone ?? usual, 'begin'),
  to: momentOf(to, timezone ?? usual, 'end'),
  reason,
});

/** @param date `2026-12-18 17:00`; of a day without a time its beginning or its end is meant */
export function momentOf(date: string, zone: string, which: 'begin' | 'end'): number {
  const [day = '', time = which === 'begin' ? '00:00' : '24:00'] = date.split(' ');
  return instant(Date.parse(day) / dayMs, time, zone);
}

/** Asking a time zone takes a thousand times as long as this, and a train asks for the same days again and again. */
const instants = new Map<string, number>();

/** A time that the clock skips is as much later as it skips; of one that comes twice the first is taken. */
function instant(day: number, time: string, zone: string): number {
  if (time === '24:00') return instant(day + 1, '00:00', zone);
  const key = `${day} ${time} ${zone}`;
  let found = instants.get(key);
  if (found === undefined) {
    const wall = DateTime.fromISO(`${new Date(day * dayMs).toISOString().slice(0, 10)}T${time}`, { zone });
    if (!wall.isValid) throw new RangeError(`time zone ${zone} is not recognized on this worker`);
    found = Math.min(...wall.getPossibleOffsets().map((each) => each.toMillis()));
    if (instants.size > 100_000) instants.clear();
    instants.set(key, found);
  }
  return found;
}

/** `Tue 2027-01-05 10:00 Europe/Berlin`; with the seconds where there are some. */
export function wallTime(time: number, zone: string): string {
  const wall = DateTime.fromMillis(time, { zone, locale: 'en' });
  return `${wall.toFormat(wall.second === 0 ? 'ccc yyyy-MM-dd HH:mm' : 'ccc yyyy-MM-dd HH:mm:ss')} ${zone}`;
}
