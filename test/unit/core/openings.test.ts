import { describe, expect, it } from 'vitest';
import type { Plan } from '../../../core/index.js';
import type { Calendar } from '../../../core/schedule/calendar.js';
import { withCalendars } from '../../../core/schedule/plan-schedule.js';
import { opennessAt, formatLocalTime } from '../../../core/schedule/openings.js';
import type { WindowSpec } from '../../../core/spec.js';

const minute = 60_000;
const utc = (time: string): number => Date.parse(`${time}Z`);
const berlin = (from: string, to: string, more: Partial<WindowSpec> = {}): WindowSpec => ({
  from,
  to,
  timezone: 'Europe/Berlin',
  ...more,
});

/** Describes the calendar state at `time`, in UTC: when it closes, or why it is closed and when it opens. */
function at(time: string, ...calendars: Calendar[]): string {
  const seen = opennessAt(calendars, utc(time));
  const text = (ms: number): string => new Date(ms).toISOString().slice(5, 16);
  if (seen.kind === 'open') return `open until ${text(seen.to)}`;
  return `${seen.why}: ${seen.next ? `${text(seen.next.from)} to ${text(seen.next.to)}` : 'never'}`;
}

describe('R-TRAIN-2, failure 4: maintenance windows and change freezes', () => {
  it('a window follows both daylight saving time (DST) transitions', () => {
    const day = { windows: [berlin('10:00', '16:00')] };
    expect(at('2027-03-27T15:00', day)).toBe('outside the maintenance window: 03-28T08:00 to 03-28T14:00');
    expect(at('2027-10-30T14:00', day)).toBe('outside the maintenance window: 10-31T09:00 to 10-31T15:00');
  });

  it('a window that spans a DST transition is an hour shorter or longer', () => {
    const night = { windows: [berlin('01:00', '04:00')] };
    expect(at('2027-03-27T12:00', night)).toBe('outside the maintenance window: 03-28T00:00 to 03-28T02:00');
    expect(at('2027-10-30T12:00', night)).toBe('outside the maintenance window: 10-30T23:00 to 10-31T03:00');
  });

  it('a window in a skipped hour is postponed, and one in a repeated hour opens once', () => {
    expect(at('2027-03-27T12:00', { windows: [berlin('02:00', '03:00', { days: ['sun'] })] })).toBe(
      'outside the maintenance window: 04-04T00:00 to 04-04T01:00',
    );
    const twice = { windows: [berlin('02:10', '02:40')] };
    expect(at('2027-10-31T00:20', twice)).toBe('open until 10-31T00:40');
    expect(at('2027-10-31T01:20', twice)).toBe('outside the maintenance window: 11-01T01:10 to 11-01T01:40');
  });

  it('a window that spans midnight belongs to the day on which it opens', () => {
    const friday = { windows: [berlin('22:00', '02:00', { days: ['fri'], reserve: 30 * minute })] };
    expect(at('2027-01-09T00:29', friday)).toBe('open until 01-09T00:30');
    expect(at('2027-01-09T00:30', friday)).toBe('outside the maintenance window: 01-15T21:00 to 01-16T00:30');
    expect(at('2027-01-08T00:00', friday)).toBe('outside the maintenance window: 01-08T21:00 to 01-09T00:30');
  });

  it('adjacent windows merge and have a single reserve at the end', () => {
    const weekend = { windows: [berlin('00:00', '24:00', { days: ['sat', 'sun'], reserve: 60 * minute })] };
    expect(at('2027-01-09T22:30', weekend)).toBe('open until 01-10T22:00');
  });

  it('a freeze closes an open window and includes its last day', () => {
    const calendar = {
      windows: [berlin('10:00', '16:00')],
      freezes: [{ from: '2026-12-18 12:00', to: '2027-01-05', reason: 'year end' }],
    };
    expect(at('2026-12-18T10:00', calendar)).toBe('open until 12-18T11:00');
    expect(at('2026-12-18T11:00', calendar)).toBe(
      'within the change freeze "year end": 01-06T09:00 to 01-06T15:00',
    );
  });

  it("a freeze's time zone defaults to that of the first window, then to UTC", () => {
    const own = { from: '2027-02-01', to: '2027-02-01' };
    const other = { from: '2027-06-01', to: '2027-06-01', timezone: 'Asia/Tokyo' };
    expect(at('2027-01-31T12:00', { freezes: [other, own] })).toBe('open until 02-01T00:00');
    expect(at('2027-01-31T12:00', { freezes: [own] }, { windows: [berlin('00:00', '24:00')] })).toBe(
      'open until 01-31T23:00',
    );
  });

  it('handles windows that never overlap, or overlap only between two DST transitions', () => {
    expect(
      at(
        '2027-01-01T00:00',
        { windows: [berlin('10:00', '12:00')] },
        { windows: [berlin('12:00', '14:00')] },
      ),
    ).toBe('outside the maintenance window: never');
    const newYork = { windows: [{ from: '09:00', to: '10:00', timezone: 'America/New_York' }] };
    expect(at('2027-01-01T00:00', { windows: [berlin('14:00', '15:00')] }, newYork)).toBe(
      'outside the maintenance window: 03-14T13:00 to 03-14T14:00',
    );
  });

  it('formats times in the given time zone', () => {
    expect(formatLocalTime(utc('2027-01-05T09:00'), 'Europe/Berlin')).toBe(
      'Tue 2027-01-05 10:00 Europe/Berlin',
    );
  });
});

describe('R-TRAIN-2: maintenance windows in a plan', () => {
  const plan = { kind: 'possible', hash: 'abc', notes: [], refusals: [] } as unknown as Plan;
  const calendar = { windows: [berlin('10:00', '16:00', { days: ['tue'], reserve: 30 * minute })] };

  it('notes the schedule and next opening without changing the hash', () => {
    const [open, closed] = ['10:00', '20:00'].map((time) =>
      withCalendars(plan, [calendar, {}], utc(`2027-01-05T${time}`)),
    );
    const rule = 'tue 10:00–16:00 Europe/Berlin .*30 min';
    expect(open).toEqual({
      ...plan,
      notes: [new RegExp(`${rule}.*until Tue 2027-01-05 15:30 Europe/Berlin`)],
    });
    expect(closed).toEqual({
      ...plan,
      notes: [new RegExp(`${rule}.*outside.*Tue 2027-01-12 10:00 Europe/Berlin`)],
    });
  });

  it('failure 4: rejects windows that never overlap the cutover window', () => {
    const cutover = { window: { from: '02:00', to: '03:00' }, approval: true, maxWritePause: 1000 };
    expect(withCalendars(plan, [{ cutover }, calendar], utc('2027-01-05T10:00'))).toMatchObject({
      kind: 'refused',
      refusals: [{ code: 'WINDOWS_NEVER_MEET' }],
    });
  });
});

describe('R-TRAIN-2: agreement with a minute-by-minute reference model', () => {
  const days = ['sun', 'mon', 'tue', 'wed', 'thu', 'fri', 'sat'] as const;
  /**
   * Maps each zone to a DST transition and its UTC offsets in minutes before and after. The values are
   * hard-coded to keep the model independent of the time zone database.
   */
  const seasons: readonly Readonly<Record<string, readonly [string, number, number]>>[] = [
    { 'Europe/Berlin': ['2027-03-28T01:00', 60, 120], 'Australia/Lord_Howe': ['2027-04-03T15:00', 660, 630] },
    { 'Europe/Berlin': ['2027-10-31T01:00', 120, 60], 'America/New_York': ['2027-11-07T06:00', -240, -300] },
    {
      'Asia/Kathmandu': ['2027-06-01T00:00', 345, 345],
      'Pacific/Kiritimati': ['2027-06-01T00:00', 840, 840],
    },
  ];
  const span = 12 * 1440;

  it.each(Array.from({ length: 30 }, (_, i) => i + 1))('seed %i', (seed) => {
    let x = seed * 2_654_435_761;
    const below = (n: number): number => Math.floor(((x = (x * 48_271) % 2_147_483_647) / 2_147_483_647) * n);
    x %= 2_147_483_647;
    const zones = Object.entries(seasons[seed % 3] ?? {}).map(([name, [change, ...offsets]]) => {
      const changes = utc(change) / minute;
      return { name, changes, wall: (m: number): number => m + (m < changes ? offsets[0] : offsets[1]) };
    });
    const first = (zones[0]?.changes ?? 0) - 2 * 1440;
    const iso = (m: number): string => new Date(m * minute).toISOString();
    // Avoid the hours that DST skips or repeats. The tests above cover them.
    const hour = (): number => ((4 + below(21)) % 24) * 60 + 15 * below(4);

    const made = zones.slice(0, 1 + below(2)).map((zone) => {
      const reserve = 5 * below(3);
      const windows = Array.from({ length: 1 + below(3) }, () => {
        const [from, to] = [hour(), hour()];
        const on = [below(7), below(7), below(7), below(7)];
        return { from, to: to === from ? to + 5 : to, on };
      });
      const day = Math.floor(first / 1440) + below(10);
      const freeze = { from: day * 1440 + hour(), to: (day + 1 + below(2)) * 1440 };
      const inWindow = (m: number): boolean =>
        windows.some(({ from, to, on }) => {
          const since = zone.wall(m) - from;
          const opened = Math.floor(since / 1440);
          return on.includes((opened + 4) % 7) && since % 1440 < (to - from + 1440) % 1440;
        });
      const isOpen = (m: number): boolean =>
        (zone.wall(m) < freeze.from || zone.wall(m) >= freeze.to) &&
        Array.from({ length: reserve / 5 + 1 }, (_, i) => m + 5 * i).every(inWindow);
      const calendar: Calendar = {
        windows: windows.map(({ from, to, on }) => ({
          from: iso(from).slice(11, 16),
          to: iso(to).slice(11, 16),
          timezone: zone.name,
          days: days.filter((_, i) => on.includes(i)),
          reserve: reserve * minute,
        })),
        freezes: [
          { from: iso(freeze.from).slice(0, 16).replace('T', ' '), to: iso(freeze.to - 1).slice(0, 10) },
        ],
      };
      return { calendar, isOpen };
    });
    const calendars = made.map((m) => m.calendar);
    const oracle = Array.from({ length: span }, (_, i) => made.every((m) => m.isOpen(first + i)));

    // Check each transition, the minute before it, and some random times.
    const edges = oracle.flatMap((open, i) => (i > 0 && open !== oracle[i - 1] ? [i - 1, i] : []));
    for (const i of [...edges, ...Array.from({ length: 10 }, () => below(span))]) {
      const changes = oracle.indexOf(oracle[i] !== true, i);
      if (changes < 0) continue;
      const seen = opennessAt(calendars, (first + i) * minute);
      expect([iso(first + i), seen.kind, seen.kind === 'open' ? seen.to : seen.next?.from]).toEqual([
        iso(first + i),
        oracle[i] === true ? 'open' : 'closed',
        (first + changes) * minute,
      ]);
    }
    expect(opennessAt(calendars, first * minute).kind === 'open').toBe(oracle[0]);
  });
});
