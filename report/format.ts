import { counted, formatMs } from '../core/format.js';
import type { Side } from '../core/index.js';
import { kindNamed } from '../core/kinds/registry.js';
import { stepName } from '../core/plan/step-name.js';
import type { Summary } from './summary-schema.js';

/** `2026-11-21 03:52:11` in UTC. */
export const formatTime = (iso: string): string => iso.slice(0, 19).replace('T', ' ');

/** `2026-11-21 03:52:11 – 03:53:02`, with the second day only where it is another. */
export function formatSpan(from: string, to: string): string {
  const sameDay = from.slice(0, 10) === to.slice(0, 10);
  return `${formatTime(from)} – ${sameDay ? to.slice(11, 19) : formatTime(to)}`;
}

/** `03:52:11.482` in UTC. */
export const formatClock = (iso: string): string => iso.slice(11, 23);

/** A setting's value as it can be read: an empty one is seen. */
export const formatValue = (value: string): string => (value === '' ? '(empty)' : value);

export const msBetween = (from: string, to: string): number => Math.max(0, Date.parse(to) - Date.parse(from));

export const formatElapsed = (from: string, to: string): string => formatMs(msBetween(from, to));

/** The times of a run, pipeline, train or step. `endedAt` is absent while it is in progress. */
export type Period = Pick<Summary['run'], 'startedAt' | 'endedAt'>;

/** Formats a gap with the step in which it occurred: `431 ms (during switchover/default)`. */
export const formatGap = (ms: number | null, step: string | null, group?: string): string =>
  ms === null ? 'unknown' : `${Math.round(ms)} ms (${formatDuring(step, group)})`;

/** Names the step and the node of a failure, if they are known. */
export const failureLocation = ({ step, node }: NonNullable<Summary['failure']>): string =>
  [step && stepName(step), node].filter((part) => part !== undefined).join(', ');

/** `during switchover/default`, `between steps`, `in shard b, during replace/b2`. */
export const formatDuring = (step: string | null, group?: string): string =>
  `${group === undefined ? '' : `in shard ${group}, `}${step === null || step === betweenSteps ? betweenSteps : `during ${stepName(step)}`}`;

/** `primary → replica`. A node that was no member, and that nobody has touched, is none still. */
export function formatRole(node: Summary['nodes'][number]): string {
  const { roleBefore, roleAfter } = node;
  const untouched = roleBefore === 'none' && roleAfter === 'unknown' && node.startedAt === undefined;
  return untouched || roleAfter === roleBefore ? roleBefore : `${roleBefore} → ${roleAfter}`;
}

export const byManager = 'performed by the cluster manager, without fencing by rollgate';

/** Whether the old primary was stopped before another one was chosen; a plan that does not tell is older than other ways. */
export const wasFenced = ({ how }: Summary['switchovers'][number]): boolean =>
  how === undefined || how === 'fence';

/**
 * `17.5 → 17.10`: every version the nodes came from and the one to reach; `3.6.16, convert etcd-1 to a cluster`;
 * `17.10 → 18.4 on orders-18`; `feature level 1 → 2`; `drain of pg-2`.
 */
export function formatAim(summary: Summary): string {
  const { seed, run, direction, migration } = summary;
  if (migration) {
    const versions = (['source', 'destination'] as const).map((side) => versionsOn(side, summary));
    return versions.includes('')
      ? `to ${migration.destination}`
      : `${versions.join(' → ')} on ${migration.destination}`;
  }
  if (seed !== undefined) {
    const goal =
      direction === 'forward' ? `convert ${seed} to a cluster` : `revert ${seed} to a standalone node`;
    return `${run.target}, ${goal}`;
  }
  const own = kindNamed(run.kind)?.targetWords?.(run.target, summary.switches[0]);
  if (own !== undefined) return own;
  const from = [...new Set(summary.nodes.map((n) => n.from))].filter((v) => v !== summary.run.target);
  return from.length === 0 ? summary.run.target : `${from.join(', ')} → ${summary.run.target}`;
}

/** What the nodes of a side run. */
const versionsOn = (side: Side, { nodes }: Summary): string =>
  [...new Set(nodes.filter((n) => n.roleBefore === side).map((n) => n.from))].join(', ');

/** `yes, 31,204 operations on 3 registers`, `VIOLATED, …` with what no order explains, `not checked: …`. */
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

/** Why there are no figures on writes, in one sentence. */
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

/** How a feature level came to change, in a few words. */
export const switchWords: Readonly<Record<Summary['switches'][number]['how'], string>> = {
  'by-last-node': 'raised automatically by upgrading the last node',
  'by-command': 'changed by command',
  lower: 'lowered by command',
  cancel: 'downgrade canceled',
};

/** `3.5 → 3.6`, with its group where there are several. */
export function formatLevels(s: Summary['switches'][number], summary: Summary): string {
  const several = new Set(summary.nodes.map((n) => n.group)).size > 1;
  return `${s.from} → ${s.to}${several ? ` in shard ${s.group}` : ''}`;
}

/** JSON output uses `destination` for what text output calls the target. */
export const sideLabel = (side: string): string => (side === 'destination' ? 'target' : side);

export const kindTitle = (kind: string): string => kindNamed(kind)?.title ?? kind;

export const verdictLabels = { pass: 'passed', hold: 'not met', unknown: 'unknown' } as const;

export const switchoverLabels: Readonly<Record<Summary['switchovers'][number]['result'], string>> = {
  'in-progress': 'in progress',
  done: 'done',
  restored: 'old primary restored',
  failed: 'failed',
};

/** The value of `during` in `summary.json` for an interval that overlaps no step. */
export const betweenSteps = 'between steps';
