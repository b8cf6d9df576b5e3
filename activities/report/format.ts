import { formatMs } from '../../core/format.js';
import { kindNamed } from '../../core/kinds/registry.js';
import { stepName } from '../../core/plan/step-name.js';
import type { Summary } from './summary-schema.js';

/* Times are ISO 8601 strings in UTC. */

/** Formats a time as `2026-11-21 03:52:11`. */
export const formatTime = (iso: string): string => iso.slice(0, 19).replace('T', ' ');

/** Formats an interval as `2026-11-21 03:52:11 – 03:53:02`. The end date appears only if it differs. */
export function formatSpan(from: string, to: string): string {
  const sameDay = from.slice(0, 10) === to.slice(0, 10);
  return `${formatTime(from)} – ${sameDay ? to.slice(11, 19) : formatTime(to)}`;
}

/** Formats a time of day as `03:52:11.482`. */
export const formatClock = (iso: string): string => iso.slice(11, 23);

/** Formats a setting's value so that an empty string is visible. */
export const formatValue = (value: string): string => (value === '' ? '(empty)' : value);

export const msBetween = (from: string, to: string): number => Math.max(0, Date.parse(to) - Date.parse(from));

/** An interval between two times in ISO 8601 format. */
export interface Span {
  readonly from: string;
  readonly to: string;
}

export const formatElapsed = (from: string, to: string): string => formatMs(msBetween(from, to));

export type Period = Pick<Summary['run'], 'startedAt' | 'endedAt'>;

export const formatGap = (ms: number | null, step: string | null, group?: string): string =>
  ms === null ? 'unknown' : `${Math.round(ms)} ms (${formatDuring(step, group)})`;

export const formatDuring = (step: string | null, group?: string): string =>
  `${group === undefined ? '' : `in shard ${group}, `}${step === null || step === betweenSteps ? betweenSteps : `during ${stepName(step)}`}`;

/** A non-member that the run never touched keeps the role `none`. */
export function formatRole(node: Summary['nodes'][number]): string {
  const { roleBefore, roleAfter } = node;
  const untouched = roleBefore === 'none' && roleAfter === 'unknown' && node.startedAt === undefined;
  return untouched || roleAfter === roleBefore ? roleBefore : `${roleBefore} → ${roleAfter}`;
}

/** Plans that record no method date from when fencing was the only one. */
export const wasFenced = ({ how }: Summary['switchovers'][number]): boolean =>
  how === undefined || how === 'fence';

export function whyNotMeasured(measurement: Summary['measurement']): string {
  switch (measurement) {
    case 'measured':
      return 'measured';
    case 'pending':
      return 'not measured yet: probe writes are verified when the run ends';
    case 'off':
      return 'not measured: the write probe did not run, so there is no data on lost writes or downtime';
    case 'missing':
      return 'not measured: the probe results are unavailable, so there is no data on lost writes or downtime';
  }
}

export const kindTitle = (kind: string): string => kindNamed(kind)?.title ?? kind;

export const verdictLabels = { pass: 'passed', hold: 'not met', unknown: 'unknown' } as const;

/** The value of `during` in `summary.json` for an interval that overlaps no step. */
export const betweenSteps = 'between steps';

export const ms = (figure: number | null): string => (figure === null ? 'unknown' : formatMs(figure));

export function formatVersions(node: Summary['nodes'][number], direction: Summary['direction']): string {
  if (node.from === node.to) return node.to;
  if (direction === 'forward') return `${node.from} → ${node.to}`;
  return node.swappedAt === undefined ? `remained on ${node.from}` : `back to ${node.from}`;
}

export const periodText = ({ startedAt, endedAt }: Period, asOf: string): string =>
  endedAt === undefined
    ? `Started ${formatTime(startedAt)}, last updated ${formatTime(asOf)} UTC`
    : `${formatSpan(startedAt, endedAt)} UTC`;
