/* Renders trace spans as a timeline, in text or SVG. */

/** A timed operation. `where` is its node or host, `what` its label, and times are epoch milliseconds. */
export interface Span {
  /** A `gap` is a period in which no write was acknowledged. */
  readonly kind: 'gap' | 'activity' | 'step' | 'request' | 'process' | 'wait';
  readonly where: string;
  readonly what: string;
  readonly from: number;
  readonly to: number;
}

export type TimeRange = Pick<Span, 'from' | 'to'>;

/** All spans with the same label. Times are milliseconds from the start of the displayed range. */
export interface Row {
  readonly kind: Span['kind'];
  readonly label: string;
  readonly parts: readonly TimeRange[];
}

const labelLength = 58;

/** Clips spans to the range `shown` and groups them into rows, ordered by start time. */
export function rowsOf(spans: readonly Span[], shown: TimeRange): Row[] {
  const inside = spans.filter((s) => s.to > shown.from && s.from < shown.to).sort((a, b) => a.from - b.from);
  const labelOf = ({ where, what }: Span): string =>
    `${where} ${what}`.replaceAll(/\s+/g, ' ').trim().slice(0, labelLength);
  return [...new Set(inside.map(labelOf))].map((label) => {
    const same = inside.filter((span) => labelOf(span) === label);
    return {
      label,
      kind: same[0]?.kind ?? 'wait',
      parts: same.map(({ from, to }) => ({
        from: Math.max(from, shown.from) - shown.from,
        to: Math.min(to, shown.to) - shown.from,
      })),
    };
  });
}

/**
 * Returns the length of the longest chain of requests and scripts in `range`, in which each starts after the
 * previous one has finished. Every poll counts, so the result is meaningful only if round trips are slow.
 */
export function countSequential(spans: readonly Span[], range: TimeRange): number {
  const calls = spans.filter((s) => ['request', 'process'].includes(s.kind) && s.to <= range.to);
  let [count, finishedAt] = [0, range.from];
  for (const { from, to } of calls.sort((a, b) => a.to - b.to))
    if (from >= finishedAt) [count, finishedAt] = [count + 1, to];
  return count;
}

const formatTotal = ({ parts }: Row): string =>
  `${parts.length > 1 ? `${parts.length} × = ` : ''}${Math.round(parts.reduce((ms, p) => ms + p.to - p.from, 0))} ms`;

const columns = 70;

export function asText(rows: readonly Row[], totalMs: number): string {
  const column = (ms: number): number => Math.min(columns - 1, Math.floor((ms / totalMs) * columns));
  const lines = rows.map((row) => {
    const cells = Array.from({ length: columns }, () => ' ');
    for (const { from, to } of row.parts) cells.fill('█', column(from), column(to) + 1);
    return `${row.label.padEnd(labelLength)} │${cells.join('')}│ ${formatTotal(row)}`;
  });
  return [`${''.padEnd(labelLength)} 0${`${Math.round(totalMs)} ms`.padStart(columns + 1)}`, ...lines].join(
    '\n',
  );
}

const [labels, scale, sums, line, top] = [400, 440, 110, 16, 52];
const escaped = (text: string): string => text.replaceAll(/[&<>"]/g, (sign) => `&#${sign.charCodeAt(0)};`);

/** Renders an SVG for light and dark themes. */
export function renderSvg(title: string, rows: readonly Row[], totalMs: number): string {
  const x = (ms: number): number => Math.round((labels + (ms / totalMs) * scale) * 10) / 10;
  const [width, height] = [labels + scale + sums, top + rows.length * line + 6];
  const tickMs = 10 ** Math.floor(Math.log10(totalMs / 2));
  const ticks = Array.from({ length: Math.floor(totalMs / tickMs) + 1 }, (_, index) => index * tickMs).map(
    (ms, index, all) =>
      `<path d="M${x(ms)} ${top - 4}V${height}"/>${all.length <= 10 || index % 2 === 0 ? `<text x="${x(ms)}" y="${top - 8}" text-anchor="middle">${ms}</text>` : ''}`,
  );
  const drawn = rows.map((row, index) => {
    const y = top + index * line;
    const bars = row.parts.map(
      ({ from, to }) =>
        `<rect class="${row.kind}" x="${x(from)}" y="${y + 2}" width="${Math.max(1, x(to) - x(from)).toFixed(1)}" height="11"/>`,
    );
    return `<text x="8" y="${y + 12}">${escaped(row.label)}</text>${bars.join('')}<text x="${width - 8}" y="${y + 12}" text-anchor="end">${formatTotal(row)}</text>`;
  });
  return `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${width} ${height}" width="${width}" height="${height}" role="img" aria-label="${escaped(title)}">
<style>
text { font: 11px ui-monospace, monospace; fill: #1f2328 } .title { font: 600 14px system-ui, sans-serif } path { stroke: #8885 }
.gap { fill: #d1242f } .activity, .step { fill: #8250df } .request { fill: #0969da } .process { fill: #2da44e } .wait { fill: #8c959f }
@media (prefers-color-scheme: dark) { text { fill: #e6edf3 } }
</style>
<text class="title" x="8" y="20">${escaped(title)}</text>
${[...ticks, ...drawn].join('\n')}
</svg>
`;
}
