import { counted } from '../../core/format.js';

/** One way to go about it, and what an application noticed. */
export interface Bar {
  readonly label: string;
  /** The longest that a client has waited, ms. */
  readonly waitMs: number;
  readonly errors: number;
}

const [width, labels, row, top] = [760, 270, 34, 40];
/** The longest bar and the words behind it share what is right of the labels. */
const longest = 300;

/** An SVG for light and dark pages: the waits as bars, and the errors, if any, in red behind them. */
export function drawBars(title: string, bars: readonly Bar[]): string {
  const most = Math.max(...bars.map((b) => b.waitMs));
  const rows = bars.map(({ label, waitMs, errors }, i) => {
    const [y, length] = [top + i * row, Math.max(2, (waitMs / most) * longest)];
    const seconds = `${(waitMs / 1000).toFixed(1)} s`;
    const words = errors === 0 ? 'no error' : counted(errors, 'error');
    return `<text x="${labels - 12}" y="${y + 17}" text-anchor="end">${label}</text>
<rect class="${errors === 0 ? 'good' : 'bad'}" x="${labels}" y="${y + 3}" width="${length.toFixed(1)}" height="20" rx="3"/>
<text x="${(labels + length + 10).toFixed(1)}" y="${y + 17}">${seconds}, <tspan class="${errors === 0 ? '' : 'error'}">${words}</tspan></text>`;
  });
  const height = top + bars.length * row + 6;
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
