import type { CalendarLook, ClusterView } from '../core/index.js';
import { messageOf, nodesOf, valueOf } from '../core/index.js';
import { type Calendar, timeZoneOf } from '../core/schedule/calendar.js';
import { opennessAt, wallTime } from '../core/schedule/openings.js';
import { type ActivityDependencies, looking, pollInActivity } from './effect.js';

/** What a run asks before a step that disturbs clients, and while that waits. */
export const createWindowActivities = (deps: ActivityDependencies) =>
  looking(deps, {
    lookAtCalendars: ({ calendars }) => Promise.resolve(lookAt(calendars, Date.now())),

    watchPrimaries: async ({ cluster, known, pollMs }, ctx) => {
      const readRoles = async (): Promise<string> =>
        rolesIn(await deps.system(cluster).observe(cluster, ctx));
      return pollInActivity(readRoles, (roles) => roles !== known, { pollMs }, ctx);
    },
  });

function lookAt(calendars: readonly Calendar[], now: number): CalendarLook {
  try {
    const seen = opennessAt(calendars, now);
    if (seen.kind === 'open') return { kind: 'open', ...(Number.isFinite(seen.to) && { notAfter: seen.to }) };
    const { next } = seen;
    // The reason of a freeze comes to terminals: it must not steer them.
    const why = seen.why.replace(/\p{Cc}+/gu, ' ');
    return {
      kind: 'closed',
      why,
      ...(next && { opens: { at: next.from, text: wallTime(next.from, timeZoneOf(calendars)) } }),
    };
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
    // A signal may bring a time zone or a day that there is not. What is not known begins nothing.
    return {
      kind: 'closed',
      why: `treated as outside the maintenance window (could not evaluate the schedule: ${messageOf(error)})`,
    };
  }
}

const rolesIn = (view: ClusterView): string =>
  nodesOf(view)
    .map((n) => `${n.id}: ${valueOf(n.role) ?? 'silent'} ${valueOf(n.upstream) ?? ''}`.trim())
    .sort()
    .join(', ');
