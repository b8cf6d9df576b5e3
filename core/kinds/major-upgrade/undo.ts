import type { MigrationRunState } from '../../run/state.js';
import { waitsFor } from '../../run/status.js';
import { duration } from '../../format.js';
import type { Validation } from './migration.js';
import { isRetiring, type MigrationState } from './state.js';

/** What a rollback of a migration would do from here, and what it costs (R-SAGA 6). */
export function undoOfMigration(migration: MigrationState): string {
  const { phase, authority, switches } = migration;
  if (phase === 'accepted') return 'not possible, because the upgrade has been finalized';
  if (isRetiring(migration)) return 'not possible, because the upgrade is being finalized';
  if (phase === 'discarded') return 'nothing to undo, because the upgrade has already been discarded';
  if (authority === 'destination') {
    return `moves writes back to the source cluster with one write pause${lastTime(switches)} and keeps all acknowledged writes; point of no return: finalize`;
  }
  return "deletes the copy on the target cluster and removes rollgate's objects, without interrupting clients; point of no return: finalize";
}

/**
 * What an approval that is waited for means, and what it would cost to go back after it, in one sentence; `undefined`
 * where the step's title says enough.
 */
export function meaningOfApproval(state: MigrationRunState): string | undefined {
  const waiting = waitsFor(state);
  if (!waiting) return undefined;
  const { source, destination, cutover, observe } = state.spec.migration;
  if (waiting.step === 'accept') {
    return `Approving finalizes the upgrade to ${destination}. Reverse replication to ${source} stops, and you can no longer roll back.`;
  }
  if (!/^cutover(\/\d+)?$/.test(waiting.step)) return undefined;
  const lossless = observe.synchronousReverse
    ? 'loses no acknowledged writes'
    : `loses no acknowledged writes as long as ${destination} is available`;
  return `Approving starts the cutover, which pauses writes, fences ${source} and enables writes on ${destination}. Clients must reconnect to ${destination} unless rollgate redirects their proxy. The cutover is canceled if fencing takes longer than ${duration(cutover.maxWritePause)}. Until you finalize, a rollback needs one more write pause${lastTime(state.migration.switches)} and ${lossless}. If the last validation is more than ${duration(comparisonStands)} old, it is repeated before the cutover.`;
}

/** How long writers waited the last time that they moved, if they have. */
function lastTime(switches: MigrationState['switches']): string {
  const last = switches.findLast((s) => s.result === 'done')?.writeGapMs;
  return last === undefined ? '' : ` (the last pause was ${Math.round(last)} ms)`;
}

/** How long after its end a comparison allows the cutover, ms: by then the fence must have begun. */
export const comparisonStands = 60 * 60_000;

/** What has to be done before the fence of a cutover that is approved. */
type Moment =
  { readonly kind: 'now' } | { readonly kind: 'wait'; readonly ms: number } | { readonly kind: 'compare' };

/**
 * When to cut over: not before the window opens. A comparison that would be too old by then is made again, so
 * long before, by what the last one took, that it ends when the window opens.
 *
 * @param compared the comparison that allows the cutover; `undefined`: none does
 * @param at now, ISO 8601
 */
export function momentOfCutover(
  compared: Pick<Validation, 'startedAt' | 'endedAt'> | undefined,
  window: Window | undefined,
  at: string,
): Moment {
  if (!compared) return { kind: 'compare' };
  const left = untilOpen(window, at);
  const [began, ended] = [Date.parse(compared.startedAt), Date.parse(compared.endedAt)];
  if (Date.parse(at) + left <= ended + comparisonStands) {
    return left > 0 ? { kind: 'wait', ms: left } : { kind: 'now' };
  }
  const spare = left - (ended - began);
  return spare > 0 ? { kind: 'wait', ms: spare } : { kind: 'compare' };
}

/** The hours within which a cutover may happen, `HH:MM` UTC; `to` before `from` is on the next day. */
interface Window {
  readonly from: string;
  readonly to: string;
}

const minutes = (time: string): number => Number(time.slice(0, 2)) * 60 + Number(time.slice(3));
const day = 24 * 60;

/** How long to wait from `at` (ISO 8601) until the window is open, ms; 0: it is. */
export function untilOpen(window: Window | undefined, at: string): number {
  if (!window) return 0;
  const [start, end] = [minutes(window.from), minutes(window.to)];
  const moment = new Date(at);
  const now = moment.getUTCHours() * 60 + moment.getUTCMinutes();
  const inside = start <= end ? now >= start && now <= end : now >= start || now <= end;
  if (inside) return 0;
  const left = (((start - now) % day) + day) % day;
  return left * 60_000 - moment.getUTCSeconds() * 1000 - moment.getUTCMilliseconds();
}
