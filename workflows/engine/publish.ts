import { setCurrentDetails } from '@temporalio/workflow';
import type { RunState } from '../../core/run/state.js';
import type { Tone, ViewBlock, ViewLine } from '../../core/run/view-block.js';
import { viewOf } from '../../core/run/view.js';

/** Show the run in the Temporal UI: the node table, what it waits for, and what to do. */
export function publish(state: RunState): void {
  setCurrentDetails(describe(state));
}

/**
 * The view of a run as Markdown, as the Temporal UI renders it; its first lines matter most, the rest may be cut off.
 *
 * @param at now, ISO 8601
 */
export const describe = (state: RunState, at: string = new Date().toISOString()): string =>
  viewOf(state, at).map(markdownOf).join('\n\n');

export function markdownOf(block: ViewBlock): string {
  if (block.kind === 'table') {
    // The UI leaves no room between columns; an em space is not trimmed as others are.
    const spaced = (cells: readonly string[]): string[] => cells.map((cell) => `${asText(cell)}\u2003`);
    const rows = [
      spaced(block.head),
      // Headings are centered by default, while cells are left-aligned.
      block.head.map(() => ':--'),
      ...block.rows.map((row) => spaced(row.cells)),
    ];
    return rows.map((cells) => `| ${cells.map((c) => c.replaceAll('|', '\\|')).join(' | ')} |`).join('\n');
  }
  const [first, ...others] = block.lines;
  if (first?.tone === 'title') return [`### ${asText(first.text)}`, '', ...hardLines(others)].join('\n');
  return hardLines(block.lines).join('\n');
}

/** Each line stands on its own; what must be seen is bold, and commands are code. */
const hardLines = (lines: readonly ViewLine[]): string[] =>
  lines.map(({ text, tone }, i) => {
    const bare = text.trim();
    const isCommand = bare.startsWith('rollgate ') && !/[`\n]/.test(bare);
    const shown = isCommand ? `\`${bare}\`` : loud.includes(tone) ? `**${asText(bare)}**` : asText(bare);
    return i === lines.length - 1 ? shown : `${shown}  `;
  });

const loud: readonly Tone[] = ['attention', 'bad', 'busy', 'good'];

/** Reasons, names and the words of servers are no Markdown. An underscore inside a word means nothing there. */
const asText = (text: string): string =>
  text
    .replace(/\s*[\r\n]\s*/g, ' ')
    .replace(/[\\`*[\]<~]|&(?=#?\w+;)|(?<![\p{L}\p{N}])_|_(?![\p{L}\p{N}])/gu, '\\$&');
