import { capitalized, formatCount } from '../../../core/format.js';
import { chaptersOf, type RunState } from '../../../core/index.js';
import { kindNamed } from '../../../core/kinds/registry.js';
import { stepName } from '../../../core/plan/step-name.js';
import { formatGoal, formatClock, formatElapsed } from '../format.js';
import type { PipelineSummary } from '../pipeline-schema.js';
import {
  chapterAnchor,
  formatLongestGap,
  formatOnFailure,
  formatStages,
  nameOfChapter,
  outcomeClass,
  type StageRow,
  stageRows,
  stageTable,
  unmeasuredLines,
} from '../pipeline-text.js';
import type { StageState } from '../summarize-pipeline.js';
import type { Summary } from '../summary-schema.js';
import {
  durationTile,
  statusLines,
  keyFigures,
  lostTile,
  outcomeLabels,
  periodText,
  tile,
  waitingBox,
} from './overview.js';
import { type Content, html, list, type Markup, ms, table } from './markup.js';
import { page } from './page.js';
import { runSections } from './run.js';
import { rect, stripChart, stripScale, svgGroup, swatch } from './svg.js';

const stagesAnchor = 'stages';

/** With more chapters than this, the successful ones are collapsed, except for the last chapter. */
const maxExpanded = 4;

function chapterSection(row: StageRow, states: readonly RunState[], stageCount: number): Content {
  const { stageNumber, name, kind, to, isRollback, chapter } = row;
  const state = chapter && states[chapter.number - 1];
  if (!state) return undefined;
  const { summary } = chapter;
  const open = states.length <= maxExpanded || chapter.number === states.length || !completedCleanly(summary);
  return html`<article class="chapter" id="${chapterAnchor(chapter.number)}">
    <details${open && html` open`}>
      <summary>
        <span class="kicker">Part ${chapter.number} · stage ${stageNumber} of ${stageCount} · ${kindNamed(kind)?.title}</span>
        <h2>${name} <span class="versions">${isRollback ? to : formatGoal(summary)}</span></h2>
      </summary>
      ${statusLines(summary)} ${runSections(summary, state)}
      <p class="meta"><a href="#${stagesAnchor}">All stages</a></p>
    </details>
  </article>`;
}

const completedCleanly = ({ run, leftUndone, borrowed }: Summary): boolean =>
  run.outcome === 'completed' && leftUndone.length === 0 && borrowed.length === 0;

function pipelineHeading(pipeline: PipelineSummary): Markup {
  const { run, asOf, direction } = pipeline;
  return html`<header>
    <p class="kicker">rollgate · pipeline</p>
    <h1>
      ${run.cluster}
      <span class="versions"
        >${run.system}
        ${pipeline.stages.map(({ kind, to }) => kindNamed(kind)?.stage?.aim(to) ?? to).join(', then ')}</span
      >
    </h1>
    <p class="outcome o-${run.outcome}">
      <b>${outcomeLabels[run.outcome]}</b>
      <span
        >${formatStages(pipeline)}${direction === 'back' && run.outcome === 'running' && ', rolling back'}</span
      >
    </p>
    <p class="meta">${periodText(run, asOf)} · pipeline <b>${run.name}</b> · run <code>${run.id}</code></p>
  </header>`;
}

function pipelineAlarm(rows: readonly StageRow[]): Markup | undefined {
  const alarms = rows.flatMap((row) => {
    const writes = row.chapter?.summary.writes;
    if (!writes) return [];
    const problems = [
      writes.lost > 0 &&
        `${formatCount(writes.lost)} of ${formatCount(writes.acknowledged)} acknowledged writes lost`,
      writes.linearizability?.verdict === 'violated' && 'probe reads and writes were not linearizable',
    ];
    return problems.filter(Boolean).map((text) => html`${linkTo(row)}: ${text}`);
  });
  if (alarms.length === 0) return undefined;
  return html`<section class="alarm" role="alert">
    <h2>Data loss or inconsistency detected</h2>
    ${list(alarms)}
    <p>Preserve all data directories for analysis.</p>
  </section>`;
}

/** Repeats a pending approval at the top of the page, where it is easy to find. */
const pipelineWaiting = (rows: readonly StageRow[]): Markup[] =>
  rows.flatMap((row) => (row.chapter && waitingBox(row.chapter.summary, linkTo(row))) ?? []);

function pipelineFigures(pipeline: PipelineSummary): Markup {
  const { writes, run, asOf } = pipeline;
  const during = writes?.longestGapDuring;
  const gapNote = during
    ? `${nameOfChapter(pipeline, during.chapter)}, ${during.group === undefined ? '' : `shard ${during.group}, `}${stepName(during.step)}`
    : '';
  const tiles = writes
    ? [
        tile('Acknowledged writes', formatCount(writes.acknowledged), 'in all finished stages'),
        lostTile(writes.lost, 'verified at the end of each stage'),
        tile('Longest write gap', ms(writes.longestGapMs), gapNote),
      ]
    : tile('Writes', '—', unmeasuredLines(pipeline)[0] ?? 'no steps were executed');
  return keyFigures([tiles, durationTile(run, asOf, 'all stages')], 'Key figures of the pipeline');
}

function pipelineLimits(pipeline: PipelineSummary): Markup {
  const { writes } = pipeline;
  return html`<section class="limits">
    <h2>How to interpret the pipeline totals</h2>
    <ul>
      ${writes && html`<li>Longest write gap: ${formatLongestGap(pipeline, writes)}.</li>`}
      ${unmeasuredLines(pipeline).map((line) => html`<li>${capitalized(line)}.</li>`)}
      <li>
        Probe writes are verified once, at the end of the stage that wrote them. The sections below explain
        the measurements for each stage.
      </li>
    </ul>
  </section>`;
}

const linkTo = ({ name, chapter }: StageRow): Markup =>
  chapter ? html`<a href="#${chapterAnchor(chapter.number)}">${name}</a>` : html`${name}`;

function stagesSection(pipeline: PipelineSummary, rows: readonly StageRow[]): Markup {
  const failures = rows.map((row) => {
    // After a successful automatic rollback, only `cause` records the failure that triggered it.
    const failure = row.chapter?.summary.failure ?? row.chapter?.summary.cause;
    return failure && html`${linkTo(row)}: <b>${failure.code}</b> ${failure.message}`;
  });
  return html`<section id="${stagesAnchor}">
    <h2>Stages</h2>
    ${stagesChart(pipeline, rows)} ${table(stageTable(rows))} ${list(failures, 'why')}
    <p class="meta">${formatOnFailure(pipeline)}.</p>
  </section>`;
}

function stagesChart({ run, asOf }: PipelineSummary, rows: readonly StageRow[]): Content {
  const x = stripScale(run.startedAt, run.endedAt ?? asOf);
  const bars = rows.map(({ name, outcome, chapter }) => {
    if (!chapter) return undefined;
    const { startedAt: from, endedAt: to = asOf } = chapter.summary.run;
    const title = `${name}: ${outcome}, ${formatElapsed(from, to)} from ${formatClock(from)}`;
    const box = { x: x(from), y: 0, width: Math.max(3, x(to) - x(from) - 1.5), height: 22 };
    return svgGroup(outcomeClass(outcome), rect(box, title));
  });
  const outcomes = new Set(rows.flatMap((row) => (row.chapter ? [row.outcome] : [])));
  const swatches = [...outcomes].map((outcome) => swatch(outcomeClass(outcome), outcome));
  return [
    stripChart('strip', 'Timeline of the pipeline stages', 22, bars),
    list([...swatches, 'Each bar is a stage or rollback. The width shows its duration.'], 'legend'),
  ];
}

export function renderPipelineHtml(pipeline: PipelineSummary, state: StageState): string {
  const rows = stageRows(pipeline);
  const states = chaptersOf(state);
  const chapters = rows.map((row) => chapterSection(row, states, pipeline.stages.length));
  return page(
    `${pipeline.run.cluster}: pipeline ${pipeline.run.name} ${pipeline.run.outcome} – rollgate`,
    pipeline.asOf,
    html`${pipelineHeading(pipeline)} ${pipelineAlarm(rows)} ${pipelineWaiting(rows)}
    ${pipelineFigures(pipeline)} ${stagesSection(pipeline, rows)} ${pipelineLimits(pipeline)} ${chapters}`,
  );
}
