import type { Summary } from '../summary-schema.js';
import { type Content, callout, code, bold } from '../blocks.js';
import { describeCoverage } from '../../../core/run/backup-coverage.js';
import { capitalized, counted, formatCount, formatMs } from '../../../core/format.js';
import { lostByGroup } from '../../../core/run/ledger.js';
import { formatTime, formatClock, formatElapsed, formatDuring } from '../format.js';
import { presentationOf } from '../kinds/registry.js';
import { stepName } from '../../../core/plan/step-name.js';

/** @param stage Names the stage when a pipeline report repeats the alarms at its top. */
export const alarms = (summary: Summary, stage?: Content): Content => [
  lossAlarm(summary, stage),
  violationAlarm(summary, stage),
];

export function notices(summary: Summary): Content {
  const { failure, cause, waitingForWindow, followUps = [], backupCoverage, unverified = [] } = summary;
  return [
    stallAlarm(summary),
    failure && callout('failure-box', `Failure: ${failure.code}`, ...failureItems(failure, 'Fix:')),
    cause &&
      callout(
        'notice',
        `Automatic rollback triggered by ${cause.code}`,
        ...failureItems(cause, 'Before you try again:'),
      ),
    approvalNotice(summary),
    callout(
      'notice',
      `${waitingForWindow ? 'Waiting' : 'Waited'} for a maintenance window`,
      ...windowLines(summary),
    ),
    unobservedNotice(summary),
    callout('notice', 'To do', ...followUps.map(({ what, command }) => [`${what}: `, code(command)])),
    backupCoverage && callout('notice', 'Backups', ...describeCoverage(backupCoverage)),
    callout('notice', 'Not verified', ...unverified.map(capitalized)),
  ];
}

function lossAlarm(summary: Summary, stage: Content): Content {
  if (!summary.writes || summary.writes.lost === 0) return undefined;
  const { lost, acknowledged, groups, lostBetween, lostKeys } = summary.writes;
  return callout(
    'alarm',
    `${counted(lost, 'acknowledged write was', 'acknowledged writes were')} lost`,
    stage,
    groups && bold(`${lostByGroup(groups)}.`),
    `The cluster no longer contains ${formatCount(lost)} of ${counted(acknowledged, 'acknowledged probe write')}. Preserve all data directories for analysis.`,
    lostBetween &&
      `The lost data was acknowledged between ${formatTime(lostBetween.from)} and ${formatTime(lostBetween.to)} UTC.`,
    presentationOf(summary).lossExplanation,
    lostKeys.length > 0 && `Lost keys (up to 20): ${lostKeys.slice(0, 20).join('; ')}`,
  );
}

function violationAlarm({ writes }: Summary, stage: Content): Content {
  const checked = writes?.linearizability;
  if (checked?.verdict !== 'violated') return undefined;
  return callout(
    'alarm',
    'The history of writes and reads is not linearizable',
    stage,
    `The results of the ${formatCount(checked.operations)} probe operations are inconsistent: at least one read returned a stale value or a value that was never written. Preserve all data directories and the probe journals for analysis.`,
    checked.reason,
  );
}

function stallAlarm({ stall }: Summary): Content {
  if (!stall) return undefined;
  const causes = stall.causes.flatMap((c) => [
    [bold(c.code), `: ${c.message}`],
    [bold('Fix:'), ` ${c.remedy}`],
  ]);
  const since = `Since ${formatTime(stall.since)} UTC: ${stall.what}.`;
  return callout('alarm', 'Writes are blocked', since, ...causes);
}

function failureItems(failure: NonNullable<Summary['failure']>, remedyLabel: string): Content[] {
  const { message, remedy, step, node, at } = failure;
  return [
    message,
    [bold(remedyLabel), ` ${remedy}`],
    [`Occurred at ${formatClock(at)} UTC`, step && ` in step ${stepName(step)}`, node && ` on ${node}`, '.'],
  ];
}

const rollbackNotes: Readonly<Partial<Record<string, string>>> = {
  'take-out': 'This step can be rolled back by removing the node from the cluster.',
  'cut-back':
    'This step can be rolled back by switching back to the original copy of the data, which is kept up to date.',
  restore: 'This step can be rolled back only by restoring a backup.',
  none: 'This step cannot be rolled back.',
};

export function approvalNotice({ waiting, plan }: Summary, stage?: Content): Content {
  if (!waiting) return undefined;
  // A repeated step gets a numeric suffix, as in `cutover/2`.
  const step = plan?.steps.find((s) => s.id === waiting.step || waiting.step.startsWith(`${s.id}/`));
  const subject = [bold(waiting.title), ' (', code(stepName(waiting.step)), ')'];
  return callout(
    'notice',
    'Waiting for approval',
    stage,
    [subject, ' requires approval of plan ', code(plan?.hash ?? ''), '.'],
    `If the step is not approved by ${formatTime(waiting.expiresAt)} UTC, it is treated as rejected.`,
    rollbackNotes[step?.reversibility ?? ''],
  );
}

const windowLines = ({ windowWaits = [], waitingForWindow, asOf, measurement }: Summary): string[] => [
  ...(waitingForWindow ? [waitingForWindow.text] : []),
  ...windowWaits.map(({ step, why, from, to = asOf, rested: probeStopped }) => {
    const unobserved =
      probeStopped && measurement !== 'off'
        ? '; the write probe was stopped during the wait, so availability was not measured'
        : '';
    return `Step ${stepName(step)} waited ${formatElapsed(from, to)} starting at ${formatTime(from)} UTC (${why})${unobserved}`;
  }),
];

function unobservedNotice({ writes }: Summary): Content {
  if (!writes || writes.unobserved.length === 0) return undefined;
  const periods = writes.unobserved.map(
    (gap) =>
      `NOT OBSERVED for ${formatMs(gap.ms)} starting at ${formatTime(gap.from)} UTC (${formatDuring(gap.during)}): the write probe was not running.`,
  );
  const consequence = 'This report does not include write gaps that occurred while the probe was stopped.';
  return callout('notice', 'Measurements are incomplete', ...periods, consequence);
}
