import type { Calendar } from '../../../core/schedule/calendar.js';
import type { WindowSpec } from '../../../core/spec.js';
import { day, hour } from './chance.js';

/*
 * An independent check of maintenance windows that converts instants to local time. It shares no code with
 * the product, which converts in the opposite direction. No simulated window starts or ends in an hour that a
 * daylight saving time change skips or repeats.
 */

const zones = new Map<
  string,
  { readonly format: Intl.DateTimeFormat; readonly offsets: Map<number, number> }
>();

/** Returns the local time in a time zone, encoded as if it were UTC. */
function wallAt(time: number, timeZone: string): number {
  const zone = zones.get(timeZone) ?? {
    format: new Intl.DateTimeFormat('sv', { timeZone, dateStyle: 'short', timeStyle: 'medium' }),
    offsets: new Map<number, number>(),
  };
  zones.set(timeZone, zone);
  const whole = time - (time % hour);
  const offset =
    zone.offsets.get(whole) ?? Date.parse(`${zone.format.format(whole).replace(' ', 'T')}Z`) - whole;
  zone.offsets.set(whole, offset);
  return time + offset;
}

const names = ['sun', 'mon', 'tue', 'wed', 'thu', 'fri', 'sat'];

function isWithin({ days, from, to, timezone }: WindowSpec, time: number): boolean {
  const wall = wallAt(time, timezone);
  const opensOn = (at: number): boolean => days?.some((d) => d === names[new Date(at).getUTCDay()]) ?? true;
  const [opens = 0, closes = 0] = [from, to].map((text) => Number.parseInt(text) * hour);
  const shown = wall % day;
  return opens < closes
    ? opensOn(wall) && opens <= shown && shown < closes
    : (opensOn(wall) && opens <= shown) || (opensOn(wall - day) && shown < closes);
}

export const isOpenAt = (calendars: readonly Calendar[], time: number): boolean =>
  calendars.every(
    ({ windows, freezes = [] }) =>
      (windows?.some((w) => isWithin(w, time) && isWithin(w, time + (w.reserve ?? 0))) ?? true) &&
      !freezes.some(({ from, to, timezone = '' }) => {
        const wall = wallAt(time, timezone);
        return Date.parse(from) <= wall && wall < Date.parse(to) + day;
      }),
  );

/** Returns whether the UTC offset of any window's time zone differs between two times. */
export const hasClockChange = ({ windows = [] }: Calendar, from: number, to: number): boolean =>
  windows.some(({ timezone }) => wallAt(from, timezone) - from !== wallAt(to, timezone) - to);
