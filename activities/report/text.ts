import { describeMembership } from '../../core/kinds/cluster-growth/membership.js';
import { describeExpansion } from '../../core/kinds/cluster-growth/seed.js';
import { aligned, formatBytes, formatMs, plural } from '../../core/format.js';
import { storageComparisons } from '../../core/kinds/storage-change/kind.js';
import { stepName } from '../../core/plan/step-name.js';
import { lostByGroup } from '../../core/run/ledger.js';
import { takeoverText } from '../../core/run/takeover.js';
import { describeChange, describeLeftUndone } from '../../core/run/wording.js';
import {
  managedSwitchoverLabel,
  failureLocation,
  formatGoal,
  formatClock,
  formatDuring,
  formatElapsed,
  formatGap,
  formatLevels,
  formatLinearizability,
  formatSpan,
  formatTime,
  formatValue,
  type Period,
  switchoverLabels,
  switchMethodLabels,
  verdictLabels,
  wasFenced,
  whyNotMeasured,
} from './format.js';
import {
  validationLines,
  describeEvidence,
  formatLossWindow,
  migrationLines,
  cutoverLines,
} from './kinds/major-upgrade/wording.js';
import { nodeTable, shardTable } from './sections/nodes.js';
import { formatSwitchoverGap, formatSwitchover } from './shards.js';
import type { Summary } from './summary-schema.js';
import { textTable } from './blocks.js';
import { windowLines } from './window-waits.js';
import { formatSender, requestsOf } from './sections/requests.js';
import { describeWritePause } from '../../core/kinds/in-place-upgrade/kind.js';
import { describeCoverage } from '../../core/run/backup-coverage.js';

const labelWidth = 11;
const shardColumns = ['Shard', 'Acknowledged', 'Lost', 'Unknown', 'Longest write gap', 'Longest read gap'];

/** Indents a block of lines and puts the label in the margin of the first. An empty block stays empty. */
export function labeled(label: string, lines: readonly string[]): string[] {
  return lines.map((line, i) => `${(i === 0 ? label : '').padEnd(labelWidth)}${line}`);
}

/** Renders `summary.txt` for a width of about 100 columns. */
export function renderText(summary: Summary): string {
  const evidence = describeEvidence(summary).map(([scope, statement]) => `${scope}: ${statement}`);
  const switchovers = summary.switchovers.flatMap((s) => switchoverLines(s, summary));
  const unmetGates = summary.gates
    .filter((g) => g.verdict !== 'pass')
    .map(
      (g) =>
        `${g.name}${g.node === undefined ? '' : ` on ${g.node}`} ${verdictLabels[g.verdict]}: ${g.observed} (required: ${g.required})`,
    );
  const acknowledgedRisks = summary.windows.map((w) => `${w.name} (acknowledged): ${w.risk}`);
  const requests = requestsOf(summary).map(
    (d) =>
      `${formatClock(d.at)} ${d.action}${d.step === undefined ? '' : ` ${stepName(d.step)}`} by ${formatSender(d)}${d.reason === '' ? '' : `: ${d.reason}`}${d.accepted ? '' : ` (request rejected${d.note === undefined ? '' : `: ${d.note}`})`}`,
  );
  const injectedFaults = summary.faults.map((f) => `${formatClock(f.at)} ${f.kind} during ${f.during}`);
  const overrides =
    summary.borrowed.length === 0
      ? ['no temporary changes remain']
      : summary.borrowed.map(
          (b) => `${describeChange(b.id) ?? b.name}: ${formatValue(b.value)}. Manual cleanup: ${b.giveBack}`,
        );
  const failedUndoActions = summary.leftUndone.flatMap((l) => [
    `ACTION REQUIRED: ${describeLeftUndone(l.what)}${l.error === '' ? '' : ` (${l.error})`}`,
    `  Fix: ${l.command}`,
  ]);
  return joinBlocks([
    alarm(summary),
    heading(summary),
    labeled('WRITES', stallLines(summary)),
    failureLines('Failure', summary.failure),
    failureLines('Cause', summary.cause),
    labeled('Waiting', waitingLines(summary)),
    labeled('Schedule', windowLines(summary)),
    textTable(nodeTable(summary), ['Shard', 'Node', 'Cluster', 'Role', 'Version', 'Status', 'Duration', '']),
    labeled('Compared', storageComparisons(summary.gates)),
    labeled('Formation', formationLines(summary)),
    labeled('Members', describeMembership(summary.membership)),
    labeled('Upgrade', migrationLines(summary)),
    labeled('Validation', validationLines(summary)),
    labeled('Cutover', cutoverLines(summary)),
    labeled('Pause', summary.writePause ? [describeWritePause(summary.writePause)] : []),
    labeled('Evidence', evidence),
    labeled('Switchover', switchovers),
    labeled('Level', versionSwitchLines(summary)),
    labeled('Backups', backupLines(summary)),
    labeled('Writes', writeLines(summary)),
    textTable(shardTable(summary), shardColumns),
    labeled('Gates', unmetGates),
    labeled('Risks', acknowledgedRisks),
    labeled('Recovery', summary.backupCoverage ? describeCoverage(summary.backupCoverage) : []),
    labeled('Unverified', summary.unverified ?? []),
    labeled('Requests', requests),
    labeled('Faults', injectedFaults),
    labeled('Temporary', overrides),
    labeled('Cleanup', failedUndoActions),
    labeled('To do', summary.followUps?.flatMap(({ what, command }) => [`${what}:`, `  ${command}`]) ?? []),
    summary.resumeHint === '' ? [] : labeled('Next', [summary.resumeHint]),
  ]);
}

/** Joins blocks of lines, with a blank line between them. Empty blocks are skipped. */
export function joinBlocks(blocks: readonly (readonly string[])[]): string {
  const paragraphs = blocks.filter((lines) => lines.length > 0).map((lines) => lines.join('\n'));
  return `${paragraphs.join('\n\n')}\n`;
}

export function periodLine({ startedAt, endedAt }: Period, asOf: string): string {
  const elapsed = formatElapsed(startedAt, endedAt ?? asOf);
  return endedAt === undefined
    ? `Started ${formatTime(startedAt)} UTC, last updated ${formatTime(asOf)} (${elapsed})`
    : `${formatSpan(startedAt, endedAt)} UTC (${elapsed})`;
}

/** Returns a banner if writes were lost or linearizability was violated, and no lines otherwise. */
export function alarm({ writes: measured, migration }: Summary): string[] {
  if (!measured) return [];
  const problems = [...lostWrites(measured, migration), ...violation(measured)];
  const border = '!'.repeat(72);
  return problems.length === 0 ? [] : [border, ...problems, border];
}

function violation({ linearizability: checked }: NonNullable<Summary['writes']>): string[] {
  if (checked?.verdict !== 'violated') return [];
  return [
    '!! THE HISTORY OF WRITES AND READS IS NOT LINEARIZABLE',
    ...(checked.reason === undefined ? [] : [`!!   ${checked.reason}`]),
  ];
}

function lostWrites(measured: NonNullable<Summary['writes']>, migration: Summary['migration']): string[] {
  if (measured.lost === 0) return [];
  const window = migration && formatLossWindow(migration);
  return [
    `!! ${measured.lost} ACKNOWLEDGED ${plural(measured.lost, 'WRITE WAS', 'WRITES WERE')} LOST (out of ${measured.acknowledged})`,
    ...(measured.groups ? [`!! ${lostByGroup(measured.groups)}`] : []),
    ...(measured.lostBetween
      ? [`!! acknowledged ${formatSpan(measured.lostBetween.from, measured.lostBetween.to)} UTC`]
      : []),
    ...(window === undefined ? [] : [`!! ${window}`]),
    ...measured.lostKeys.slice(0, 10).map((key) => `!!   ${key}`),
    ...(measured.lost > Math.min(10, measured.lostKeys.length) ? ['!!   …'] : []),
  ];
}

function heading(summary: Summary): string[] {
  const { run, asOf } = summary;
  const phase =
    run.outcome === 'running'
      ? ` (${summary.phase}${summary.direction === 'back' ? ', rolling back' : ''})`
      : '';
  return [
    `${run.cluster}: ${run.system} ${formatGoal(summary)}  ${run.outcome.toUpperCase()}${phase}`,
    `Run ${run.id}  plan ${summary.plan?.hash ?? 'none'}`,
    periodLine(run, asOf),
  ];
}

function failureLines(label: 'Failure' | 'Cause', failed: Summary['failure']): string[] {
  if (!failed) return [];
  const location = failureLocation(failed);
  return labeled(label, [
    `${failed.code}${location === '' ? '' : ` in ${location}`}: ${failed.message}`,
    `Fix: ${failed.remedy}`,
  ]);
}

const stallLines = ({ stall }: Summary): string[] =>
  stall
    ? [
        `BLOCKED since ${formatTime(stall.since)} UTC: ${stall.what}`,
        ...stall.causes.flatMap((c) => [`${c.code}: ${c.message}`, `Fix: ${c.remedy}`]),
      ]
    : [];

const waitingLines = ({ waiting: w }: Summary): string[] =>
  w ? [`for approval of ${stepName(w.step)} (${w.title}) until ${formatTime(w.expiresAt)} UTC`] : [];

function switchoverLines(s: Summary['switchovers'][number], summary: Summary): string[] {
  const epoch = s.epochBefore === undefined ? '' : `  epoch ${s.epochBefore} → ${s.epochAfter ?? '?'}`;
  const measured = formatSwitchoverGap(s);
  const gap = measured === undefined ? '' : `  write gap ${measured}`;
  const waited =
    s.clientsWaitedMs === undefined ? '' : `  clients paused for at most ${s.clientsWaitedMs} ms`;
  const lines = [`${formatSwitchover(s, summary)}  ${switchoverLabels[s.result]}${epoch}${gap}${waited}`];
  if (s.fencePosition !== undefined) {
    lines.push(
      `old primary fenced at ${s.fencePosition}; ${s.candidatePosition === undefined ? "the promotion candidate's position is unknown" : `the promotion candidate had replayed up to ${s.candidatePosition}`}`,
    );
  } else if (s.how === 'election' && s.promotedAt !== undefined) {
    lines.push(`new leader observed at ${formatClock(s.promotedAt)} (elected after ${s.from} was stopped)`);
  } else if (!wasFenced(s) && s.promotedAt !== undefined) {
    const method = s.how === 'transfer' ? 'no node was stopped' : managedSwitchoverLabel;
    lines.push(`leadership transferred at ${formatClock(s.promotedAt)} (${method})`);
  }
  if (s.takeover) lines.push(takeoverText(s.takeover));
  return lines;
}

function writeLines(summary: Summary): string[] {
  const w = summary.writes;
  if (!w) return [whyNotMeasured(summary.measurement)];
  return [
    `acknowledged ${w.acknowledged}, lost ${w.lost}, longest write gap ${formatGap(w.longestGapMs, w.longestGapDuring, w.longestGapGroup)}`,
    `outcome unknown ${w.unknown}, rejected but present ${w.resurrected}`,
    `slowest probe write ${formatGap(w.longestWaitMs, w.longestWaitDuring, w.longestWaitGroup)}`,
    `longest read gap ${formatGap(w.longestReadGapMs, w.longestReadGapDuring, w.longestReadGapGroup)}`,
    ...(w.linearizability ? [`linearizable: ${formatLinearizability(w.linearizability)}`] : []),
    ...w.unobserved.map(
      (g) =>
        `NOT OBSERVED for ${formatMs(g.ms)} starting at ${formatTime(g.from)} UTC (${formatDuring(g.during)}): the write probe was not running`,
    ),
  ];
}

const backupLines = ({ backups }: Summary): string[] =>
  backups.flatMap((b) => [
    `${b.name}  ${b.content}  ${formatBytes(b.bytes)}  at ${formatClock(b.at)}${b.restored === false ? '  RESTORE NOT TESTED' : ''}`,
    `  ${b.path}`,
    `  sha256 ${b.sha256}`,
  ]);

function formationLines(summary: Summary): string[] {
  const { seed, mode, checkpoint, checkpoints = [], snapshot, keptStandalone, stages, expansion } = summary;
  if (seed === undefined) return [];
  return [
    `mode ${mode ?? 'unknown'}, checkpoint ${checkpoint ?? 'none'}`,
    ...(stages ? [`stages ${stages.join(', ')}`] : []),
    ...(expansion ? [describeExpansion(expansion)] : []),
    ...checkpoints.map((c) => `  ${formatClock(c.at)}  ${c.name}`),
    ...(snapshot
      ? [
          `snapshot  ${snapshot.content}  ${formatBytes(snapshot.bytes)}`,
          `  ${snapshot.hash}`,
          `  sha256 ${snapshot.sha256}`,
        ]
      : []),
    ...(keptStandalone === undefined
      ? []
      : [`the original data of the standalone node is kept at ${keptStandalone}`]),
  ];
}

function versionSwitchLines(summary: Summary): string[] {
  return summary.switches.flatMap((s) => [
    `${formatLevels(s, summary)}  ${levelStatus(s, summary)}`,
    `${switchMethodLabels[s.how]}, ${s.clearedAt === undefined ? 'preconditions not met' : `preconditions met at ${formatClock(s.clearedAt)}`}${s.position === undefined ? '' : `, log position ${s.position}`}`,
    ...aligned(s.predicates.map((p) => ['', formatClock(p.at), p.name, p.observed])),
  ]);
}

function levelStatus({ at, nodesAtLevel }: Summary['switches'][number], { run }: Summary): string {
  const reporters = nodesAtLevel.length === 0 ? '' : `reported by ${nodesAtLevel.join(', ')}`;
  if (at !== undefined)
    return `reached at ${formatClock(at)}, ${reporters === '' ? 'not reported by any node' : reporters}`;
  return `${run.outcome === 'running' ? 'not reached yet' : 'NOT REACHED'}${reporters === '' ? '' : `; ${reporters}`}`;
}
