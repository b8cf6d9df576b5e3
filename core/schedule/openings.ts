import { DateTime } from 'luxon';
import type { FreezeSpec, WindowSpec } from '../spec.js';
import type { Calendar } from './calendar.js';
import { absoluteTime } from './syntax.js';

/*
 * Only activities may use this module, because time zone data can differ between workers and would break
 * replay. Times are Unix milliseconds.
 */

/**
 * An interval `[from, to)` in which a step can start. It excludes the `reserve` period at the end of a
 * window. `to` is infinite if no window or freeze ends the interval.
 */
interface Opening {
  readonly from: number;
  readonly to: number;
}

export type Openness =
  | ({ readonly kind: 'open' } & Opening)
  /**
   * `why` completes the sentence "the current time is …". `next` is omitted if nothing opens within a year.
   */
  | { readonly kind: 'closed'; readonly why: string; readonly next?: Opening };

const dayMs = 86_400_000;
const horizonMs = 366 * dayMs;

export function opennessAt(calendars: readonly Calendar[], now: number): Openness {
  const zoneOf = (calendar: Calendar): string =>
    [calendar, ...calendars].find((c) => c.windows)?.windows?.[0]?.timezone ?? 'UTC';
  const freezes = calendars.flatMap((calendar) =>
    (calendar.freezes ?? []).map((freeze) => freezeInterval(freeze, zoneOf(calendar))),
  );
  const windows = calendars.flatMap((c) => (c.windows ? [c.windows] : []));
  const frozenAt = (time: number) => freezes.find((f) => f.from <= time && time < f.to);
  let next: Opening | undefined;
  // Advance past every freeze and closed window. The first time that none of them postpones is open.
  for (let time = now; !next && time < now + horizonMs;) {
    const open = windows.map((list) => nextWindow(list, time));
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
  const freezeName =
    freeze?.reason === undefined ? 'a change freeze' : `the change freeze "${freeze.reason}"`;
  const reason = freeze ? `within ${freezeName}` : 'outside the maintenance window';
  return { kind: 'closed', why: reason, ...(next && { next }) };
}

/**
 * Returns the opening that contains `time`, or the next one. Adjacent and overlapping windows are merged, so
 * only the last reserve applies.
 */
function nextWindow(windows: readonly WindowSpec[], time: number): Opening {
  let merged: Span | undefined;
  for (const span of spansAround(windows, Math.floor(time / dayMs))) {
    if (merged && span.from <= merged.closes) {
      merged = {
        from: merged.from,
        to: Math.max(merged.to, span.to),
        closes: Math.max(merged.closes, span.closes),
      };
    } else if (merged && merged.to > Math.max(time, merged.from)) break;
    else merged = span;
  }
  return merged && merged.to > time ? { from: merged.from, to: merged.to } : { from: Infinity, to: Infinity };
}

/** One occurrence of a window. `closes` is its end including the reserve period. */
interface Span extends Opening {
  readonly closes: number;
}

/** Caches `spansAround`, because a train forecast queries the same days for hundreds of clusters. */
const spanCache = new WeakMap<readonly WindowSpec[], Map<number, readonly Span[]>>();

/**
 * Returns the occurrences of the windows from 2 days before to 16 days after the UTC day `today`. The range
 * allows for any UTC offset, and for a weekly window that a daylight saving change skips once.
 */
function spansAround(windows: readonly WindowSpec[], today: number): readonly Span[] {
  const byDay = spanCache.get(windows) ?? new Map<number, readonly Span[]>();
  const spans =
    byDay.get(today) ??
    windows
      .flatMap((window) => Array.from({ length: 19 }, (_, i) => spanOn(window, today - 2 + i) ?? []).flat())
      .sort((a, b) => a.from - b.from);
  spanCache.set(windows, byDay.set(today, spans));
  return spans;
}

/** Indexed by days since the Unix epoch, which was a Thursday. */
const weekdays = ['thu', 'fri', 'sat', 'sun', 'mon', 'tue', 'wed'] as const;

/** `day` is a local date, in days since the epoch. */
function spanOn({ days, from, to, timezone, reserve = 0 }: WindowSpec, day: number): Span | undefined {
  if (days?.some((name) => name === weekdays[day % 7]) === false) return undefined;
  // A window such as 22:00 to 02:00 closes on the following day.
  const closes = toTimestamp(to < from ? day + 1 : day, to, timezone);
  return { from: toTimestamp(day, from, timezone), to: closes - reserve, closes };
}

const freezeInterval = ({ from, to, timezone, reason }: FreezeSpec, defaultZone: string) => ({
  from: parseLocalTime(from, timezone ?? defaultZone, 'begin'),
  to: parseLocalTime(to, timezone ?? defaultZone, 'end'),
  reason,
});

/**
 * Parses a local date such as `2026-12-18 17:00`. If the time is omitted, `boundary` selects the start or end
 * of the day. A UTC offset in the date takes precedence over `zone`.
 */
export function parseLocalTime(date: string, zone: string, boundary: 'begin' | 'end'): number {
  const [day = '', time = boundary === 'begin' ? '00:00' : '24:00'] = date.split(' ');
  return absoluteTime(date) ?? toTimestamp(Date.parse(day) / dayMs, time, zone);
}

/** A time zone conversion is about 1,000 times slower than a lookup, and trains repeat the same ones. */
const timestampCache = new Map<string, number>();

/**
 * A time skipped by a daylight saving change moves forward by the length of the gap. A time that occurs twice
 * resolves to its first occurrence.
 */
function toTimestamp(day: number, time: string, zone: string): number {
  if (time === '24:00') return toTimestamp(day + 1, '00:00', zone);
  const key = `${day} ${time} ${zone}`;
  let timestamp = timestampCache.get(key);
  if (timestamp === undefined) {
    const local = DateTime.fromISO(`${new Date(day * dayMs).toISOString().slice(0, 10)}T${time}`, { zone });
    if (!local.isValid) throw new RangeError(`time zone ${zone} is not recognized on this worker`);
    timestamp = Math.min(...local.getPossibleOffsets().map((candidate) => candidate.toMillis()));
    if (timestampCache.size > 100_000) timestampCache.clear();
    timestampCache.set(key, timestamp);
  }
  return timestamp;
}

/** Formats a time as `Tue 2027-01-05 10:00 Europe/Berlin`. Seconds appear only if they are not zero. */
export function formatLocalTime(time: number, zone: string): string {
  const local = DateTime.fromMillis(time, { zone, locale: 'en' });
  return `${local.toFormat(local.second === 0 ? 'ccc yyyy-MM-dd HH:mm' : 'ccc yyyy-MM-dd HH:mm:ss')} ${zone}`;
}
