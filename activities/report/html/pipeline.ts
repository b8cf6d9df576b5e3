import { formatCount } from '../../../core/format.js';
import { chaptersOf, type RunState } from '../../../core/index.js';
import { stepName } from '../../../core/plan/step-name.js';
import { formatClock, formatElapsed, ms } from '../format.js';
import type { PipelineSummary } from '../pipeline-schema.js';
import {
  chapterAnchor,
  nameOfChapter,
  outcomeClass,
  type StageRow,
  stageRows,
  unmeasuredLines,
  pipelineHeading,
  stageAlarms,
  stageWaits,
  stagesSection,
  totalsSection,
} from '../sections/pipeline.js';
import type { StageState } from '../summarize-pipeline.js';
import type { Summary } from '../summary-schema.js';
import { durationTile, statusLines, keyFigures, lostTile, pageHeader } from './overview.js';
import { tile, html, type Markup } from './markup.js';
import { type Content, list } from '../blocks.js';
import { page } from './page.js';
import { runSections } from './run.js';
import { rect, stripChart, stripScale, svgGroup, swatch } from './svg.js';
import { runHeading, resumeSection } from '../sections/run.js';

const stagesAnchor = 'stages';

/** With more chapters than this, the successful ones are collapsed, except for the last chapter. */
const maxExpanded = 4;

function chapterSection(row: StageRow, states: readonly RunState[], stageCount: number): Content {
  const { stageNumber, name, to, isRollback, chapter } = row;
  const state = chapter && states[chapter.number - 1];
  if (!state) return undefined;
  const { summary } = chapter;
  const heading = runHeading(summary);
  const open = states.length <= maxExpanded || chapter.number === states.length || !completedCleanly(summary);
  return html`<article class="chapter" id="${chapterAnchor(chapter.number)}">
    <details${open && html` open`}>
      <summary>
        <span class="kicker">Part ${chapter.number} · stage ${stageNumber} of ${stageCount} · ${heading.kind}</span>
        <h2>${name} <span class="versions">${isRollback ? to : heading.goal}</span></h2>
      </summary>
      ${statusLines(heading)} ${runSections(summary, state)}
      <p class="meta"><a href="#${stagesAnchor}">All stages</a></p>
    </details>
  </article>`;
}

const completedCleanly = ({ run, leftUndone, borrowed }: Summary): boolean =>
  run.outcome === 'completed' && leftUndone.length === 0 && borrowed.length === 0;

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
    html`${pageHeader(pipelineHeading(pipeline))} ${stageAlarms(rows)} ${stageWaits(rows)}
      ${pipelineFigures(pipeline)}
      <div id="${stagesAnchor}">${stagesSection(pipeline, rows, stagesChart(pipeline, rows))}</div>
      ${totalsSection(pipeline)} ${resumeSection(pipeline.resumeHint)} ${chapters}`,
  );
}
