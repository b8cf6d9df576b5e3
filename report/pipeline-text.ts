import { counted, formatMs } from '../core/format.js';
import { stepName } from '../core/plan/step-name.js';
import { formatDuring, formatElapsed, formatTime, kindTitle } from './format.js';
import type { PipelineSummary } from './pipeline-schema.js';
import type { Summary } from './summary-schema.js';
import { bold, chip, lostCount, type Row, textTable } from './table.js';
import { alarm, joinBlocks, labelled, periodLine, renderText } from './text.js';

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

/** `summary.txt` of a pipeline: a head over all, then each chapter as a run of its own is told. */
export function renderPipelineText(pipeline: PipelineSummary): string {
  const rows = stageRows(pipeline);
  const begun = rows.filter((r) => r.chapter !== undefined).length;
  const head = [
    alarms(rows),
    heading(pipeline),
    textTable(stageTable(rows), stageColumns),
    labelled('Failure', rows.flatMap(failureOf)),
    labelled('Waiting', rows.flatMap(waitingOf)),
    labelled('Writes', totals(pipeline)),
    [formatOnFailure(pipeline)],
    pipeline.resumeHint === '' ? [] : labelled('Next', [pipeline.resumeHint]),
  ];
  const chapters = rows.flatMap((row) =>
    row.chapter ? [chapterText(row, row.chapter, pipeline, begun)] : [],
  );
  return joinBlocks([...head, ...chapters]);
}

/** What must not be overlooked in any chapter, before anything else. */
const alarms = (rows: readonly StageRow[]): string[] =>
  rows.flatMap(({ name, chapter }) => {
    const [line, ...told] = chapter ? alarm(chapter.summary) : [];
    return line === undefined ? [] : [line, `!! in stage ${name}`, ...told];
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

export const outcomeClass = (outcome: StageRow['outcome']): string => `e-${outcome.replace(' ', '-')}`;

/** Describes the stage table of the text and HTML reports. */
export const stageTable = (stages: readonly StageRow[]): Row[] =>
  stages.map(({ number, name, kind, to, outcome, chapter }) => {
    const summary = chapter?.summary;
    const writes = summary?.writes;
    const unmeasured = chapter && '-';
    return {
      '': number,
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

const failureOf = ({ name, chapter }: StageRow): string[] => {
  const failure = chapter?.summary.failure ?? chapter?.summary.cause;
  return failure ? [`${name}: ${failure.code}: ${failure.message}`] : [];
};

const waitingOf = ({ name, chapter }: StageRow): string[] => {
  const { waiting, waitingForWindow } = chapter?.summary ?? {};
  if (waitingForWindow) return [`${name}: ${waitingForWindow.text}`];
  return waiting
    ? [
        `for approval of ${stepName(waiting.step)} (${waiting.title}) in stage ${name} until ${formatTime(waiting.expiresAt)} UTC`,
      ]
    : [];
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

function chapterText(
  { number, name, kind }: StageRow,
  { number: chapter, summary }: NonNullable<StageRow['chapter']>,
  { stages }: PipelineSummary,
  chapters: number,
): string[] {
  const line = '='.repeat(72);
  const title = `Part ${chapter} of ${chapters}: stage ${number} of ${stages.length}, ${kindTitle(kind)} ${name}`;
  return [line, title, line, '', renderText(summary).trimEnd()];
}

/** A line of the table of stages: one that was run, a rollback, or one that is still to come. */
export interface StageRow {
  /** Of the stage, from 1. */
  readonly number: number;
  /** `orders-17.10`, `orders-17.10 (rollback)`. */
  readonly name: string;
  readonly kind: Summary['run']['kind'];
  /** `17.10`, `orders-18`, `back to 17.5`. */
  readonly to: string;
  /** Whether this row is the rollback of a stage that had completed. */
  readonly isRollback?: boolean;
  readonly outcome: PipelineSummary['run']['outcome'] | 'pending' | 'not started';
  /** Of the chapter, from 1; absent: it has not begun. */
  readonly chapter?: { readonly number: number; readonly summary: Summary };
}

/** What was run, in that order, and after it the stages that were not. */
export function stageRows(pipeline: PipelineSummary): StageRow[] {
  const { stages, chapters, run, direction } = pipeline;
  const begun = chapters.map((summary, i) => chapterRow(pipeline, summary, i + 1));
  const goesOn =
    run.outcome === 'running' && direction === 'forward' && chapters.at(-1)?.direction === 'forward';
  const others = stages.flatMap(({ name, kind, to, chapters: own }, i): StageRow[] =>
    own.length > 0 ? [] : [{ number: i + 1, name, kind, to, outcome: goesOn ? 'pending' : 'not started' }],
  );
  return [...begun, ...others];
}

/** @param number of the chapter, from 1 */
function chapterRow({ stages }: PipelineSummary, summary: Summary, number: number): StageRow {
  const { id, outcome, name, target } = summary.run;
  const index = stages.findIndex((s) => s.chapters.includes(id));
  const stage = stages[index];
  const rollback = stage !== undefined && stage.runId !== id;
  return {
    number: index + 1,
    name: `${stage?.name ?? name}${rollback ? ' (rollback)' : ''}`,
    kind: summary.run.kind,
    to: rollback ? `back to ${former(summary)}` : (stage?.to ?? target),
    isRollback: rollback,
    outcome,
    chapter: { number, summary },
  };
}

/** The versions that a rollback has gone back to; where no node was to change its own, the feature level. */
const former = ({ nodes, switches }: Summary): string =>
  nodes.every((n) => n.from === n.to)
    ? (switches.at(-1)?.to ?? 'the previous feature level')
    : [...new Set(nodes.map((n) => n.from))].join(', ');

/** The name of the row that a chapter has. */
export const nameOfChapter = (pipeline: PipelineSummary, id: string): string =>
  stageRows(pipeline).find((r) => r.chapter?.summary.run.id === id)?.name ?? id;

/** What becomes of the stages before, when one does not complete. */
export function formatOnFailure({ onFailure, pointOfNoReturn }: PipelineSummary): string {
  const rule =
    onFailure === 'stay'
      ? 'If a stage does not complete, earlier stages are not rolled back (onFailure: stay)'
      : 'If a stage does not complete and is rolled back, earlier stages are also rolled back (onFailure: rollback)';
  return pointOfNoReturn === undefined
    ? rule
    : `${rule}. Stage ${pointOfNoReturn} and all earlier stages can no longer be rolled back`;
}

/** `2 of 3 stages completed`. */
export const formatStages = ({ stages }: PipelineSummary): string =>
  `${stages.filter((s) => s.outcome === 'completed').length} of ${counted(stages.length, 'stage')} completed`;

/** Why there are no figures over all, or what they leave out. */
export function unmeasuredLines(pipeline: PipelineSummary): string[] {
  const { unmeasured, writes } = pipeline;
  const name = (chapter: string): string => nameOfChapter(pipeline, chapter);
  return [
    ...unmeasured.map(({ chapter, measurement }) => {
      switch (measurement) {
        case 'pending':
          return `the totals do not include stage ${name(chapter)} yet; its probe writes are verified when the stage ends`;
        case 'off':
          return `no pipeline totals are available because the write probe did not run in stage ${name(chapter)}`;
        case 'missing':
          return `no pipeline totals are available because the probe results for stage ${name(chapter)} are missing`;
      }
    }),
    ...(writes?.between ?? []).map(
      ({ ms, after, before }) =>
        `writes were not measured for ${formatMs(ms)} between stages ${name(after)} and ${name(before)}, because each stage starts its own probe`,
    ),
  ];
}

/** `431 ms (orders-17.10, during switchover/default)`. */
export function formatLongestGap(
  pipeline: PipelineSummary,
  { longestGapMs, longestGapDuring }: NonNullable<PipelineSummary['writes']>,
): string {
  if (longestGapMs === null || longestGapDuring === null) return 'unknown';
  const { chapter, step, group } = longestGapDuring;
  return `${Math.round(longestGapMs)} ms (${nameOfChapter(pipeline, chapter)}, ${formatDuring(step, group)})`;
}
