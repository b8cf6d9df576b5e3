import { scaleLinear } from 'd3-scale';
import { area, curveMonotoneX } from 'd3-shape';
import type { NodeStatus, RunState } from '../../../../core/index.js';
import { msBetween, type Span } from '../../format.js';
import { withStructuredFields } from '../../legacy-events.js';
import type { Content } from '../../blocks.js';
import { html, type Markup } from '../markup.js';
import { svgText, type TimeToX } from '../svg.js';
import { barHeight, laneHeight, left, right, statusLane } from './axis.js';

export function nodeLane(state: RunState, node: string, layout: LaneLayout): Content {
  const spans = nodeSpans(state, node, layout.end).map(({ status, from, to }) => ({
    from,
    to,
    label: status,
    color: `s-${status}`,
    title: `${node} ${status}`,
  }));
  return [statusLane(spans, layout.x, layout.top), lagCurve(state, node, layout)];
}

/**
 * Draws a node's lag, in the system's own unit and on the same scale as other nodes. The curve breaks where
 * sampling paused for much longer than usual. The peak is labeled if it exceeds 15% of the scale.
 */
function lagCurve(state: RunState, node: string, { top, x, maxLag }: LaneLayout): Content {
  const samples = state.samples.filter((s) => s.node === node);
  const floor = top + laneHeight - 12;
  const y = scaleLinear()
    .domain([0, maxLag])
    .range([floor, top + barHeight + 14]);
  const medianIntervalMs = median(
    samples.flatMap((s, i) => (i === 0 ? [] : [msBetween(samples[i - 1]?.at ?? s.at, s.at)])),
  );
  const segments: { at: string; lag: number }[][] = [];
  for (const sample of samples) {
    const segment = segments.at(-1);
    const previous = segment?.at(-1);
    if (segment && previous && msBetween(previous.at, sample.at) <= Math.max(1500, 4 * medianIntervalMs))
      segment.push(sample);
    else segments.push([sample]);
  }
  const [peak] = samples.toSorted((a, b) => b.lag - a.lag);
  const shape = area<{ at: string; lag: number }>()
    .x((s) => x(s.at))
    .y0(floor)
    .y1((s) => y(s.lag))
    .curve(curveMonotoneX);
  const outline = shape.lineY1();
  return [
    html`<line class="floor" x1="${left}" x2="${right}" y1="${floor}" y2="${floor}" />`,
    segments.map((segment) => [
      html`<path class="lag-area" d="${shape(segment) ?? ''}" />`,
      html`<path class="lag-line" d="${outline(segment) ?? ''}" />`,
    ]),
    peak && peak.lag > maxLag * 0.15 && peakLabel(peak.lag, x(peak.at), y(peak.lag)),
  ];
}

/** `end` is the last time on the chart, and `maxLag` is the highest lag of any node. */
interface LaneLayout {
  readonly top: number;
  readonly x: TimeToX;
  readonly end: string;
  readonly maxLag: number;
}

const peakLabel = (lag: number, x: number, y: number): Markup =>
  svgText(`lag ${formatLag(lag)}`, Math.min(right - 70, x + 14), y + 9, 'start', 'note halo');

function formatLag(lag: number): string {
  if (lag < 1000) return String(lag);
  if (lag < 1_000_000) return `${(lag / 1000).toFixed(1)} k`;
  return `${(lag / 1_000_000).toFixed(1)} M`;
}

function median(numbers: readonly number[]): number {
  const sorted = [...numbers].sort((a, b) => a - b);
  return sorted[Math.floor(sorted.length / 2)] ?? 0;
}

type NodeSpan = Span & { readonly status: NodeStatus };

/**
 * Derives the periods that a node spent in each status from the run's events. The last period extends to
 * `end`.
 */
export function nodeSpans(state: RunState, node: string, end: string): NodeSpan[] {
  const changes = state.timeline.flatMap((event) => {
    const status = event.node === node ? withStructuredFields(event).status : undefined;
    return status === undefined ? [] : [{ at: event.at, status }];
  });
  const progress = state.nodes.find((n) => n.id === node);
  // A node that already ran the target version is skipped and has no events.
  const first: NodeStatus = changes.length === 0 && progress?.status === 'complete' ? 'complete' : 'pending';
  const points = [{ at: state.run.startedAt, status: first }, ...changes];
  return points
    .map(({ at, status }, i) => ({ status, from: at, to: points[i + 1]?.at ?? end }))
    .filter((span) => Date.parse(span.to) > Date.parse(span.from) || span.status === 'failed');
}
