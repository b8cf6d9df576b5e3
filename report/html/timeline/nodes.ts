import { scaleLinear } from 'd3-scale';
import { area, curveMonotoneX, line } from 'd3-shape';
import type { NodeStatus, RunState } from '../../../core/index.js';
import { formatMs } from '../../../core/format.js';
import { formatClock, msBetween } from '../../format.js';
import { withStructuredFields } from '../../legacy-events.js';
import { html, type Markup } from '../markup.js';
import { barHeight, fit, laneHeight, left, px, right, type Time } from './axis.js';

export function lane(
  state: RunState,
  node: string,
  at: { top: number; x: Time; end: string; maxLag: number },
): Markup {
  const { top, x, end } = at;
  const spans = nodeSpans(state, node, end).map((span) => {
    const from = x(span.from);
    const wide = Math.max(span.status === 'failed' ? 4 : 1.5, x(span.to) - from);
    const label = fit(span.status, wide);
    const took = formatMs(msBetween(span.from, span.to));
    return html`<g class="span s-${span.status}"
      ><rect x="${px(from)}" y="${top + 4}" width="${px(wide)}" height="${barHeight}"
        ><title>${node} ${span.status}, ${took} from ${formatClock(span.from)}</title></rect
      >${label !== '' && html`<text x="${px(from + wide / 2)}" y="${top + 18}" text-anchor="middle">${label}</text>`}</g
    >`;
  });
  return html`<g
    ><line
      class="lane"
      x1="0"
      x2="${right}"
      y1="${top - 4}"
      y2="${top - 4}"
    />${spans}${lagCurve(state, node, at)}</g
  >`;
}

/** Lag is a distance; its scale is the same in every lane, and pauses in observation are pauses in the curve. */
function lagCurve(
  state: RunState,
  node: string,
  { top, x, maxLag }: { top: number; x: Time; maxLag: number },
): Markup {
  const samples = state.samples.filter((s) => s.node === node);
  const floor = top + laneHeight - 12;
  const y = scaleLinear()
    .domain([0, maxLag])
    .range([floor, top + barHeight + 14]);
  const usual = median(
    samples.flatMap((s, i) => (i === 0 ? [] : [msBetween(samples[i - 1]?.at ?? s.at, s.at)])),
  );
  const runs: { at: string; lag: number }[][] = [];
  for (const sample of samples) {
    const run = runs.at(-1);
    const before = run?.at(-1);
    if (run && before && msBetween(before.at, sample.at) <= Math.max(1500, 4 * usual)) run.push(sample);
    else runs.push([sample]);
  }
  const peak = samples.reduce<(typeof samples)[number] | undefined>(
    (a, b) => (a && a.lag >= b.lag ? a : b),
    undefined,
  );
  const shape = area<{ at: string; lag: number }>()
    .x((s) => x(s.at))
    .y0(floor)
    .y1((s) => y(s.lag))
    .curve(curveMonotoneX);
  const outline = line<{ at: string; lag: number }>()
    .x((s) => x(s.at))
    .y((s) => y(s.lag))
    .curve(curveMonotoneX);
  const peakLabel =
    peak && peak.lag > maxLag * 0.15
      ? html`<text
          class="note halo"
          x="${px(Math.min(right - 70, x(peak.at) + 14))}"
          y="${px(y(peak.lag) + 9)}"
          >lag ${formatLag(peak.lag)}</text
        >`
      : undefined;
  return html`<g
    ><line class="floor" x1="${left}" x2="${right}" y1="${floor}" y2="${floor}" />${runs.map(
      (r) =>
        html`<path class="lag-area" d="${shape(r) ?? ''}" /><path
            class="lag-line"
            d="${outline(r) ?? ''}"
          />`,
    )}${peakLabel}</g
  >`;
}

function formatLag(lag: number): string {
  if (lag < 1000) return String(lag);
  if (lag < 1_000_000) return `${(lag / 1000).toFixed(1)} k`;
  return `${(lag / 1_000_000).toFixed(1)} M`;
}

function median(numbers: readonly number[]): number {
  const sorted = [...numbers].sort((a, b) => a - b);
  return sorted[Math.floor(sorted.length / 2)] ?? 0;
}

interface NodeSpan {
  readonly status: NodeStatus;
  /** ISO 8601. */
  readonly from: string;
  readonly to: string;
}

/** What a node went through, from the run's timeline; the last status reaches to `end`. */
export function nodeSpans(state: RunState, node: string, end: string): NodeSpan[] {
  const changes = state.timeline.flatMap((event) => {
    const status = event.node === node ? withStructuredFields(event).status : undefined;
    return status === undefined ? [] : [{ at: event.at, status }];
  });
  const progress = state.nodes.find((n) => n.id === node);
  // A node on its target from the beginning is left alone and has no event.
  const first: NodeStatus = changes.length === 0 && progress?.status === 'complete' ? 'complete' : 'pending';
  const points = [{ at: state.run.startedAt, status: first }, ...changes];
  return points
    .map(({ at, status }, i) => ({ status, from: at, to: points[i + 1]?.at ?? end }))
    .filter((span) => Date.parse(span.to) > Date.parse(span.from) || span.status === 'failed');
}
