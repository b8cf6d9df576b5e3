import { counted, formatMs } from '../../core/format.js';
import type { Side } from '../../core/index.js';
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

/** The times of a run, pipeline, train or step. `endedAt` is absent while it is in progress. */
export type Period = Pick<Summary['run'], 'startedAt' | 'endedAt'>;

/** Formats a gap with the step in which it occurred: `431 ms (during switchover/default)`. */
export const formatGap = (ms: number | null, step: string | null, group?: string): string =>
  ms === null ? 'unknown' : `${Math.round(ms)} ms (${formatDuring(step, group)})`;

export const failureLocation = ({ step, node }: NonNullable<Summary['failure']>): string =>
  [step && stepName(step), node].filter((part) => part !== undefined).join(', ');

/** Describes when something occurred, such as `between steps` or `in shard b, during switchover/b`. */
export const formatDuring = (step: string | null, group?: string): string =>
  `${group === undefined ? '' : `in shard ${group}, `}${step === null || step === betweenSteps ? betweenSteps : `during ${stepName(step)}`}`;

/**
 * Formats a role change as `primary → replica`. A non-member that the run never touched keeps the role
 * `none`.
 */
export function formatRole(node: Summary['nodes'][number]): string {
  const { roleBefore, roleAfter } = node;
  const untouched = roleBefore === 'none' && roleAfter === 'unknown' && node.startedAt === undefined;
  return untouched || roleAfter === roleBefore ? roleBefore : `${roleBefore} → ${roleAfter}`;
}

export const managedSwitchoverLabel = 'performed by the cluster manager, without fencing by rollgate';

/**
 * Returns whether the old primary was stopped before the promotion. Plans that record no method date from
 * when fencing was the only one.
 */
export const wasFenced = ({ how }: Summary['switchovers'][number]): boolean =>
  how === undefined || how === 'fence';

/**
 * Describes the goal of a run for the report heading, such as `17.5 → 17.10`, `17.10 → 18.4 on orders-18`,
 * `3.6.16, convert etcd-1 to a cluster` or `feature level 1 → 2`.
 */
export function formatGoal(summary: Summary): string {
  const { seed, run, direction, migration } = summary;
  if (migration) {
    const versions = (['source', 'destination'] as const).map((side) => versionsOn(side, summary));
    return versions.includes('')
      ? `to ${migration.destination}`
      : `${versions.join(' → ')} on ${migration.destination}`;
  }
  if (seed !== undefined && run.kind !== 'ClusterGrowth') {
    const goal =
      direction === 'forward' ? `convert ${seed} to a cluster` : `revert ${seed} to a standalone node`;
    return `${run.target}, ${goal}`;
  }
  const custom = kindNamed(run.kind)?.formatTarget?.(run.target, summary.switches[0]);
  if (custom !== undefined) return custom;
  const from = [...new Set(summary.nodes.map((n) => n.from))].filter((v) => v !== summary.run.target);
  return from.length === 0 ? summary.run.target : `${from.join(', ')} → ${summary.run.target}`;
}

const versionsOn = (side: Side, { nodes }: Summary): string =>
  [...new Set(nodes.filter((n) => n.roleBefore === side).map((n) => n.from))].join(', ');

/** Formats the result of the linearizability check, such as `yes, 31,204 operations on 3 registers`. */
export function formatLinearizability(
  checked: NonNullable<NonNullable<Summary['writes']>['linearizability']>,
): string {
  const reason = checked.reason === undefined ? '' : `: ${checked.reason}`;
  const amount = `${counted(checked.operations, 'operation')} on ${counted(checked.registers, 'register')}`;
  switch (checked.verdict) {
    case 'linearizable':
      return `yes, ${amount}`;
    case 'violated':
      return `VIOLATED, ${amount}${reason}`;
    case 'unchecked':
      return `not checked${reason}`;
  }
}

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

export const switchMethodLabels: Readonly<Record<Summary['switches'][number]['how'], string>> = {
  'by-last-node': 'raised automatically by upgrading the last node',
  'by-command': 'changed by command',
  lower: 'lowered by command',
  cancel: 'downgrade canceled',
};

/** Formats a feature level change as `3.5 → 3.6`, and names the shard in a sharded cluster. */
export function formatLevels(change: Summary['switches'][number], summary: Summary): string {
  const isSharded = new Set(summary.nodes.map((n) => n.group)).size > 1;
  return `${change.from} → ${change.to}${isSharded ? ` in shard ${change.group}` : ''}`;
}

/** JSON output uses `destination` for what text output calls the target. */
export const sideLabel = (side: string): string => (side === 'destination' ? 'target' : side);

export const kindTitle = (kind: string): string => kindNamed(kind)?.title ?? kind;

export const verdictLabels = { pass: 'passed', hold: 'not met', unknown: 'unknown' } as const;

export const switchoverLabels: Readonly<Record<Summary['switchovers'][number]['result'], string>> = {
  'in-progress': 'in progress',
  done: 'done',
  restored: 'not completed (primary unchanged)',
  failed: 'failed',
};

/** The value of `during` in `summary.json` for an interval that overlaps no step. */
export const betweenSteps = 'between steps';
