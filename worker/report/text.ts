import { comparisonsIn } from '../../core/kinds/storage-change/kind.js';
import { lostByGroup } from '../../core/run/ledger.js';
import { takeoverText } from '../../core/run/view.js';
import { aligned } from '../../core/text.js';
import {
  byManager,
  formatAim,
  formatBytes,
  formatClock,
  formatDuring,
  formatLevels,
  formatLinearizability,
  formatMs,
  formatRemarks,
  formatRole,
  formatSpan,
  formatTime,
  formatValue,
  formatVersions,
  msBetween,
  switchWords,
  wasFenced,
  whyNotMeasured,
} from './format.js';
import {
  cutLines,
  evidenceOf,
  formatLossWindow,
  formatSide,
  migrationLines,
  moveLines,
} from './migration-text.js';
import { formatGapOf, formatSwitchover, nodesByShard, shardsOf } from './shards.js';
import type { Summary } from './summary-schema.js';
import { windowLines } from './window-waits.js';

const labelWidth = 11;

/** A label, and its lines beside it. */
export function labelled(label: string, lines: readonly string[]): string[] {
  return lines.map((line, i) => `${(i === 0 ? label : '').padEnd(labelWidth)}${line}`);
}

/** `summary.txt`: the account of a run for people, without colour, at most about 100 columns. */
export function renderText(summary: Summary): string {
  const blocks = [
    alarm(summary),
    heading(summary),
    labelled('WRITES', stalled(summary)),
    failure('failure', summary.failure),
    failure('cause', summary.cause),
    labelled('waiting', waiting(summary)),
    labelled('windows', windowLines(summary)),
    nodes(summary),
    labelled('compared', comparisonsIn(summary.gates)),
    labelled('formation', formationLines(summary)),
    labelled('migration', migrationLines(summary)),
    labelled('cuts', cutLines(summary)),
    labelled('switches', moveLines(summary)),
    labelled(
      'evidence',
      evidenceOf(summary).map(([scope, statement]) => `${scope}: ${statement}`),
    ),
    labelled(
      'switchover',
      summary.switchovers.flatMap((h) => switchover(h, summary)),
    ),
    labelled('level', switchLines(summary)),
    labelled('backups', backupLines(summary)),
    labelled('writes', writes(summary)),
    shards(summary),
    labelled(
      'gates',
      summary.gates
        .filter((g) => g.verdict !== 'pass')
        .map(
          (g) =>
            `${g.name}${g.node === undefined ? '' : ` ${g.node}`} ${g.verdict}: ${g.observed}; needs ${g.required}`,
        ),
    ),
    labelled(
      'accepted',
      summary.windows.map((w) => `${w.name}: ${w.risk}`),
    ),
    labelled(
      'decisions',
      summary.decisions.map(
        (d) =>
          `${formatClock(d.at)} ${d.action}${d.step === undefined ? '' : ` ${d.step}`} by ${d.by}${d.reason === '' ? '' : `: ${d.reason}`}${d.accepted ? '' : ` (not accepted${d.note === undefined ? '' : `: ${d.note}`})`}`,
      ),
    ),
    labelled(
      'faults',
      summary.faults.map((f) => `${formatClock(f.at)} ${f.kind} during ${f.during}`),
    ),
    labelled(
      'borrowed',
      summary.borrowed.length === 0
        ? ['nothing']
        : summary.borrowed.map((b) => `${b.id} is ${formatValue(b.value)}; to give it back: ${b.giveBack}`),
    ),
    labelled(
      'undone?',
      summary.leftUndone.flatMap((l) => [`NOT undone: ${l.what} (${l.error})`, `  to undo it: ${l.command}`]),
    ),
    labelled('to do', summary.followUps?.flatMap(({ what, command }) => [`${what}:`, `  ${command}`]) ?? []),
    summary.resumeHint === '' ? [] : labelled('go on', [summary.resumeHint]),
  ];
  return `${blocks
    .filter((b) => b.length > 0)
    .map((b) => b.join('\n'))
    .join('\n\n')}\n`;
}

/** What must not be overlooked: lost writes, and a history that has no order; empty when all is well. */
export function alarm({ writes: measured, migration }: Summary): string[] {
  if (!measured) return [];
  const told = [...lostWrites(measured, migration), ...violation(measured)];
  const line = '!'.repeat(72);
  return told.length === 0 ? [] : [line, ...told, line];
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
    `!! ${measured.lost} ACKNOWLEDGED ${measured.lost === 1 ? 'WRITE IS' : 'WRITES ARE'} LOST (of ${measured.acknowledged})`,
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
  const span = formatMs(msBetween(run.startedAt, run.endedAt ?? asOf));
  const times =
    run.endedAt === undefined
      ? `since ${formatTime(run.startedAt)} UTC, as of ${formatTime(asOf)} (${span})`
      : `${formatSpan(run.startedAt, run.endedAt)} UTC (${span})`;
  const phase =
    run.outcome === 'running' ? ` (${summary.phase}${summary.direction === 'back' ? ', back' : ''})` : '';
  return [
    `${run.cluster}: ${run.system} ${formatAim(summary)}  ${run.outcome.toUpperCase()}${phase}`,
    `run ${run.id}  plan ${summary.plan?.hash ?? 'none'}`,
    times,
  ];
}

/** What stopped the run; or for what it turned back by itself. */
function failure(label: 'failure' | 'cause', failed: Summary['failure']): string[] {
  if (!failed) return [];
  const where = [failed.step, failed.node].filter((t) => t !== undefined).join(', ');
  return labelled(label, [
    `${failed.code}${where === '' ? '' : ` in ${where}`}: ${failed.message}`,
    `remedy: ${failed.remedy}`,
  ]);
}

const stalled = ({ stall }: Summary): string[] =>
  stall
    ? [
        `WAIT since ${formatTime(stall.since)} UTC: ${stall.what}`,
        ...stall.causes.flatMap((c) => [`${c.code}: ${c.message}`, `remedy: ${c.remedy}`]),
      ]
    : [];

const waiting = ({ waiting: w }: Summary): string[] =>
  w ? [`for the approval of ${w.step} (${w.title}) until ${formatTime(w.expiresAt)} UTC`] : [];

function nodes(summary: Summary): string[] {
  if (summary.nodes.length === 0) return [];
  const { migration } = summary;
  if (migration) {
    return aligned([
      ['node', 'side', 'version', ''],
      ...summary.nodes.map((n) => [
        n.id,
        n.roleBefore,
        formatVersions(n, 'forward'),
        formatSide(n.roleBefore, migration),
      ]),
    ]);
  }
  const sharded = shardsOf(summary).length > 0;
  const rows = nodesByShard(summary).map((n) => [
    ...(sharded ? [n.group] : []),
    n.id,
    formatRole(n),
    formatVersions(n, summary.direction),
    n.status,
    n.startedAt === undefined ? '' : formatMs(msBetween(n.startedAt, n.endedAt ?? summary.asOf)),
    formatRemarks(n),
  ]);
  return aligned([[...(sharded ? ['shard'] : []), 'node', 'role', 'version', 'status', 'took', ''], ...rows]);
}

function switchover(h: Summary['switchovers'][number], summary: Summary): string[] {
  const epoch = h.epochBefore === undefined ? '' : `  epoch ${h.epochBefore} → ${h.epochAfter ?? '?'}`;
  const measured = formatGapOf(h);
  const gap = measured === undefined ? '' : `  write gap ${measured}`;
  const waited = h.clientsWaitedMs === undefined ? '' : `  clients waited ${h.clientsWaitedMs} ms at most`;
  const positions =
    h.fencePosition === undefined
      ? wasFenced(h) || h.promotedAt === undefined
        ? []
        : [
            `transferred at ${formatClock(h.promotedAt)}: ${h.how === 'transfer' ? 'the new epoch is the fence, nothing was stopped' : byManager}`,
          ]
      : [`fenced at ${h.fencePosition}, the candidate had applied ${h.candidatePosition ?? 'nothing known'}`];
  const takeover = h.takeover ? [takeoverText(h.takeover)] : [];
  return [`${formatSwitchover(h, summary)}  ${h.result}${epoch}${gap}${waited}`, ...positions, ...takeover];
}

const figure = (ms: number | null, step: string | null, group?: string): string =>
  ms === null ? 'not known' : `${Math.round(ms)} ms (${formatDuring(step, group)})`;

function shards({ writes: measured }: Summary): string[] {
  if (!measured?.groups) return [];
  return aligned([
    ['shard', 'acknowledged', 'lost', 'unknown', 'longest write gap', 'longest read gap'],
    ...measured.groups.map((g) => [
      g.id,
      ...[g.acknowledged, g.lost, g.unknown].map(String),
      figure(g.longestGapMs, g.longestGapDuring),
      g.longestReadGapMs === null ? 'not known' : `${Math.round(g.longestReadGapMs)} ms`,
    ]),
  ]);
}

function writes(summary: Summary): string[] {
  const w = summary.writes;
  if (!w) return [whyNotMeasured(summary.measurement)];
  return [
    `acknowledged ${w.acknowledged}, lost ${w.lost}, longest write gap ${figure(w.longestGapMs, w.longestGapDuring, w.longestGapGroup)}`,
    `unknown ${w.unknown}, resurrected ${w.resurrected}`,
    `longest wait of the probe ${figure(w.longestWaitMs, w.longestWaitDuring, w.longestWaitGroup)}`,
    `longest read gap ${figure(w.longestReadGapMs, w.longestReadGapDuring, w.longestReadGapGroup)}`,
    ...(w.linearizability ? [`linearizable: ${formatLinearizability(w.linearizability)}`] : []),
    ...w.unobserved.map(
      (g) =>
        `NOT OBSERVED for ${formatMs(g.ms)} from ${formatTime(g.from)} UTC (${formatDuring(g.during)}): no probe was alive`,
    ),
  ];
}

const backupLines = ({ backups }: Summary): string[] =>
  backups.flatMap((b) => [
    `${b.name}  ${b.content}  ${formatBytes(b.bytes)}  at ${formatClock(b.at)}${b.restored === false ? '  NOT TRIED: nobody has restored it' : ''}`,
    `  ${b.path}`,
    `  sha256 ${b.sha256}`,
  ]);

/** Where a formation stands, what it has reached and when, and what its seed came from. */
function formationLines(summary: Summary): string[] {
  const { seed, mode, checkpoint, checkpoints = [], snapshot, keptStandalone, stages = [] } = summary;
  if (seed === undefined) return [];
  return [
    `mode ${mode ?? 'not read'}, checkpoint ${checkpoint ?? 'none'}`,
    `stages ${stages.join(', ')}`,
    ...checkpoints.map((c) => `  ${formatClock(c.at)}  ${c.name}`),
    ...(snapshot
      ? [
          `snapshot  ${snapshot.content}  ${formatBytes(snapshot.bytes)}`,
          `  ${snapshot.hash}`,
          `  sha256 ${snapshot.sha256}`,
        ]
      : []),
    ...(keptStandalone === undefined ? [] : [`the standalone's own data is kept at ${keptStandalone}`]),
  ];
}

/** Each version switch: where it stands, and what was true before it. */
function switchLines(summary: Summary): string[] {
  return summary.switches.flatMap((s) => {
    const width = Math.max(0, ...s.predicates.map((p) => p.name.length));
    return [
      `${formatLevels(s, summary)}  ${levelStage(s, summary)}`,
      `${switchWords[s.how]}, ${s.clearedAt === undefined ? 'not cleared' : `cleared at ${formatClock(s.clearedAt)}`}${s.position === undefined ? '' : `, at ${s.position} of the log`}`,
      ...s.predicates.map((p) => `  ${formatClock(p.at)}  ${p.name.padEnd(width)}  ${p.observed}`),
    ];
  });
}

function levelStage({ at, nodesAtLevel }: Summary['switches'][number], { run }: Summary): string {
  const on = nodesAtLevel.length === 0 ? '' : `on ${nodesAtLevel.join(', ')}`;
  if (at !== undefined) return `at ${formatClock(at)}, ${on === '' ? 'on no node' : on}`;
  return `${run.outcome === 'running' ? 'not reached yet' : 'NOT REACHED'}${on === '' ? '' : `; ${on}`}`;
}
