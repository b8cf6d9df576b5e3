import { scaleUtc } from 'd3-scale';
import { nodeStatuses, type RunState } from '../../../../core/index.js';
import { formatRole, wasFenced } from '../../format.js';
import type { Summary } from '../../summary-schema.js';
import { html, type Markup } from '../markup.js';
import {
  axis,
  events,
  lanesTop,
  left,
  right,
  stepBar,
  stepsTop,
  switchoverBand,
  type Time,
  width,
  writesHeight,
} from './axis.js';
import { heightOf, milestoneIcon, milestonesLane, milestonesOf, placed } from './milestones.js';
import { lane, nodeSpans } from './nodes.js';
import { lanesOf, shardHead } from './shards.js';
import { migrationLaneHeight, migrationLanes, writesLane } from './writes.js';

/**
 * The whole run on one time axis: steps, one lane a node with its statuses and its lag (of a migration its phases and
 * the side that takes the writes), what clients could write, and the faults and decisions that happened meanwhile.
 */
function timeline(summary: Summary, state: RunState): Markup {
  const end = summary.run.endedAt ?? summary.asOf;
  const scale = scaleUtc()
    .domain([
      Date.parse(summary.run.startedAt),
      Math.max(Date.parse(end), Date.parse(summary.run.startedAt) + 1000),
    ])
    .range([left, right]);
  const x: Time = (iso) => Math.min(right, Math.max(left, scale(Date.parse(iso))));
  const { migration } = summary;
  const { nodes, shards, end: nodesEnd } = lanesOf(summary);
  const lanesEnd = nodesEnd + (migration ? 2 * migrationLaneHeight : 0);
  const milestones = placed(milestonesOf(summary), x);
  const milestonesTop = lanesEnd + 8;
  const eventsTop = milestones.length > 0 ? milestonesTop + heightOf(milestones) : lanesEnd + 6;
  const writesTop = eventsTop + 34;
  const bottom = writesTop + (state.writes ? writesHeight : 26);
  const height = bottom + 34;
  const maxLag = Math.max(1, ...state.samples.map((s) => s.lag));
  // A switchover of one shard crosses the lanes of that one alone.
  const bandOf = (group: string) => {
    const shard = shards.find(({ id }) => id === group);
    return shard ? { ...shard, named: false } : { top: lanesTop - 14, bottom, named: true };
  };
  const labels = [
    { y: stepsTop + 13, name: 'steps', note: '' },
    ...shards.map(({ id, top }) => ({ y: top + 15, name: `shard ${id}`, note: '', isShard: true })),
    ...nodes.map(({ node, top }) => ({ y: top + 18, name: node.id, note: formatRole(node) })),
    ...(migration
      ? [
          { y: lanesTop + 18, name: 'phases', note: '' },
          { y: lanesTop + migrationLaneHeight + 18, name: 'side', note: '' },
        ]
      : []),
    ...(milestones.length > 0 ? [{ y: milestonesTop + 10, name: milestonesName(summary), note: '' }] : []),
    { y: eventsTop + 14, name: 'events', note: '' },
    {
      y: writesTop + 14,
      name: 'writes',
      note: state.writes ? `per second${shards.length > 0 ? ', all shards' : ''}` : '',
    },
  ];
  return html`<div class="chart" role="region" aria-label="Timeline, can be scrolled sideways" tabindex="0">
    <div class="chart-inner">
      <svg
        viewBox="0 0 ${width} ${height}"
        role="img"
        aria-label="Timeline of the run: ${summary.nodes.map((n) => n.id).join(', ')}"
      >
        ${axis(scale, bottom)}
        ${summary.switchovers.map((h) => switchoverBand(h, x, end, bandOf(h.group)))}${shards.map((shard) => shardHead(summary, shard, x))}
        ${summary.steps.map((s) => stepBar(s, x, end))}
        ${nodes.map(({ node, top }) => lane(state, node.id, { top, x, end, maxLag }))}
        ${migration && migrationLanes(migration, summary.run, { x, end, top: lanesTop })}
        ${milestones.length > 0 && milestonesLane(milestones, x, milestonesTop)}
        ${events(summary, x, eventsTop, bottom)} ${writesLane(summary, state, x, writesTop)}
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

function milestonesName({ seed, migration }: Summary): string {
  if (migration) return 'cuts';
  return seed === undefined ? 'level' : 'reached';
}

const milestoneWords = {
  cleared: 'version switch cleared',
  reached: 'feature level reached by every node',
  checkpoint: 'checkpoint',
  cutover: 'the destination takes the writes',
  'cut-back': 'the source takes them again',
  'given-up': 'switch given up',
  equal: 'copies compared, equal',
  differs: 'copies differ',
} as const;

/** The statuses that the lanes show. */
const shownIn = (summary: Summary, state: RunState): string[] => {
  const shown = summary.nodes.flatMap((n) => nodeSpans(state, n.id, summary.asOf).map((span) => span.status));
  return nodeStatuses.filter((status) => status !== 'pending' && shown.includes(status));
};

const statuses = (shown: readonly string[]): Markup =>
  html`${shown.map((s) => html`<li><i class="s-${s}"></i>${s}</li>`)}
    <li><i class="l-lag"></i>lag, one scale for all</li>`;

const sides = ({ source, destination }: NonNullable<Summary['migration']>): Markup =>
  html`<li><i class="a-source"></i>writes on ${source}</li>
    <li><i class="a-destination"></i>writes on ${destination}</li>`;

export function timelineSection(summary: Summary, state: RunState): Markup | undefined {
  if (summary.nodes.length === 0) return undefined;
  const milestones = [...new Set(milestonesOf(summary).map((m) => m.kind))];
  return html`<section>
    <h2>Timeline</h2>
    ${timeline(summary, state)}
    <ul class="legend">
      ${summary.migration ? sides(summary.migration) : statuses(shownIn(summary, state))}
      ${milestones.map((kind) => html`<li>${milestoneIcon(kind)}${milestoneWords[kind]}</li>`)}
      ${summary.switchovers.length > 0 && html`<li><i class="l-switchover"></i>switchover: ${summary.switchovers.some(wasFenced) ? 'fence, promote, release' : 'transfer, verified'}</li>`}${summary.writes !== undefined && html`<li><i class="l-gap"></i>write gap</li>`}${
        summary.faults.length > 0 &&
        html`<li>
          <svg viewBox="-7 -7 14 14" class="fault"><path d="M-5-5L5 5M-5 5L5-5" /></svg>injected fault
        </li>`
      }${
        summary.decisions.length > 0 &&
        html`<li>
          <svg viewBox="-7 -7 14 14" class="decision"><path d="M0-6.5L6.5 0L0 6.5L-6.5 0Z" /></svg>decision
        </li>`
      }${
        summary.timeline.some((e) => e.kind === 'failure') &&
        html`<li>
          <svg viewBox="-7 -7 14 14" class="failure"><path d="M0-6.5L6.5 5H-6.5Z" /></svg>failure
        </li>`
      }
    </ul>
  </section>`;
}
