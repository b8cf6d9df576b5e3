import type { RunState } from '../../../../core/index.js';
import { formatRole } from '../../format.js';
import type { Summary } from '../../summary-schema.js';
import { html, type Markup } from '../markup.js';
import type { TimeToX } from '../svg.js';
import {
  axis,
  eventsLane,
  lanesTop,
  left,
  stepBar,
  stepsTop,
  switchoverBand,
  timeScale,
  width,
  writesHeight,
  statusLane,
} from './axis.js';
import { timelineLegend } from './legend.js';
import { milestonesHeight, milestonesLane, milestonesOf, placeMilestones } from './milestones.js';
import { nodeLane } from './nodes.js';
import { layOutLanes, shardHeader } from './shards.js';
import { writesLane } from './writes.js';
import { presentationOf } from '../../kinds/registry.js';

const kindLaneHeight = 36;

/** The lane labels are HTML, so that they stay visible while the SVG scrolls. */
function timeline(summary: Summary, state: RunState): Markup {
  const end = summary.run.endedAt ?? summary.asOf;
  const scale = timeScale(summary.run.startedAt, end, left);
  const x: TimeToX = (iso) => scale(Date.parse(iso));
  const { lanes = [], milestones: kindMilestones } = presentationOf(summary);
  const milestonesName = kindMilestones ? 'Progress' : 'Level';
  const { nodes, shards, end: nodesEnd } = layOutLanes(summary);
  const laneTop = (index: number): number => nodesEnd + index * kindLaneHeight;
  const lanesEnd = laneTop(lanes.length);
  const milestones = placeMilestones(milestonesOf(summary), x);
  const milestonesTop = lanesEnd + 8;
  const eventsTop = milestones.length > 0 ? milestonesTop + milestonesHeight(milestones) : lanesEnd + 6;
  const writesTop = eventsTop + 34;
  const bottom = writesTop + (state.writes ? writesHeight : 26);
  const height = bottom + 34;
  const maxLag = Math.max(1, ...state.samples.map((s) => s.lag));
  // In a sharded cluster, a switchover band covers only the lanes of its shard.
  const bandOf = (group: string) => {
    const shard = shards.find(({ id }) => id === group);
    return shard ? { ...shard, hasLabel: false } : { top: lanesTop - 14, bottom, hasLabel: true };
  };
  const labels = [
    { y: stepsTop + 13, name: 'Steps', note: '' },
    ...shards.map(({ id, top }) => ({ y: top + 15, name: `Shard ${id}`, note: '', isShard: true })),
    ...nodes.map(({ node, top }) => ({ y: top + 18, name: node.id, note: formatRole(node) })),
    ...lanes.map(({ name, note }, i) => ({ y: laneTop(i) + 18, name, note })),
    ...(milestones.length > 0 ? [{ y: milestonesTop + 10, name: milestonesName, note: '' }] : []),
    { y: eventsTop + 14, name: 'Events', note: '' },
    {
      y: writesTop + 14,
      name: 'Writes',
      note: state.writes ? `per second${shards.length > 0 ? ', all shards' : ''}` : '',
    },
  ];
  return html`<div class="chart" role="region" aria-label="Timeline (scrolls horizontally)" tabindex="0">
    <div class="chart-inner">
      <svg
        viewBox="0 0 ${width} ${height}"
        role="img"
        aria-label="Timeline of the run: ${summary.nodes.map((n) => n.id).join(', ')}"
      >
        ${axis(scale, stepsTop, bottom)}
        ${summary.switchovers.map((s) => switchoverBand(s, x, end, bandOf(s.group)))}${shards.map((shard) => shardHeader(summary, shard, x))}
        ${summary.steps.map((s) => stepBar(s, x, end))}
        ${nodes.map(({ node, top }) => nodeLane(state, node.id, { top, x, end, maxLag }))}
        ${lanes.map(({ spans }, i) => statusLane(spans, x, laneTop(i)))}
        ${milestones.length > 0 && milestonesLane(milestones, x, milestonesTop)}
        ${eventsLane(summary, x, eventsTop, bottom)} ${writesLane(summary, state, x, writesTop)}
      </svg>
      <div class="chart-labels" aria-hidden="true">
        ${labels.map(
          (l) =>
            html`<div class="${'isShard' in l && 'shard'}" style="top:${((l.y / height) * 100).toFixed(2)}%">
              <b>${l.name}</b>${l.note !== '' && html`<span>${l.note}</span>`}
            </div>`,
        )}
      </div>
    </div>
  </div>`;
}

export function timelineSection(summary: Summary, state: RunState): Markup | undefined {
  if (summary.nodes.length === 0) return undefined;
  return html`<section>
    <h2>Timeline</h2>
    ${timeline(summary, state)} ${timelineLegend(summary, state)}
    <p class="meta">Times are in UTC. Hover over a bar or mark for details.</p>
  </section>`;
}
