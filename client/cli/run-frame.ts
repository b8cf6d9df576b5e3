import type { RunState } from '../../core/index.js';
import { clusterOfRun } from '../../core/pipeline/chapter.js';
import { type Tone, type ViewBlock, type ViewLine, linesOf } from '../../core/run/view-block.js';
import { buildRunView } from '../../core/run/view.js';
import type { Paint } from './cli.js';

const colors: Readonly<Partial<Record<Tone, Parameters<Paint>[0]>>> = {
  title: 'bold',
  quiet: 'dim',
  good: 'green',
  busy: 'cyan',
  attention: 'yellow',
  bad: 'red',
};

export interface Screen {
  readonly rows: number;
  readonly columns: number;
  /** The height above which routine details are omitted. The default is `rows`. */
  readonly preferredRows?: number;
}

/**
 * @param now - The current time, in ISO 8601 format.
 * @param screen - If given, the least important blocks are omitted until the frame fits.
 */
export function runFrame(
  state: RunState,
  paint: Paint,
  now: string = new Date().toISOString(),
  screen?: Screen,
): string {
  const blocks = buildRunView(state, now).map(linesOf);
  const text = (shown: readonly Lines[], separator: string): string => paintBlocks(shown, paint, separator);
  // `blocks.length - 1` counts the blank lines between blocks. A shortened frame omits them.
  if (!screen || heightOf(blocks, screen) + blocks.length - 1 <= (screen.preferredRows ?? screen.rows))
    return text(blocks, '\n\n');
  return text(fitToScreen(blocks, screen, `Full status: rollgate status ${clusterOfRun(state)}`), '\n');
}

type Lines = readonly ViewLine[];

export const renderView = (blocks: readonly ViewBlock[], paint: Paint): string =>
  paintBlocks(blocks.map(linesOf), paint, '\n\n');

function paintBlocks(blocks: readonly Lines[], paint: Paint, separator: string): string {
  const paintLine = ({ text, tone }: ViewLine): string => {
    const color = colors[tone];
    return color === undefined ? text : paint(color, text);
  };
  return blocks.map((lines) => lines.map(paintLine).join('\n')).join(separator);
}

const heightOf = (blocks: readonly Lines[], { columns: width }: Screen): number =>
  blocks
    .flat()
    .flatMap(({ text }) => text.split('\n'))
    .reduce((sum, text) => sum + Math.max(1, Math.ceil(text.length / width)), 0);

/**
 * Drops blocks, last to first, until the rest fit the screen. Routine blocks are dropped before tables and
 * highlighted blocks. The first block is always kept.
 */
function fitToScreen(blocks: readonly Lines[], screen: Screen, hintText: string): readonly Lines[] {
  const hint: Lines = [{ text: hintText, tone: 'quiet' }];
  // A table always counts as important, because its heading has the tone `quiet`.
  const isImportant = (lines: Lines): boolean => lines.some(({ tone }) => !['plain', 'good'].includes(tone));
  const droppable = [...blocks.slice(1)].reverse();
  let kept = blocks;
  for (const block of [...droppable.filter((b) => !isImportant(b)), ...droppable.filter(isImportant)]) {
    const limit = isImportant(block) ? screen.rows : (screen.preferredRows ?? screen.rows);
    if (heightOf([...kept, hint], screen) <= limit) break;
    kept = kept.filter((b) => b !== block);
  }
  return [...kept, hint];
}
