import type { MigrationRunState } from './types.js';
import { awaitedApproval } from '../../run/status.js';
import { duration } from '../../format.js';
import { whyNoRollback } from './fence-audit.js';
import type { Validation } from './migration.js';
import { isRetiring, type MigrationState } from './state.js';
import { restartWarning } from './changed-types.js';

/** See R-SAGA 6 in test/RULES.md. */
export function describeMigrationRollback(migration: MigrationState): string {
  const { phase, authority, switches } = migration;
  if (phase === 'accepted') return 'not possible, because the upgrade has been finalized';
  if (isRetiring(migration)) return 'not possible, because the upgrade is being finalized';
  if (phase === 'discarded') return 'nothing to undo, because the upgrade has already been discarded';
  if (authority === 'destination') {
    if (whyNoRollback(migration.fenceAudit) !== undefined)
      return 'not possible, because reverse replication has failed';
    return `moves writes back to the source cluster with one write pause${lastPauseText(switches)} and keeps all acknowledged writes; point of no return: finalize`;
  }
  return "deletes the copy on the target cluster and removes rollgate's objects, without interrupting clients; point of no return: finalize";
}

/**
 * Explains a pending approval of the cutover or finalization (`accept`). Returns `undefined` for other steps.
 */
export function explainApproval(state: MigrationRunState): string | undefined {
  const waiting = awaitedApproval(state);
  if (!waiting) return undefined;
  const { source, destination, cutover, observe } = state.spec.migration;
  if (waiting.step === 'accept') {
    return `Approving finalizes the upgrade to ${destination}. Reverse replication to ${source} stops, and you can no longer roll back.`;
  }
  if (!/^cutover(\/\d+)?$/.test(waiting.step)) return undefined;
  const lossless = observe.synchronousReverse
    ? `loses no acknowledged writes. If ${destination} is lost, that guarantee covers only replicated tables`
    : `loses no acknowledged writes as long as ${destination} is available`;
  const effects = `Approving starts the cutover, which pauses writes, fences ${source} and enables writes on ${destination}. Clients must reconnect to ${destination} unless rollgate redirects their proxy. The cutover is canceled if fencing takes longer than ${duration(state.migration.maxWritePauseMs ?? cutover.maxWritePause)}. Until you finalize, a rollback needs one more write pause${lastPauseText(state.migration.switches)} and ${lossless}. If the last validation is more than ${duration(maxValidationAgeMs)} old, it is repeated before the cutover.`;
  return [effects, ...restartWarning(state.plan?.changedTypes)].join(' ');
}

function lastPauseText(switches: MigrationState['switches']): string {
  const last = switches.findLast((s) => s.result === 'done')?.writeGapMs;
  return last === undefined ? '' : ` (the last pause was ${Math.round(last)} ms)`;
}

/** The maximum time between the end of a validation and the start of fencing. */
export const maxValidationAgeMs = 60 * 60_000;

type CutoverAction =
  { readonly kind: 'now' } | { readonly kind: 'wait'; readonly ms: number } | { readonly kind: 'compare' };

/**
 * If the validation would expire before the window opens, it is repeated at a time chosen so that it finishes
 * as the window opens, based on its previous duration.
 * @param time The current time, in ISO 8601 format.
 */
export function scheduleCutover(
  validation: Pick<Validation, 'startedAt' | 'endedAt'> | undefined,
  window: Window | undefined,
  time: string,
): CutoverAction {
  if (!validation) return { kind: 'compare' };
  const waitMs = untilOpen(window, time);
  const [started, ended] = [Date.parse(validation.startedAt), Date.parse(validation.endedAt)];
  if (Date.parse(time) + waitMs <= ended + maxValidationAgeMs) {
    return waitMs > 0 ? { kind: 'wait', ms: waitMs } : { kind: 'now' };
  }
  const slackMs = waitMs - (ended - started);
  return slackMs > 0 ? { kind: 'wait', ms: slackMs } : { kind: 'compare' };
}

/** The daily cutover window, as `HH:MM` in UTC. If `to` is earlier than `from`, it refers to the next day. */
interface Window {
  readonly from: string;
  readonly to: string;
}

const minutes = (time: string): number => Number(time.slice(0, 2)) * 60 + Number(time.slice(3));
const minutesPerDay = 24 * 60;

/** Returns the milliseconds from `time` (ISO 8601) until the window opens, or 0 if it is open. */
export function untilOpen(window: Window | undefined, time: string): number {
  if (!window) return 0;
  const [start, end] = [minutes(window.from), minutes(window.to)];
  const moment = new Date(time);
  const now = moment.getUTCHours() * 60 + moment.getUTCMinutes();
  const inside = start <= end ? now >= start && now <= end : now >= start || now <= end;
  if (inside) return 0;
  const waitMinutes = (((start - now) % minutesPerDay) + minutesPerDay) % minutesPerDay;
  return waitMinutes * 60_000 - moment.getUTCSeconds() * 1000 - moment.getUTCMilliseconds();
}
