import { type ScaleTime, scaleUtc } from 'd3-scale';
import { stepName } from '../../../../core/plan/step-name.js';
import { formatClock, formatElapsed, formatTime, wasFenced } from '../../format.js';
import type { Summary } from '../../summary-schema.js';
import type { Content } from '../../blocks.js';
import { html, type Markup } from '../markup.js';
import {
  extent,
  labeledBar,
  legendEntry,
  marker,
  rect,
  svgGroup,
  svgText,
  type TimeToX,
  tooltip,
  verticalLine,
} from '../svg.js';
import type { StatusSpan } from '../../kinds/kind.js';
import { switchoverResults } from '../../../../core/run/wording.js';

export function timeScale(from: string, to: string, leftEdge: number): ScaleTime<number, number> {
  const start = Date.parse(from);
  return scaleUtc([start, Math.max(Date.parse(to), start + 1000)], [leftEdge, right]).clamp(true);
}

/** Draws grid lines and time labels for a period of seconds to weeks. */
export function axis(scale: ScaleTime<number, number>, top: number, bottom: number): Content {
  const proposed = scale.ticks(9);
  // Labels have a resolution of one second, so ticks within a second would look the same.
  const seconds = proposed.filter((tick) => tick.getTime() % 1000 === 0);
  const distinct = seconds.length > 1 ? seconds : proposed;
  // d3 may return twice as many ticks as requested.
  const ticks = distinct.filter((_, i) => i % Math.ceil(distinct.length / 11) === 0);
  const stepMs = (ticks[1]?.getTime() ?? 0) - (ticks[0]?.getTime() ?? 0);
  // Show the part of `YYYY-MM-DD hh:mm:ss` that suits the tick interval.
  const [from, to] =
    stepMs < 60_000 ? [11, 19] : stepMs < 3_600_000 ? [11, 16] : stepMs < 86_400_000 ? [5, 16] : [0, 10];
  return ticks.map((tick) => {
    const x = scale(tick);
    const anchor = x < left + 24 ? 'start' : x > right - 20 ? 'end' : 'middle';
    const label = formatTime(tick.toISOString()).slice(from, to);
    return [verticalLine(x, top, bottom + 4, 'grid'), svgText(label, x, bottom + 20, anchor, 'tick')];
  });
}

/** The width of the chart, which scales with the page. All dimensions are in viewBox units. */
export const width = 1080;

/** The plot area extends from `left` to `right`. The lane labels are to the left of it. */
export const left = 84;

export const right = 1064;

export const laneHeight = 74;

export const barHeight = 20;

export const stepsTop = 12;

export const lanesTop = 68;

export const writesHeight = 96;

export const separator = (y: number, classes = 'lane'): Markup =>
  html`<line class="${classes}" x1="0" x2="${right}" y1="${y}" y2="${y}" />`;

export function stepBar(step: Summary['steps'][number], x: TimeToX, end: string): Markup {
  const { id, startedAt: from, endedAt: to = end, result } = step;
  const barWidth = Math.max(2, x(to) - x(from) - 1.5);
  const box = { x: x(from), y: stepsTop, width: barWidth, height: barHeight, rx: 4 };
  const title = `${stepName(id)}: ${step.title}, ${result ?? 'in progress'}, ${formatElapsed(from, to)}`;
  return labeledBar(`step ${result ?? 'running'}`, box, stepName(id), title);
}

export function statusLane(spans: readonly StatusSpan[], x: TimeToX, top: number): Content {
  const bars = spans.map((span) => {
    const box = { ...extent(x, span, span.color === 's-failed' ? 4 : 1.5), y: top + 4, height: barHeight };
    const title = `${span.title ?? span.label}, ${formatElapsed(span.from, span.to)} from ${formatClock(span.from)}`;
    return labeledBar(`span ${span.color}`, box, span.label, title);
  });
  return [separator(top - 4), bars];
}

export function switchoverBand(
  s: Summary['switchovers'][number],
  x: TimeToX,
  end: string,
  { top, bottom, hasLabel }: { top: number; bottom: number; hasLabel: boolean },
): Markup {
  const fenced = wasFenced(s);
  const marks = [
    { name: 'fence', label: 'Fencing of the old primary started', at: s.fencedAt },
    {
      name: fenced ? 'promote' : 'transfer',
      label: fenced
        ? 'New primary promoted'
        : `Leadership ${s.how === 'election' ? 'changed by election' : 'transferred'}`,
      at: s.promotedAt,
    },
    {
      name: fenced ? 'release' : 'verified',
      label: 'Switchover finished',
      at: s.result === 'done' ? s.endedAt : undefined,
    },
  ];
  const box = { ...extent(x, { from: s.startedAt, to: s.endedAt ?? end }, 3), y: top, height: bottom - top };
  return svgGroup(
    'switchover',
    rect(box, `Switchover ${s.from} → ${s.to ?? '?'}: ${switchoverResults[s.result]}`),
    marks.map(
      (m) => m.at && verticalLine(x(m.at), top, bottom, m.name, `${m.label} at ${formatClock(m.at)}`),
    ),
    hasLabel && svgText('switchover', Math.min(right - 60, box.x + box.width / 2), top - 3, 'middle'),
  );
}

/** Each kind of event has its own shape, so that it is recognizable without color. */
const eventShapes = {
  fault: 'M-5-5L5 5M-5 5L5-5',
  decision: 'M0-6.5L6.5 0L0 6.5L-6.5 0Z',
  failure: 'M0-6.5L6.5 5H-6.5Z',
} as const;

/** The event that ends a failed or aborted run is not a separate failure. */
export const failuresOf = ({ timeline }: Summary): Summary['timeline'] =>
  timeline.filter((e) => e.kind === 'failure' && e.outcome === undefined);

type EventKind = keyof typeof eventShapes;

export const eventLegendEntry = (kind: EventKind, label: string): Markup =>
  legendEntry(kind, label, html`<path d="${eventShapes[kind]}" />`);

export function eventMarker(x: TimeToX, y: number, bottom: number) {
  return (kind: EventKind, at: string, title: string): Markup => {
    const line = kind !== 'decision' && verticalLine(x(at), kind === 'failure' ? lanesTop : y, bottom);
    return svgGroup(kind, line, marker(eventShapes[kind], x(at), y), tooltip(title));
  };
}

export function eventsLane(summary: Summary, x: TimeToX, top: number, bottom: number): Content {
  const mark = eventMarker(x, top + 9, bottom);
  return [
    separator(top - 10),
    failuresOf(summary).map((e) => mark('failure', e.at, `${e.text}, ${formatClock(e.at)}`)),
    summary.faults.map((f) => mark('fault', f.at, `${f.kind} during ${f.during}, ${formatClock(f.at)}`)),
    summary.decisions.map((d) =>
      mark('decision', d.at, `${d.action} by ${d.by}: ${d.reason}, ${formatClock(d.at)}`),
    ),
  ];
}
