import { counted } from '../../core/format.js';

/** One bar of a benchmark chart: a procedure and its effect on application clients. */
export interface Bar {
  readonly label: string;
  /** The longest wait of any client. */
  readonly waitMs: number;
  readonly errors: number;
}

const [width, labelWidth, rowHeight, top] = [760, 270, 34, 40];
/** The length of the longest bar in pixels, which leaves space for its caption. */
const maxBarLength = 300;

/** Renders client waits as an SVG bar chart for light and dark themes. Error counts appear in red. */
export function drawBars(title: string, bars: readonly Bar[]): string {
  const maxWaitMs = Math.max(...bars.map((b) => b.waitMs));
  const rows = bars.map(({ label, waitMs, errors }, i) => {
    const [y, length] = [top + i * rowHeight, Math.max(2, (waitMs / maxWaitMs) * maxBarLength)];
    const seconds = `${(waitMs / 1000).toFixed(1)} s`;
    const caption = errors === 0 ? 'no error' : counted(errors, 'error');
    return `<text x="${labelWidth - 12}" y="${y + 17}" text-anchor="end">${label}</text>
<rect class="${errors === 0 ? 'good' : 'bad'}" x="${labelWidth}" y="${y + 3}" width="${length.toFixed(1)}" height="20" rx="3"/>
<text x="${(labelWidth + length + 10).toFixed(1)}" y="${y + 17}">${seconds}, <tspan class="${errors === 0 ? '' : 'error'}">${caption}</tspan></text>`;
  });
  const height = top + bars.length * rowHeight + 6;
  return `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${width} ${height}" width="${width}" height="${height}" role="img" aria-label="${title}">
<style>
text { font: 14px system-ui, sans-serif; fill: #1f2328 }
.title { font-weight: 600 }
.good { fill: #2da44e } .bad { fill: #d1242f99 } .error { fill: #d1242f; font-weight: 600 }
@media (prefers-color-scheme: dark) { text { fill: #e6edf3 } .error { fill: #ff7b72 } }
</style>
<text class="title" x="12" y="20">${title}</text>
${rows.join('\n')}
</svg>
`;
}
