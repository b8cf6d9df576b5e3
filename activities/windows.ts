import type { CalendarStatus, ClusterView } from '../core/index.js';
import { messageOf, nodesOf, valueOf } from '../core/index.js';
import { type Calendar, timeZoneOf } from '../core/schedule/calendar.js';
import { opennessAt, formatLocalTime } from '../core/schedule/openings.js';
import { type ActivityDependencies, reading, pollInActivity } from './effect.js';

export const createWindowActivities = (deps: ActivityDependencies) =>
  reading(deps, {
    lookAtCalendars: ({ calendars }) => Promise.resolve(evaluateCalendars(calendars, Date.now())),

    watchPrimaries: async ({ cluster, known, pollMs }, ctx) => {
      const readRoles = async (): Promise<string> =>
        formatRoles(await deps.system(cluster).observe(cluster, ctx));
      return pollInActivity(readRoles, (roles) => roles !== known, { pollMs }, ctx);
    },
  });

function evaluateCalendars(calendars: readonly Calendar[], now: number): CalendarStatus {
  try {
    const state = opennessAt(calendars, now);
    if (state.kind === 'open')
      return { kind: 'open', ...(Number.isFinite(state.to) && { notAfter: state.to }) };
    const { next } = state;
    // The reason for a change freeze is printed to terminals, so remove control characters.
    const reason = state.why.replace(/\p{Cc}+/gu, ' ');
    return {
      kind: 'closed',
      why: reason,
      ...(next && { opens: { at: next.from, text: formatLocalTime(next.from, timeZoneOf(calendars)) } }),
    };
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
    // A signal can supply an invalid time zone or date. No step may start on a schedule that cannot be
    // evaluated.
    return {
      kind: 'closed',
      why: `treated as outside the maintenance window (could not evaluate the schedule: ${messageOf(error)})`,
    };
  }
}

const formatRoles = (view: ClusterView): string =>
  nodesOf(view)
    .map((n) =>
      `${n.id}: ${valueOf(n.role) ?? (n.needsUnseal ? 'sealed' : 'silent')} ${valueOf(n.upstream) ?? ''}`.trim(),
    )
    .sort()
    .join(', ');
