import type { FollowUp } from '../ports/consumers.js';
import { aligned } from '../format.js';

/*
 * The format-independent building blocks of status output, which the command line and the Temporal UI render.
 */

/** The emphasis of a line. Each renderer chooses its own style for it. */
export type Tone = 'title' | 'plain' | 'quiet' | 'good' | 'busy' | 'attention' | 'bad';

export interface ViewLine {
  readonly text: string;
  readonly tone: Tone;
}

export type ViewBlock =
  | { readonly kind: 'lines'; readonly lines: readonly ViewLine[] }
  | {
      readonly kind: 'table';
      readonly head: readonly string[];
      readonly rows: readonly { readonly cells: readonly string[]; readonly tone: Tone }[];
    };

export const line = (text: string, tone: Tone = 'plain'): ViewLine => ({ text, tone });

export const followUpLine = ({ what, command }: FollowUp): ViewLine =>
  line(`To do: ${what}: ${command}`, 'attention');

const nodeTones: Readonly<Record<string, Tone>> = { pending: 'plain', complete: 'good', failed: 'bad' };

export const toneOfNode = (status: string): Tone => nodeTones[status] ?? 'busy';

export const blocksOf = (parts: readonly (ViewBlock | readonly ViewLine[])[]): ViewBlock[] =>
  parts
    .map((part): ViewBlock => ('kind' in part ? part : { kind: 'lines', lines: part }))
    .filter((block) => (block.kind === 'lines' ? block.lines : block.rows).length > 0);

export function linesOf(block: ViewBlock): readonly ViewLine[] {
  if (block.kind === 'lines') return block.lines;
  const cells = block.rows.map((row) => row.cells);
  const [head = '', ...rows] = aligned([block.head.map((title) => title.toUpperCase()), ...cells]);
  return [
    { text: head, tone: 'quiet' },
    ...rows.map((text, i): ViewLine => ({ text, tone: block.rows[i]?.tone ?? 'plain' })),
  ];
}

export const textTable = (
  head: readonly string[],
  rows: readonly (readonly string[])[],
): readonly ViewLine[] =>
  linesOf({ kind: 'table', head, rows: rows.map((cells) => ({ cells, tone: 'plain' })) });
