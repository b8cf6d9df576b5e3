import { scaleLinear } from 'd3-scale';
import { area, curveStepAfter } from 'd3-shape';
import { type ProbeBucket, receiverOf, type RunState, type Side } from '../../../core/index.js';
import { formatMs } from '../../../core/format.js';
import { formatClock, formatDuring, msBetween } from '../../format.js';
import { phaseSpans } from '../../migration-text.js';
import type { Summary } from '../../summary-schema.js';
import { html, type Markup } from '../markup.js';
import { barHeight, fit, left, px, right, type Time, writesHeight } from './axis.js';

export const noticeableMs = 50;

/** The longest, and what a client would notice: among twenty the rest are pauses like any other second's. */
export const noticeable = <T extends { readonly ms: number }>(gaps: readonly T[]): T[] =>
  gaps.filter((gap, i) => i === 0 || gap.ms >= noticeableMs);

export function writesLane(summary: Summary, state: RunState, x: Time, top: number): Markup {
  const { writes } = state;
  const rule = html`<line class="lane" x1="0" x2="${right}" y1="${top - 6}" y2="${top - 6}" />`;
  if (!writes || writes.buckets.length === 0) {
    return html`<g>${rule}<text class="note" x="${left + 14}" y="${top + 14}">No probe data</text></g>`;
  }
  const rates = ratesOf(writes.buckets, writes.endedAt);
  const most = Math.max(1, ...rates.map((r) => r.rate));
  const floor = top + writesHeight - 6;
  const y = scaleLinear()
    .domain([0, most * 1.3])
    .range([floor, top + 2]);
  const points = [...rates, { at: writes.endedAt, rate: rates.at(-1)?.rate ?? 0 }];
  const shape = area<RatePoint>()
    .x((p) => x(p.at))
    .y0(floor)
    .y1((p) => y(p.rate))
    .curve(curveStepAfter);
  const areas = summary.migration
    ? authoritySpans(summary.migration, summary.run.startedAt, writes.endedAt).map(
        (span) => html`<path class="rate a-${span.side}" d="${shape(pointsWithin(points, span)) ?? ''}" />`,
      )
    : html`<path class="rate" d="${shape(points) ?? ''}" />`;
  // The longest is drawn last, for its name's sake. Those of shards stand at their heads: this lane is the sum of all.
  const shown = writes.groups ? [] : noticeable(summary.writes?.gaps ?? []);
  const gaps = shown.map((gap, i) => {
    const from = x(gap.from);
    const wide = Math.max(2, x(gap.to) - from);
    const named = i === 0;
    const flip = from > right - 150;
    return html`<g class="gap${i > 0 && ' shorter'}"
      ><rect x="${px(from)}" y="${top}" width="${px(wide)}" height="${floor - top}"
        ><title>
          Write gap of ${Math.round(gap.ms)} ms ${formatDuring(gap.during)}, starting at
          ${formatClock(gap.from)}
        </title></rect
      >${named && html`<text x="${px(flip ? from - 6 : from + wide + 6)}" y="${top + 12}" text-anchor="${flip ? 'end' : 'start'}">longest gap ${Math.round(gap.ms)} ms</text>`}</g
    >`;
  });
  return html`<g
    >${rule}${areas}<text class="note" x="${left + 14}" y="${px(y(most) - 3)}"
      >peak ${Math.round(most)}/s</text
    >${gaps.reverse()}</g
  >`;
}

interface RatePoint {
  readonly at: string;
  readonly rate: number;
}

/** Clips a step curve to a time span, so that the color changes at the cutover and not at the next sample. */
function pointsWithin(points: readonly RatePoint[], { from, to }: AuthoritySpan): RatePoint[] {
  const pointAt = (at: string): RatePoint => ({
    at,
    rate: points.findLast((p) => Date.parse(p.at) <= Date.parse(at))?.rate ?? 0,
  });
  const [start, end] = [Date.parse(from), Date.parse(to)];
  if (end <= start) return [];
  const inside = points.filter((p) => Date.parse(p.at) > start && Date.parse(p.at) < end);
  return [pointAt(from), ...inside, pointAt(to)];
}

/** Seconds that were merged count as long as they lasted. */
function ratesOf(buckets: readonly ProbeBucket[], end: string): RatePoint[] {
  return buckets.map((b, i) => {
    const ms = Math.max(1, msBetween(b.at, buckets[i + 1]?.at ?? end));
    // The last second is cut short: as a rate over what was left of it, it would stand out for nothing.
    return { at: b.at, rate: (b.acknowledged * 1000) / (i === buckets.length - 1 ? Math.max(1000, ms) : ms) };
  });
}

type Migration = NonNullable<Summary['migration']>;

/** Of each of the two lanes of a migration. */
export const migrationLaneHeight = 36;

/** The phases of a migration, and below them the side that takes the writes. */
export function migrationLanes(migration: Migration, run: Summary['run'], at: LanesAt): Markup {
  const { x, end, top } = at;
  const phases = phaseSpans(migration, end).map((span) => ({
    from: span.from,
    to: span.to ?? end,
    name: span.phase,
    kind: `m-${span.phase}`,
  }));
  const sides = authoritySpans(migration, run.startedAt, end).map(({ side, from, to }) => ({
    from,
    to,
    name: migration[side],
    kind: `a-${side}`,
    told: `${migration[side]} is the active cluster`,
  }));
  return html`<g>${bars(phases, x, top)}${bars(sides, x, top + migrationLaneHeight)}</g>`;
}

interface LanesAt {
  readonly x: Time;
  readonly end: string;
  readonly top: number;
}

interface Bar {
  readonly from: string;
  readonly to: string;
  readonly name: string;
  readonly kind: string;
  readonly told?: string;
}

const bars = (shown: readonly Bar[], x: Time, top: number): Markup =>
  html`<line class="lane" x1="0" x2="${right}" y1="${top - 4}" y2="${top - 4}" />${shown.map(
      ({ from, to, name, kind, told }) => {
        const start = x(from);
        const wide = Math.max(1.5, x(to) - start);
        const label = fit(name, wide);
        return html`<g class="span ${kind}"
          ><rect x="${px(start)}" y="${top + 4}" width="${px(wide)}" height="${barHeight}"
            ><title>${told ?? name}, ${formatMs(msBetween(from, to))} from ${formatClock(from)}</title></rect
          >${label !== '' && html`<text x="${px(start + wide / 2)}" y="${top + 18}" text-anchor="middle">${label}</text>`}</g
        >`;
      },
    )}`;

interface AuthoritySpan {
  readonly side: Side;
  /** ISO 8601. */
  readonly from: string;
  readonly to: string;
}

/** Who took the writes when: the source at first, and from every opening on the side that was opened. */
export function authoritySpans({ switches }: Migration, start: string, end: string): AuthoritySpan[] {
  const turns = switches.flatMap((s): { side: Side; at: string }[] =>
    s.openedAt === undefined ? [] : [{ side: receiverOf(s.direction), at: s.openedAt }],
  );
  const points: { side: Side; at: string }[] = [{ side: 'source', at: start }, ...turns];
  return points.map(({ side, at }, i) => ({ side, from: at, to: points[i + 1]?.at ?? end }));
}
