import type { RunState } from '../../../../core/index.js';
import { isInProgress, getOwn, type Train, type TrainSpan } from '../../../../core/train/state.js';
import type { ShownCluster } from '../../../../core/train/view.js';
import { formatElapsed, formatSpan, formatTime } from '../../format.js';
import { type Content, list } from '../../blocks.js';
import { html, type Markup } from '../markup.js';
import { extent, fitLabel, rect, svgText, swatch, type TimeToX } from '../svg.js';
import { axis, eventLegendEntry, eventMarker, separator, timeScale, width } from '../timeline/axis.js';

interface Bar extends Omit<TrainSpan, 'kind'> {
  readonly kind: TrainSpan['kind'] | 'done' | 'running' | 'soak';
}

interface Lane {
  readonly name: string;
  readonly isHeading?: boolean;
  readonly height: number;
  readonly bars: readonly Bar[];
}

const barLabels: Readonly<Record<Bar['kind'], string>> = {
  done: 'Completed',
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
/**
 * With more clusters than this, those that have not started are omitted, and those without problems get a
 * thin lane that is named only in its tooltip.
 */
const maxLabeled = 60;

export function trainTimeline(
  train: Train,
  clusters: readonly ShownCluster[],
  asOf: string,
  faults: RunState['faults'],
): Markup {
  const end = train.progress.endedAt ?? asOf;
  const scale = timeScale(train.startedAt, end, left);
  const x: TimeToX = (iso) => scale(Date.parse(iso));
  const lanes = buildLanes(train, clusters);
  const bottom = lanes.reduce((y, lane) => y + lane.height, top);
  let y = top;
  const drawn = lanes.map((lane) => drawLane(lane, (y += lane.height) - lane.height, x, end));
  const waitBands = (train.progress.spans ?? [])
    .filter((span) => span.cluster === undefined)
    .map(({ kind, from, to = end }) =>
      rect({ class: `t-${kind} across`, ...extent(x, { from, to }, 0), y: top, height: bottom - top }),
    );
  const kinds = new Set<string>(lanes.flatMap((lane) => lane.bars.map((bar) => bar.kind)));
  const legend = [
    ...Object.entries(barLabels).map(([kind, label]) => kinds.has(kind) && swatch(`t-${kind}`, label)),
    train.requests.some((r) => r.accepted) && eventLegendEntry('decision', 'Operator request'),
    ...[...new Set(faults.map((f) => f.kind))].map((kind) =>
      eventLegendEntry('fault', `Injected fault: ${kind}`),
    ),
  ];
  return html`<section>
    <h2>Timeline</h2>
    <div class="chart" tabindex="0">
      <div class="chart-inner">
        <svg
          viewBox="0 0 ${width} ${bottom + 26}"
          role="img"
          aria-label="Timeline of the runs in this train. The tables below list the same runs."
        >
          ${axis(scale, top, bottom)}${waitBands}${drawn}${drawMarkers(train, faults, x, bottom)}
        </svg>
      </div>
    </div>
    ${list(legend, 'legend')}
    <p class="meta">
      ${waitBands.length > 0 && 'A shaded column marks a period in which the train was waiting. Its color shows the reason.'}
      Times are in UTC. Hover over a bar or mark for details.
    </p>
  </section>`;
}

function buildLanes({ spec, progress }: Train, clusters: readonly ShownCluster[]): Lane[] {
  // A worker of a later release can record kinds of span that this release cannot draw.
  const spans = (progress.spans ?? []).filter((span) => Object.hasOwn(barLabels, span.kind));
  const trainSpans = spans.filter((span) => span.cluster === undefined);
  const isCompact = clusters.length > maxLabeled;
  const waits = [...new Set(trainSpans.map((span) => span.kind))].map((kind) => ({
    name: barLabels[kind],
    height: laneHeight,
    bars: trainSpans.filter((span) => span.kind === kind),
  }));
  const waves = spec.waves.flatMap(({ name, soak }, i): Lane[] => {
    const { doneAt: from, soakedAt } = getOwn(progress.waves, name) ?? {};
    // Draw the configured soak time, because a halt may have delayed `soakedAt`.
    const soaks =
      from === undefined || soak === 0
        ? []
        : [{ kind: 'soak' as const, from, to: soakedAt && addMs(from, soak) }];
    return [
      { name: `Wave ${i + 1}: ${name}`, isHeading: true, height: laneHeight, bars: soaks },
      ...clusters
        .filter((c) => c.wave === name)
        .flatMap((c) => {
          const clusterSpans = spans.filter((span) => span.cluster === c.name);
          // `runBars` draws the latest attempt, so only earlier failed attempts are taken from the spans.
          const failed = clusterSpans.filter((span) => span.kind === 'failed' && span.from !== c.startedAt);
          const bars = [...failed, ...runBars(c), ...clusterSpans.filter((span) => span.kind !== 'failed')];
          const isNamed = !isCompact || bars.some(({ kind }) => kind === 'failed' || kind === 'blocked');
          return isCompact && bars.length === 0
            ? []
            : [{ name: c.name, height: isNamed ? laneHeight : 2, bars }];
        }),
    ];
  });
  return [...waits, ...waves];
}

const addMs = (iso: string, ms: number): string => new Date(Date.parse(iso) + ms).toISOString();

function runBars(cluster: ShownCluster): Bar[] {
  const { status, startedAt: from, tookMs = 0 } = cluster;
  if (from === undefined) return [];
  if (isInProgress(status)) return [{ kind: 'running', from }];
  return [
    { kind: status === 'done' || status === 'already' ? 'done' : 'failed', from, to: addMs(from, tookMs) },
  ];
}

function drawLane({ name, isHeading, height, bars }: Lane, y: number, x: TimeToX, end: string): Content {
  const isThin = height < laneHeight;
  const drawn = bars.map(({ kind, from, to = end }) => {
    const title = `${name === barLabels[kind] ? '' : `${name}: `}${barLabels[kind]}, ${formatSpan(from, to)}, ${formatElapsed(from, to)}`;
    const shape = isThin ? { y, height } : { y: y + 4, height: height - 8, rx: 3 };
    return rect({ class: `t-${kind}`, ...extent(x, { from, to }, 3), ...shape }, title);
  });
  const label = fitLabel(name, left - 12);
  if (isHeading) return [separator(y), svgText(label, 6, y + 16, 'start', 'heading'), drawn];
  return [!isThin && svgText(label, 16, y + 16), drawn];
}

function drawMarkers({ requests }: Train, faults: RunState['faults'], x: TimeToX, bottom: number): Content {
  const accepted = requests.filter((r) => r.accepted);
  const y = top - 12;
  // Nearby markers share a label. A character is about 6.4 units wide.
  const groups: { readonly at: number; readonly labels: string[] }[] = [];
  const markers = [
    ...accepted.map((r) => ({ at: x(r.at), label: r.action })),
    ...faults.map((f) => ({ at: x(f.at), label: f.kind })),
  ];
  for (const { at, label } of markers.sort((a, b) => a.at - b.at)) {
    const last = groups.at(-1);
    if (!last || at > last.at + last.labels.join(', ').length * 6.4 + 8) groups.push({ at, labels: [label] });
    else if (!last.labels.includes(label)) last.labels.push(label);
  }
  const mark = eventMarker(x, y, bottom);
  return [
    groups.map((group) => {
      const label = group.labels.join(', ');
      return svgText(label, Math.min(group.at - 6, width - label.length * 6.4), y - 12, 'start', 'note');
    }),
    faults.map((f) => mark('fault', f.at, `${f.kind} during ${f.during}, ${formatTime(f.at)}`)),
    accepted.map((r) => mark('decision', r.at, `${r.action} by ${r.by}, ${formatTime(r.at)}`)),
  ];
}
