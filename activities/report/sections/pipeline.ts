import { counted, formatMs, capitalized } from '../../../core/format.js';
import { formatDuring, formatElapsed, kindTitle } from '../format.js';
import type { PipelineSummary } from '../pipeline-schema.js';
import type { Summary } from '../summary-schema.js';
import {
  bold,
  chip,
  lostCount,
  type Row,
  type Content,
  callout,
  paragraph,
  section,
  table,
  list,
  facts,
  caption,
} from '../blocks.js';
import type { Heading } from './run.js';
import { kindNamed } from '../../../core/kinds/registry.js';
import { alarms, approvalNotice } from './notices.js';
import { writeCounts } from './writes.js';
import { presentationOf } from '../kinds/registry.js';

/*
 * A chapter is printed as "Part N". Stages are numbered in planned order and chapters in execution order, so
 * a stage that completed and was later rolled back has two chapters. `summary.json` refers to a chapter by
 * its run ID.
 */

export function pipelineHeading({ run, asOf, direction, stages }: PipelineSummary): Heading {
  const completed = stages.filter((s) => s.outcome === 'completed').length;
  const rollback = run.outcome === 'running' && direction === 'back' ? ', rolling back' : '';
  return {
    run,
    asOf,
    kind: 'pipeline',
    goal: stages.map(({ kind, to }) => kindNamed(kind)?.stage?.aim?.(to) ?? to).join(', then '),
    progress: `${completed} of ${counted(stages.length, 'stage')} completed${rollback}`,
    reference: ['pipeline ', bold(run.name)],
  };
}

const linkTo = ({ name, chapter }: StageRow): Content => ({
  ...bold(name),
  anchor: chapter && chapterAnchor(chapter.number),
});

const inStage = (row: StageRow): Content => ['In stage ', linkTo(row), ':'];

export const stageAlarms = (rows: readonly StageRow[]): Content =>
  rows.map((row) => row.chapter && alarms(row.chapter.summary, inStage(row)));

export const stageWaits = (rows: readonly StageRow[]): Content =>
  rows.map((row) => {
    const summary = row.chapter?.summary;
    return summary?.waitingForWindow
      ? callout('notice', 'Waiting for a maintenance window', inStage(row), summary.waitingForWindow.text)
      : summary && approvalNotice(summary, inStage(row));
  });

export function stagesSection(
  pipeline: PipelineSummary,
  rows: readonly StageRow[],
  chart?: Content,
): Content {
  const failures = rows.map((row) => {
    // After a successful automatic rollback, only `cause` records the failure that triggered it.
    const failure = row.chapter?.summary.failure ?? row.chapter?.summary.cause;
    return failure && [linkTo(row), ': ', bold(failure.code), `: ${failure.message}`];
  });
  const policy = paragraph(`${formatOnFailure(pipeline)}.`);
  return section('Stages', chart, table(stageTable(rows)), list(failures, 'why'), policy);
}

export function totalsSection(pipeline: PipelineSummary): Content {
  const { writes } = pipeline;
  const missing = unmeasuredLines(pipeline).map((text) => `${capitalized(text)}.`);
  return section(
    'Write probe totals',
    writes && facts({ ...writeCounts(writes), 'Longest write gap': formatLongestGap(pipeline, writes) }),
    list(writes || missing.length > 0 ? missing : ['Writes were not measured: no steps were executed.']),
    caption(
      'Probe writes are verified once, at the end of the stage that wrote them. The sections below explain the measurements for each stage.',
    ),
  );
}

/** Anchors are numbered so that they never contain user input. */
export const chapterAnchor = (number: number): string => `chapter-${number}`;

/**
 * In `html/styles/status.css`, the prefix `e-` separates stage outcomes from other statuses with the same
 * name.
 */
export const outcomeClass = (outcome: StageRow['outcome']): string => `e-${outcome.replace(' ', '-')}`;

const stageTable = (stages: readonly StageRow[]): Row[] =>
  stages.map((row) => {
    const { stageNumber, kind, to, outcome, chapter } = row;
    const summary = chapter?.summary;
    const writes = summary?.writes;
    // A dash means that the stage has started but has no measurement. Other stages get empty cells.
    const unmeasured = chapter && '-';
    return {
      '': stageNumber,
      Stage: linkTo(row),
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
    to: isRollback
      ? `back to ${presentationOf(summary).rollbackTarget ?? rollbackTarget(summary)}`
      : (stage?.to ?? target),
    isRollback,
    outcome,
    chapter: { number, summary },
  };
}

function rollbackTarget({ nodes, switches }: Summary): string {
  return nodes.every((n) => n.from === n.to)
    ? (switches.at(-1)?.to ?? 'the previous state')
    : [...new Set(nodes.map((n) => n.from))].join(', ');
}

export const nameOfChapter = (pipeline: PipelineSummary, id: string): string =>
  stageRows(pipeline).find((r) => r.chapter?.summary.run.id === id)?.name ?? id;

function formatOnFailure({ onFailure, pointOfNoReturn }: PipelineSummary): string {
  const rule =
    onFailure === 'stay'
      ? 'If a stage does not complete, earlier stages are not rolled back (onFailure: stay)'
      : 'If a stage does not complete and is rolled back, earlier stages are also rolled back (onFailure: rollback)';
  return pointOfNoReturn === undefined
    ? rule
    : `${rule}. Stage ${pointOfNoReturn} and all earlier stages can no longer be rolled back`;
}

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

function formatLongestGap(
  pipeline: PipelineSummary,
  { longestGapMs, longestGapDuring }: NonNullable<PipelineSummary['writes']>,
): string {
  if (longestGapMs === null || longestGapDuring === null) return 'unknown';
  const { chapter: runId, step, group } = longestGapDuring;
  return `${Math.round(longestGapMs)} ms (${nameOfChapter(pipeline, runId)}, ${formatDuring(step, group)})`;
}
