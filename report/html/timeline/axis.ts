import type { scaleUtc } from 'd3-scale';
import { stepName } from '../../../core/plan/step-name.js';
import { formatMs } from '../../../core/format.js';
import { formatClock, msBetween, switchoverLabels, wasFenced } from '../../format.js';
import type { Summary } from '../../summary-schema.js';
import { html, join, type Markup } from '../markup.js';

export function axis(scale: ReturnType<typeof scaleUtc<number, number>>, bottom: number): Markup {
  const found = scale.ticks(9);
  const seconds = found.filter((t) => t.getTime() % 1000 === 0);
  // The labels end at seconds: two within one would read the same.
  const all = seconds.length > 1 ? seconds : found;
  // d3 chooses a round number near the request, which may be twice as many.
  const ticks = all.filter((_, i) => i % Math.ceil(all.length / 11) === 0);
  const first = ticks[0]?.getTime() ?? 0;
  const short = (ticks[1]?.getTime() ?? 0) - first < 60_000;
  return join(
    ticks.map((t) => {
      const at = scale(t).toFixed(1);
      const text = t.toISOString().slice(11, short ? 19 : 16);
      return html`<line class="grid" x1="${at}" x2="${at}" y1="${stepsTop}" y2="${bottom + 4}" /><text
          class="tick"
          x="${at}"
          y="${bottom + 20}"
          text-anchor="${scale(t) < left + 24 ? 'start' : scale(t) > right - 10 ? 'end' : 'middle'}"
          >${text}</text
        >`;
    }),
  );
}

/** Width of the drawing in its own units; it scales with the page. */
export const width = 1080;

export const left = 84;

export const right = 1064;

export const laneHeight = 74;

export const barHeight = 20;

export const stepsTop = 12;

export const lanesTop = 68;

export const writesHeight = 96;

export type Time = (iso: string) => number;

export const px = (n: number): string => n.toFixed(1);

/** The text if it fits into `wide`, shortened if most of it does, otherwise nothing. */
export function fit(text: string, wide: number): string {
  const room = Math.floor((wide - 6) / 6.4);
  if (text.length <= room) return text;
  return room >= 5 ? `${text.slice(0, room - 1)}…` : '';
}

export function stepBar(step: Summary['steps'][number], x: Time, end: string): Markup {
  const from = x(step.startedAt);
  const wide = Math.max(2, x(step.endedAt ?? end) - from - 1.5);
  const label = fit(stepName(step.id), wide);
  const took = formatMs(msBetween(step.startedAt, step.endedAt ?? end));
  return html`<g class="step ${step.result ?? 'running'}"
    ><rect x="${px(from)}" y="${stepsTop}" width="${px(wide)}" height="20" rx="4"
      ><title>${stepName(step.id)}: ${step.title}, ${step.result ?? 'in progress'}, ${took}</title></rect
    >${label !== '' && html`<text x="${px(from + wide / 2)}" y="${stepsTop + 14}" text-anchor="middle">${label}</text>`}</g
  >`;
}

export function switchoverBand(
  h: Summary['switchovers'][number],
  x: Time,
  end: string,
  { top, bottom, named }: { top: number; bottom: number; named: boolean },
): Markup {
  const fenced = wasFenced(h);
  const marks = [
    { name: 'fence', label: 'Fencing of the old primary started', at: h.fencedAt },
    {
      name: fenced ? 'promote' : 'transfer',
      label: fenced ? 'New primary promoted' : 'Leadership transferred',
      at: h.promotedAt,
    },
    {
      name: fenced ? 'release' : 'verified',
      label: 'Switchover finished',
      at: h.result === 'done' ? h.endedAt : undefined,
    },
  ].flatMap((m) => (m.at === undefined ? [] : [{ ...m, at: m.at }]));
  const from = x(h.startedAt);
  const wide = Math.max(3, x(h.endedAt ?? end) - from);
  return html`<g class="switchover"
    ><rect x="${px(from)}" y="${top}" width="${px(wide)}" height="${bottom - top}"
      ><title>Switchover ${h.from} → ${h.to ?? '?'}: ${switchoverLabels[h.result]}</title></rect
    >${marks.map(
      (m) =>
        html`<line class="${m.name}" x1="${px(x(m.at))}" x2="${px(x(m.at))}" y1="${top}" y2="${bottom}"
          ><title>${m.label} at ${formatClock(m.at)}</title></line
        >`,
    )}${
      named &&
      html`<text x="${px(Math.min(right - 60, from + wide / 2))}" y="${top - 3}" text-anchor="middle"
        >switchover</text
      >`
    }</g
  >`;
}

export const eventShapes = {
  fault: 'M-5-5L5 5M-5 5L5-5',
  decision: 'M0-6.5L6.5 0L0 6.5L-6.5 0Z',
  failure: 'M0-6.5L6.5 5H-6.5Z',
} as const;

/** The event that ends a failed or aborted run is not a separate failure. */
export const failuresOf = ({ timeline }: Summary): Summary['timeline'] =>
  timeline.filter((e) => e.kind === 'failure' && e.outcome === undefined);

/** Faults are crosses and decisions are diamonds, so that they differ without colour as well. */
export function events(summary: Summary, x: Time, top: number, bottom: number): Markup {
  const y = top + 9;
  const faults = summary.faults.map((f) => {
    const at = px(x(f.at));
    return html`<g class="fault"
      ><line x1="${at}" x2="${at}" y1="${y}" y2="${bottom}" /><path
        transform="translate(${at} ${y})"
        d="${eventShapes.fault}"
      /><title>${f.kind} during ${f.during}, ${formatClock(f.at)}</title></g
    >`;
  });
  const decisions = summary.decisions.map((d) => {
    const at = px(x(d.at));
    return html`<g class="decision"
      ><path transform="translate(${at} ${y})" d="${eventShapes.decision}" /><title>
        ${d.action} by ${d.by}: ${d.reason}, ${formatClock(d.at)}
      </title></g
    >`;
  });
  const failures = failuresOf(summary).map((e) => {
    const at = px(x(e.at));
    return html`<g class="failure"
      ><line x1="${at}" x2="${at}" y1="${lanesTop}" y2="${bottom}" /><path
        transform="translate(${at} ${y})"
        d="${eventShapes.failure}"
      /><title>${e.text}, ${formatClock(e.at)}</title></g
    >`;
  });
  return html`<g
    ><line
      class="lane"
      x1="0"
      x2="${right}"
      y1="${top - 10}"
      y2="${top - 10}"
    />${failures}${faults}${decisions}</g
  >`;
}
