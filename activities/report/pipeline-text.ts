import { counted, formatMs } from '../../core/format.js';
import { stepName } from '../../core/plan/step-name.js';
import { formatDuring, formatElapsed, formatTime, kindTitle } from './format.js';
import type { PipelineSummary } from './pipeline-schema.js';
import type { Summary } from './summary-schema.js';
import { bold, chip, lostCount, type Row, textTable } from './blocks.js';
import { alarm, joinBlocks, labeled, periodLine, renderText } from './text.js';

/*
 * A chapter is printed as "Part N". Stages are numbered in planned order and chapters in execution order, so
 * a stage that completed and was later rolled back has two chapters. `summary.json` refers to a chapter by
 * its run ID.
 */

/** The untitled column contains the stage number. */
const stageColumns = [
  '',
  'Stage',
  'Kind',
  'Target',
  'Outcome',
  'Duration',
  'Acknowledged',
  'Lost',
  'Longest gap',
];

export function renderPipelineText(pipeline: PipelineSummary): string {
  const rows = stageRows(pipeline);
  const head = [
    alarms(rows),
    heading(pipeline),
    textTable(stageTable(rows), stageColumns),
    labeled('Failure', rows.flatMap(failureLines)),
    labeled('Waiting', rows.flatMap(waitingLines)),
    labeled('Writes', totals(pipeline)),
    [formatOnFailure(pipeline)],
    pipeline.resumeHint === '' ? [] : labeled('Next', [pipeline.resumeHint]),
  ];
  const chapters = rows.map((row) => chapterText(row, pipeline));
  return joinBlocks([...head, ...chapters]);
}

/** Repeats each chapter's data loss banner, with the stage name inserted after the top border. */
const alarms = (rows: readonly StageRow[]): string[] =>
  rows.flatMap(({ name, chapter }) => {
    const [border, ...rest] = chapter ? alarm(chapter.summary) : [];
    return border === undefined ? [] : [border, `!! in stage ${name}`, ...rest];
  });

function heading(pipeline: PipelineSummary): string[] {
  const { run, asOf, direction } = pipeline;
  return [
    `${run.cluster}: ${run.system} pipeline ${run.name} to ${run.target}  ${run.outcome.toUpperCase()}${run.outcome === 'running' && direction === 'back' ? ' (rolling back)' : ''}`,
    `Run ${run.id}  ${formatStages(pipeline)}`,
    periodLine(run, asOf),
  ];
}

/** Anchors are numbered so that they never contain user input. */
export const chapterAnchor = (number: number): string => `chapter-${number}`;

/**
 * Returns the CSS class that colors an outcome, such as `e-not-started`. In `html/styles/status.css`, the
 * prefix `e-` separates stage outcomes from other statuses with the same name.
 */
export const outcomeClass = (outcome: StageRow['outcome']): string => `e-${outcome.replace(' ', '-')}`;

export const stageTable = (stages: readonly StageRow[]): Row[] =>
  stages.map(({ stageNumber, name, kind, to, outcome, chapter }) => {
    const summary = chapter?.summary;
    const writes = summary?.writes;
    // A dash means that the stage has started but has no measurement. Other stages get empty cells.
    const unmeasured = chapter && '-';
    return {
      '': stageNumber,
      Stage: { ...bold(name), anchor: chapter && chapterAnchor(chapter.number) },
      Outcome: chip(outcomeClass(outcome), outcome),
      Target: to,
      Kind: kindTitle(kind),
      Duration: summary && formatElapsed(summary.run.startedAt, summary.run.endedAt ?? summary.asOf),
      Acknowledged: writes?.acknowledged ?? unmeasured,
      Lost: writes ? lostCount(writes.lost) : unmeasured,
      'Longest gap':
        writes && writes.longestGapMs !== null ? `${Math.round(writes.longestGapMs)} ms` : unmeasured,
    };
  });

const failureLines = ({ name, chapter }: StageRow): string[] => {
  // After a successful automatic rollback, only `cause` records the failure that triggered it.
  const failure = chapter?.summary.failure ?? chapter?.summary.cause;
  return failure ? [`${name}: ${failure.code}: ${failure.message}`] : [];
};

const waitingLines = ({ name, chapter }: StageRow): string[] => {
  const { waiting, waitingForWindow } = chapter?.summary ?? {};
  if (waitingForWindow) return [`${name}: ${waitingForWindow.text}`];
  if (!waiting) return [];
  const step = `${stepName(waiting.step)} (${waiting.title})`;
  return [`for approval of ${step} in stage ${name} until ${formatTime(waiting.expiresAt)} UTC`];
};

function totals(pipeline: PipelineSummary): string[] {
  const { writes } = pipeline;
  const missing = unmeasuredLines(pipeline);
  if (!writes) return missing.length > 0 ? missing : ['not measured: no steps were executed'];
  return [
    `acknowledged ${writes.acknowledged}, lost ${writes.lost}, longest write gap ${formatLongestGap(pipeline, writes)}`,
    `outcome unknown ${writes.unknown}, rejected but present ${writes.resurrected}`,
    ...missing,
  ];
}

/** Returns no lines if the stage has not started. */
function chapterText(row: StageRow, { stages, chapters }: PipelineSummary): string[] {
  const { stageNumber, name, kind, chapter } = row;
  if (!chapter) return [];
  const border = '='.repeat(72);
  const title = `Part ${chapter.number} of ${chapters.length}: stage ${stageNumber} of ${stages.length}, ${kindTitle(kind)} ${name}`;
  return [border, title, border, '', renderText(chapter.summary).trimEnd()];
}

/** A row of the stage table: an executed stage, a rollback, or a stage that has not started. */
export interface StageRow {
  /** The stage number, starting at 1. */
  readonly stageNumber: number;
  /** The display name, such as `orders-17.10` or `orders-17.10 (rollback)`. */
  readonly name: string;
  readonly kind: Summary['run']['kind'];
  /** The target, such as `17.10`, `orders-18` or `back to 17.5`. */
  readonly to: string;
  /** Whether this row is the rollback of a stage that had completed. */
  readonly isRollback?: boolean;
  readonly outcome: PipelineSummary['run']['outcome'] | 'pending' | 'not started';
  /** The chapter, numbered from 1. Omitted if the stage has not started. */
  readonly chapter?: { readonly number: number; readonly summary: Summary };
}

/** Returns the stages and rollbacks in execution order, followed by the stages that have not started. */
export function stageRows(pipeline: PipelineSummary): StageRow[] {
  const { stages, chapters, run, direction } = pipeline;
  const started = chapters.map((summary, i) => chapterRow(pipeline, summary, i + 1));
  // The remaining stages are pending only while neither the pipeline nor its current stage is rolling
  // back.
  const willContinue =
    run.outcome === 'running' && direction === 'forward' && chapters.at(-1)?.direction === 'forward';
  const outcome = willContinue ? 'pending' : 'not started';
  const unstarted = stages.flatMap(({ name, kind, to, chapters: runIds }, i): StageRow[] =>
    runIds.length > 0 ? [] : [{ stageNumber: i + 1, name, kind, to, outcome }],
  );
  return [...started, ...unstarted];
}

/** `number` is the chapter number, starting at 1. */
function chapterRow({ stages }: PipelineSummary, summary: Summary, number: number): StageRow {
  const { id, outcome, name, target } = summary.run;
  const index = stages.findIndex((s) => s.chapters.includes(id));
  const stage = stages[index];
  // The rollback of a completed stage is a separate run, so its ID differs from that of the stage.
  const isRollback = stage !== undefined && stage.runId !== id;
  return {
    stageNumber: index + 1,
    name: `${stage?.name ?? name}${isRollback ? ' (rollback)' : ''}`,
    kind: summary.run.kind,
    to: isRollback ? `back to ${rollbackTarget(summary)}` : (stage?.to ?? target),
    isRollback,
    outcome,
    chapter: { number, summary },
  };
}

function rollbackTarget({ run, nodes, switches }: Summary): string {
  if (run.kind === 'ClusterGrowth') return 'the previous membership';
  return nodes.every((n) => n.from === n.to)
    ? (switches.at(-1)?.to ?? 'the previous feature level')
    : [...new Set(nodes.map((n) => n.from))].join(', ');
}

export const nameOfChapter = (pipeline: PipelineSummary, id: string): string =>
  stageRows(pipeline).find((r) => r.chapter?.summary.run.id === id)?.name ?? id;

export function formatOnFailure({ onFailure, pointOfNoReturn }: PipelineSummary): string {
  const rule =
    onFailure === 'stay'
      ? 'If a stage does not complete, earlier stages are not rolled back (onFailure: stay)'
      : 'If a stage does not complete and is rolled back, earlier stages are also rolled back (onFailure: rollback)';
  return pointOfNoReturn === undefined
    ? rule
    : `${rule}. Stage ${pointOfNoReturn} and all earlier stages can no longer be rolled back`;
}

/** Formats the progress as `2 of 3 stages completed`. */
export const formatStages = ({ stages }: PipelineSummary): string =>
  `${stages.filter((s) => s.outcome === 'completed').length} of ${counted(stages.length, 'stage')} completed`;

export function unmeasuredLines(pipeline: PipelineSummary): string[] {
  const { unmeasured, writes } = pipeline;
  const name = (runId: string): string => nameOfChapter(pipeline, runId);
  return [
    ...unmeasured.map(({ chapter: runId, measurement }) => {
      switch (measurement) {
        case 'pending':
          return `the totals do not include stage ${name(runId)} yet; its probe writes are verified when the stage ends`;
        case 'off':
          return `no pipeline totals are available because the write probe did not run in stage ${name(runId)}`;
        case 'missing':
          return `no pipeline totals are available because the probe results for stage ${name(runId)} are missing`;
      }
    }),
    ...(writes?.between ?? []).map(
      ({ ms, after, before }) =>
        `writes were not measured for ${formatMs(ms)} between stages ${name(after)} and ${name(before)}, because each stage starts its own probe`,
    ),
  ];
}

/** Formats the longest write gap as `431 ms (orders-17.10, during switchover/default)`. */
export function formatLongestGap(
  pipeline: PipelineSummary,
  { longestGapMs, longestGapDuring }: NonNullable<PipelineSummary['writes']>,
): string {
  if (longestGapMs === null || longestGapDuring === null) return 'unknown';
  const { chapter: runId, step, group } = longestGapDuring;
  return `${Math.round(longestGapMs)} ms (${nameOfChapter(pipeline, runId)}, ${formatDuring(step, group)})`;
}
