import { scaleLinear } from 'd3-scale';
import { chaptersOf, type RunState } from '../../core/index.js';
import { kindNamed } from '../../core/kinds/registry.js';
import { stepName } from '../../core/plan/step-name.js';
import { formatCount, formatMs } from '../../core/format.js';
import { formatAim, formatClock, msBetween } from '../format.js';
import type { PipelineSummary } from '../pipeline-schema.js';
import {
  formatLongestGap,
  formatOnFailure,
  formatStages,
  nameOfChapter,
  type StageRow,
  stageRows,
  unmeasuredLines,
} from '../pipeline-text.js';
import type { StageState } from '../summarize-pipeline.js';
import type { Summary } from '../summary-schema.js';
import { howItEnded, outcomeWords, span, tile, waitingBox } from './head.js';
import { html, type Markup, ms, table } from './markup.js';
import { page } from './page.js';
import { runSections } from './run.js';

/** Where the page goes back to. */
const stagesAnchor = 'stages';

/** Of a chapter, by its number, so that no text of a user is in it. */
const chapterAnchor = (number: number): string => `chapter-${number}`;

/** More chapters than these are folded away where nothing is to be told but that all went well. */
const allOpen = 4;

/**
 * One chapter: what the page of a single run tells, under a heading that says which stage it was.
 *
 * @param of how many stages and chapters there are
 */
function chapterSection(
  {
    number,
    name,
    kind,
    to,
    isRollback,
    chapter,
  }: StageRow & { readonly chapter: NonNullable<StageRow['chapter']> },
  state: RunState,
  of: { readonly stages: number; readonly chapters: number },
): Markup {
  const { summary } = chapter;
  const open = of.chapters <= allOpen || chapter.number === of.chapters || !wentWell(summary);
  return html`<article class="chapter" id="${chapterAnchor(chapter.number)}">
    <details${open && html` open`}>
      <summary>
        <span class="kicker">Part ${chapter.number} · stage ${number} of ${of.stages} · ${kindNamed(kind)?.title}</span>
        <h2>${name} <span class="versions">${isRollback ? to : formatAim(summary)}</span></h2>
      </summary>
      ${howItEnded(summary)} ${runSections(summary, state)}
      <p class="meta"><a href="#${stagesAnchor}">All stages</a></p>
    </details>
  </article>`;
}

const wentWell = ({ run, leftUndone, borrowed }: Summary): boolean =>
  run.outcome === 'completed' && leftUndone.length === 0 && borrowed.length === 0;

/** What the whole pipeline is and how it ended or stands. */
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
      <b>${outcomeWords[run.outcome]}</b>
      <span
        >${formatStages(pipeline)}${direction === 'back' && run.outcome === 'running' && ', rolling back'}</span
      >
    </p>
    <p class="meta">${span(run, asOf)} · pipeline <b>${run.name}</b> · run <code>${run.id}</code></p>
  </header>`;
}

/** What no reader may overlook: chapters that lost writes, or whose history has no order. */
function pipelineAlarm(rows: readonly StageRow[]): Markup | undefined {
  const found = rows.flatMap((row) => {
    if (!row.chapter) return [];
    const { writes } = row.chapter.summary;
    const told = [
      ...(writes && writes.lost > 0
        ? [`${formatCount(writes.lost)} of ${formatCount(writes.acknowledged)} acknowledged writes lost`]
        : []),
      ...(writes?.linearizability?.verdict === 'violated'
        ? ['probe reads and writes were not linearizable']
        : []),
    ];
    return told.map((text) => html`<li>${linkTo(row)}: ${text}</li>`);
  });
  if (found.length === 0) return undefined;
  return html`<section class="alarm" role="alert">
    <h2>Data loss or inconsistency detected</h2>
    <ul>
      ${found}
    </ul>
    <p>Preserve all data directories for analysis.</p>
  </section>`;
}

/** The approval that is waited for, before one has to look for its chapter. */
const pipelineWaiting = (rows: readonly StageRow[]): Markup[] =>
  rows.flatMap((row) => (row.chapter && waitingBox(row.chapter.summary, linkTo(row))) ?? []);

function pipelineFigures(pipeline: PipelineSummary): Markup {
  const { writes, run, asOf } = pipeline;
  const during = writes?.longestGapDuring;
  return html`<section class="figures" aria-label="Key figures of the pipeline">
    ${
      writes
        ? [
            tile('Acknowledged writes', formatCount(writes.acknowledged), 'in all finished stages'),
            tile(
              'Lost writes',
              formatCount(writes.lost),
              writes.lost === 0 ? 'verified at the end of each stage' : 'see above',
              writes.lost === 0 ? 'good' : 'bad',
            ),
            tile(
              'Longest write gap',
              ms(writes.longestGapMs),
              during
                ? `${nameOfChapter(pipeline, during.chapter)}, ${during.group === undefined ? '' : `shard ${during.group}, `}${stepName(during.step)}`
                : '',
            ),
          ]
        : [tile('Writes', '—', unmeasuredLines(pipeline)[0] ?? 'no steps were executed')]
    }
    ${tile('Duration', formatMs(msBetween(run.startedAt, run.endedAt ?? asOf)), run.endedAt === undefined ? 'so far' : 'all stages')}
  </section>`;
}

/** What the figures over all are made of, and what they leave out. */
function pipelineLimits(pipeline: PipelineSummary): Markup {
  const { writes } = pipeline;
  return html`<section class="limits">
    <h2>How to interpret the pipeline totals</h2>
    <ul>
      ${writes && html`<li>Longest write gap: ${formatLongestGap(pipeline, writes)}.</li>`}
      ${unmeasuredLines(pipeline).map((line) => html`<li>${line.charAt(0).toUpperCase()}${line.slice(1)}.</li>`)}
      <li>
        Probe writes are verified once, at the end of the stage that wrote them. The sections below explain
        the measurements for each stage.
      </li>
    </ul>
  </section>`;
}

/** The name of a chapter, which leads to it. */
const linkTo = ({ name, chapter }: StageRow): Markup =>
  chapter ? html`<a href="#${chapterAnchor(chapter.number)}">${name}</a>` : html`${name}`;

/** Every stage in one line, and when each was run. */
function stagesSection(pipeline: PipelineSummary, rows: readonly StageRow[]): Markup {
  const failures = rows.flatMap(failureOf);
  return html`<section id="${stagesAnchor}">
    <h2>Stages</h2>
    ${strip(pipeline, rows)}
    ${table(
      ['', 'Stage', 'Outcome', 'Target', 'Kind', 'Duration', 'Acknowledged', 'Lost', 'Longest gap'],
      rows.map(cells),
    )}
    ${
      failures.length > 0 &&
      html`<ul class="why">
        ${failures}
      </ul>`
    }
    <p class="meta">${formatOnFailure(pipeline)}.</p>
  </section>`;
}

function cells(row: StageRow): Markup[] {
  const { number, kind, to, outcome, chapter } = row;
  const first = [
    html`${number}`,
    html`<b>${linkTo(row)}</b>`,
    html`<span class="chip ${outcomeClass(outcome)}">${outcome}</span>`,
    html`${to}`,
    html`${kindNamed(kind)?.title}`,
  ];
  if (!chapter) return [...first, html``, html``, html``, html``];
  const { run, asOf, writes } = chapter.summary;
  const gap = writes?.longestGapMs;
  return [
    ...first,
    html`${formatMs(msBetween(run.startedAt, run.endedAt ?? asOf))}`,
    html`${writes ? formatCount(writes.acknowledged) : '–'}`,
    html`${writes && writes.lost > 0 ? html`<b class="bad">${formatCount(writes.lost)}</b>` : writes ? '0' : '–'}`,
    html`${gap === undefined || gap === null ? '–' : formatMs(gap)}`,
  ];
}

const failureOf = (row: StageRow): Markup[] => {
  const failure = row.chapter?.summary.failure ?? row.chapter?.summary.cause;
  return failure ? [html`<li>${linkTo(row)}: <b>${failure.code}</b> ${failure.message}</li>`] : [];
};

const outcomeClass = (outcome: StageRow['outcome']): string => `e-${outcome.replace(' ', '-')}`;

/** The chapters in proportion to the time that they took. */
function strip({ run, asOf }: PipelineSummary, rows: readonly StageRow[]): Markup {
  const end = Date.parse(run.endedAt ?? asOf);
  const start = Date.parse(run.startedAt);
  const x = scaleLinear()
    .domain([start, Math.max(end, start + 1)])
    .range([0, 1000])
    .clamp(true);
  const bars = rows.flatMap(({ name, outcome, chapter }) => {
    if (!chapter) return [];
    const { startedAt, endedAt } = chapter.summary.run;
    const to = endedAt ?? asOf;
    const from = x(Date.parse(startedAt));
    const wide = Math.max(3, x(Date.parse(to)) - from - 1.5);
    const told = `${name}: ${outcome}, ${formatMs(msBetween(startedAt, to))} from ${formatClock(startedAt)}`;
    return [
      html`<g class="${outcomeClass(outcome)}"
        ><rect x="${from.toFixed(1)}" y="0" width="${wide.toFixed(1)}" height="22"
          ><title>${told}</title></rect
        ></g
      >`,
    ];
  });
  const outcomes = new Set(rows.flatMap((row) => (row.chapter ? [row.outcome] : [])));
  return html`<svg
      class="strip"
      viewBox="0 0 1000 22"
      preserveAspectRatio="none"
      role="img"
      aria-label="Timeline of the pipeline stages"
    >
      ${bars}
    </svg>
    <ul class="legend">
      ${[...outcomes].map((outcome) => html`<li><i class="${outcomeClass(outcome)}"></i>${outcome}</li>`)}
      <li>Each bar is a stage or rollback. The width shows its duration.</li>
    </ul>`;
}

/** `report.html` of a pipeline: what is true of the whole, then each chapter as the page of a single run has it. */
export function renderPipelineHtml(pipeline: PipelineSummary, state: StageState): string {
  const rows = stageRows(pipeline);
  const states = chaptersOf(state);
  const of = { stages: pipeline.stages.length, chapters: states.length };
  const chapters = rows.flatMap(({ chapter, ...row }) => {
    const ran = chapter && states[chapter.number - 1];
    return ran ? [chapterSection({ ...row, chapter }, ran, of)] : [];
  });
  return page(
    `${pipeline.run.cluster}: pipeline ${pipeline.run.name} ${pipeline.run.outcome} – rollgate`,
    pipeline.asOf,
    html`${pipelineHeading(pipeline)} ${pipelineAlarm(rows)} ${pipelineWaiting(rows)}
    ${pipelineFigures(pipeline)} ${stagesSection(pipeline, rows)} ${pipelineLimits(pipeline)} ${chapters}`,
  );
}
