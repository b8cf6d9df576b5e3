import { scaleUtc } from 'd3-scale';
import type { RunState } from '../../../core/index.js';
import { isInProgress, own, type Train, type TrainSpan } from '../../../core/train/state.js';
import type { ShownCluster } from '../../../core/train/view.js';
import { formatMs } from '../../../core/format.js';
import { formatSpan, formatTime, msBetween } from '../../format.js';
import { html, type Markup } from '../markup.js';
import { fit, px, right, type Time, width } from '../timeline/axis.js';

interface Bar extends Omit<TrainSpan, 'kind'> {
  readonly kind: TrainSpan['kind'] | 'done' | 'running' | 'soak';
}

interface Lane {
  readonly name: string;
  readonly isHeading?: boolean;
  readonly height: number;
  readonly bars: readonly Bar[];
}

const words: Readonly<Record<Bar['kind'], string>> = {
  done: 'Upgraded',
  running: 'In progress',
  failed: 'Failed',
  blocked: 'Blocked',
  halt: 'Halted',
  pause: 'Paused',
  approval: 'Awaiting approval',
  window: 'Awaiting window',
  metric: 'Blocked by metric',
  soak: 'Soak period',
};

const left = 150;
const top = 44;
const laneHeight = 24;
/** With more clusters one that has not begun has no lane, and one without a failure a thin line, whose name is its tooltip. */
const mostNamed = 60;

/** Every run, below the times in which the whole train has waited and what people have asked for. */
export function trainTimeline(
  train: Train,
  clusters: readonly ShownCluster[],
  asOf: string,
  faults: RunState['faults'],
): Markup {
  const end = train.progress.endedAt ?? asOf;
  const scale = scaleUtc(
    [Date.parse(train.startedAt), Math.max(Date.parse(end), Date.parse(train.startedAt) + 1000)],
    [left, right],
  ).clamp(true);
  const x: Time = (iso) => scale(Date.parse(iso));
  const lanes = lanesOf(train, clusters);
  const bottom = lanes.reduce((y, lane) => y + lane.height, top);
  let y = top;
  const drawn = lanes.map((lane) => drawLane(lane, (y += lane.height) - lane.height, x, end));
  const across = (train.progress.spans ?? [])
    .filter((span) => span.cluster === undefined)
    .map(
      ({ kind, from, to = end }) =>
        html`<rect
          class="t-${kind} across"
          x="${px(x(from))}"
          y="${top}"
          width="${px(x(to) - x(from))}"
          height="${bottom - top}"
        />`,
    );
  const kinds = new Set(lanes.flatMap((lane) => lane.bars.map((bar) => bar.kind)));
  return html`<section>
    <h2>Timeline</h2>
    <div class="chart" tabindex="0">
      <div class="chart-inner">
        <svg
          viewBox="0 0 ${width} ${bottom + 26}"
          role="img"
          aria-label="Timeline of the runs in this train. The tables below list the same runs."
        >
          ${ticks(scale, bottom)}${across}${drawn}${marks(train, faults, x, bottom)}
        </svg>
      </div>
    </div>
    <ul class="legend">
      ${Object.entries(words).flatMap(([kind, word]) => (kinds.has(kind as Bar['kind']) ? [html`<li><i class="t-${kind}"></i>${word}</li>`] : []))}
      ${
        train.requests.some((r) => r.accepted) &&
        html`<li>
          <svg viewBox="-7 -7 14 14" class="decision"><path d="${diamond}" /></svg>Operator request
        </li>`
      }
      ${[...new Set(faults.map((f) => f.kind))].map(
        (kind) =>
          html`<li>
            <svg viewBox="-7 -7 14 14" class="fault"><path d="${cross}" /></svg>Injected fault: ${kind}
          </li>`,
      )}
    </ul>
    <p class="meta">
      ${across.length > 0 && 'A shaded column marks a period in which the train was waiting. Its color shows the reason.'}
      Times are in UTC. Hover over a bar or mark for details.
    </p>
  </section>`;
}

function lanesOf({ spec, progress }: Train, clusters: readonly ShownCluster[]): Lane[] {
  const spans = (progress.spans ?? []).filter((span) => Object.hasOwn(words, span.kind));
  const whole = spans.filter((span) => span.cluster === undefined);
  const isMany = clusters.length > mostNamed;
  const waits = [...new Set(whole.map((span) => span.kind))].map((kind) => ({
    name: words[kind],
    height: laneHeight,
    bars: whole.filter((span) => span.kind === kind),
  }));
  const waves = spec.waves.flatMap(({ name, soak }, i): Lane[] => {
    const { doneAt: from, soakedAt } = own(progress.waves, name) ?? {};
    // A halt may have kept the wave for longer than its soak.
    const soaks =
      from === undefined || soak === 0
        ? []
        : [{ kind: 'soak' as const, from, to: soakedAt && after(from, soak) }];
    return [
      { name: `Wave ${i + 1}: ${name}`, isHeading: true, height: laneHeight, bars: soaks },
      ...clusters
        .filter((c) => c.wave === name)
        .flatMap((c) => {
          const ofIt = spans.filter((span) => span.cluster === c.name);
          const failed = ofIt.filter((span) => span.kind === 'failed' && span.from !== c.startedAt);
          const bars = [...failed, ...runOf(c), ...ofIt.filter((span) => span.kind !== 'failed')];
          const isNamed = !isMany || bars.some(({ kind }) => kind === 'failed' || kind === 'blocked');
          return isMany && bars.length === 0
            ? []
            : [{ name: c.name, height: isNamed ? laneHeight : 2, bars }];
        }),
    ];
  });
  return [...waits, ...waves];
}

const after = (iso: string, ms: number): string => new Date(Date.parse(iso) + ms).toISOString();

function runOf(cluster: ShownCluster): Bar[] {
  const { status, startedAt: from, tookMs = 0 } = cluster;
  if (from === undefined) return [];
  if (isInProgress(status)) return [{ kind: 'running', from }];
  return [
    { kind: status === 'done' || status === 'already' ? 'done' : 'failed', from, to: after(from, tookMs) },
  ];
}

function drawLane({ name, isHeading, height, bars }: Lane, y: number, x: Time, end: string): Markup {
  const isThin = height < laneHeight;
  const drawn = bars.map(({ kind, from, to = end }) => {
    const title = `${name === words[kind] ? '' : `${name}: `}${words[kind]}, ${formatSpan(from, to)}, ${formatMs(msBetween(from, to))}`;
    return html`<rect
      class="t-${kind}"
      x="${px(x(from))}"
      y="${y + (isThin ? 0 : 4)}"
      width="${px(Math.max(3, x(to) - x(from)))}"
      height="${isThin ? height : height - 8}"
      rx="${isThin ? 0 : 3}"
      ><title>${title}</title></rect
    >`;
  });
  return html`${isHeading === true && html`<line class="lane" x1="0" x2="${right}" y1="${y}" y2="${y}" />`}${
    !isThin &&
    html`<text class="${isHeading === true && 'heading'}" x="${isHeading ? 6 : 16}" y="${y + 16}"
      >${fit(name, left - 12)}</text
    >`
  }${drawn}`;
}

const diamond = 'M0-6.5L6.5 0L0 6.5L-6.5 0Z';
const cross = 'M-5-5L5 5M-5 5L5-5';

function marks({ requests }: Train, faults: RunState['faults'], x: Time, bottom: number): Markup {
  const y = top - 12;
  // Requests that lie close together share a label.
  const groups: { readonly at: number; readonly words: string[] }[] = [];
  const named = [
    ...requests.filter((r) => r.accepted).map((r) => ({ at: x(r.at), word: r.action })),
    ...faults.map((f) => ({ at: x(f.at), word: f.kind })),
  ];
  for (const { at, word } of named.sort((a, b) => a.at - b.at)) {
    const last = groups.at(-1);
    if (!last || at > last.at + last.words.join(', ').length * 6.4 + 8) groups.push({ at, words: [word] });
    else if (!last.words.includes(word)) last.words.push(word);
  }
  return html`${groups.map(({ at, words: said }) => html`<text class="note" x="${px(Math.min(at - 6, width - said.join(', ').length * 6.4))}" y="${y - 12}">${said.join(', ')}</text>`)}${faults.map(
    (f) =>
      html`<g class="fault"
        ><line x1="${px(x(f.at))}" x2="${px(x(f.at))}" y1="${y}" y2="${bottom}" /><path
          transform="translate(${px(x(f.at))} ${y})"
          d="${cross}"
        /><title>${f.kind} during ${f.during}, ${formatTime(f.at)}</title></g
      >`,
  )}${requests
    .filter((r) => r.accepted)
    .map(
      (r) =>
        html`<g class="decision"
          ><path transform="translate(${px(x(r.at))} ${y})" d="${diamond}" /><title>
            ${r.action} by ${r.by}, ${formatTime(r.at)}
          </title></g
        >`,
    )}`;
}

/** A train lasts minutes or weeks. */
function ticks(scale: ReturnType<typeof scaleUtc<number, number>>, bottom: number): Markup[] {
  const found = scale.ticks(8);
  const shown = found.filter((_, i) => i % Math.ceil(found.length / 10) === 0);
  const step = (shown[1]?.getTime() ?? 0) - (shown[0]?.getTime() ?? 0);
  const [from, to] =
    step < 60_000 ? [11, 19] : step < 3_600_000 ? [11, 16] : step < 86_400_000 ? [5, 16] : [0, 10];
  return shown.map((tick) => {
    const at = px(scale(tick));
    return html`<line class="grid" x1="${at}" x2="${at}" y1="${top}" y2="${bottom + 4}" /><text
        class="tick"
        x="${at}"
        y="${bottom + 20}"
        text-anchor="${scale(tick) > right - 20 ? 'end' : 'middle'}"
        >${formatTime(tick.toISOString()).slice(from, to)}</text
      >`;
  });
}
