import type { RunState } from '../../core/index.js';
import { clusterOfRun } from '../../core/pipeline/chapter.js';
import type { Tone, ViewBlock, ViewLine } from '../../core/run/view-block.js';
import { viewOf } from '../../core/run/view.js';
import { aligned } from '../../core/format.js';
import type { Paint } from './cli.js';

const colours: Readonly<Partial<Record<Tone, Parameters<Paint>[0]>>> = {
  title: 'bold',
  quiet: 'dim',
  good: 'green',
  busy: 'cyan',
  attention: 'yellow',
  bad: 'red',
};

/** What a terminal shows at once. */
export interface Screen {
  readonly rows: number;
  readonly columns: number;
  /** The height above which routine details are omitted. The default is `rows`. */
  readonly preferredRows?: number;
}

/**
 * The whole state of a run as text: what `status` prints and `watch` draws.
 *
 * @param at now, ISO 8601
 * @param screen leave out what does not fit: what matters least first
 */
export function runFrame(
  state: RunState,
  paint: Paint,
  at: string = new Date().toISOString(),
  screen?: Screen,
): string {
  const blocks = viewOf(state, at).map(linesOf);
  const text = (shown: readonly Lines[], between: string): string => painted(shown, paint, between);
  if (!screen || heightOf(blocks, screen) + blocks.length - 1 <= (screen.preferredRows ?? screen.rows))
    return text(blocks, '\n\n');
  return text(fitting(blocks, screen, `Full status: rollgate status ${clusterOfRun(state)}`), '\n');
}

type Lines = readonly ViewLine[];

/** Any view, whole. */
export const frameOf = (blocks: readonly ViewBlock[], paint: Paint): string =>
  painted(blocks.map(linesOf), paint, '\n\n');

function painted(blocks: readonly Lines[], paint: Paint, between: string): string {
  const inTone = ({ text, tone }: ViewLine): string => {
    const colour = colours[tone];
    return colour === undefined ? text : paint(colour, text);
  };
  return blocks.map((lines) => lines.map(inTone).join('\n')).join(between);
}

/** Lays out a block as lines of text. */
export function linesOf(block: ViewBlock): Lines {
  if (block.kind === 'lines') return block.lines;
  const cells = block.rows.map((row) => row.cells);
  const [head = '', ...rows] = aligned([block.head.map((title) => title.toUpperCase()), ...cells]);
  return [
    { text: head, tone: 'quiet' },
    ...rows.map((text, i): ViewLine => ({ text, tone: block.rows[i]?.tone ?? 'plain' })),
  ];
}

const heightOf = (blocks: readonly Lines[], { columns: width }: Screen): number =>
  blocks
    .flat()
    .flatMap(({ text }) => text.split('\n'))
    .reduce((sum, text) => sum + Math.max(1, Math.ceil(text.length / width)), 0);

/** The first block, nodes, and what somebody must see stay longest; the others go from the end. */
function fitting(blocks: readonly Lines[], screen: Screen, more: string): readonly Lines[] {
  const hint: Lines = [{ text: more, tone: 'quiet' }];
  const matters = (lines: Lines): boolean => lines.some(({ tone }) => !['plain', 'good'].includes(tone));
  const last = [...blocks.slice(1)].reverse();
  let left = blocks;
  for (const block of [...last.filter((b) => !matters(b)), ...last.filter(matters)]) {
    const limit = matters(block) ? screen.rows : (screen.preferredRows ?? screen.rows);
    if (heightOf([...left, hint], screen) <= limit) break;
    left = left.filter((b) => b !== block);
  }
  return [...left, hint];
}
