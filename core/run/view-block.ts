/** How much a line matters; each place shows it in its own way. */
export type Tone = 'title' | 'plain' | 'quiet' | 'good' | 'busy' | 'attention' | 'bad';

export interface ViewLine {
  readonly text: string;
  readonly tone: Tone;
}

/** Lines that belong together, or a table. */
export type ViewBlock =
  | { readonly kind: 'lines'; readonly lines: readonly ViewLine[] }
  | {
      readonly kind: 'table';
      readonly head: readonly string[];
      readonly rows: readonly { readonly cells: readonly string[]; readonly tone: Tone }[];
    };

export const line = (text: string, tone: Tone = 'plain'): ViewLine => ({ text, tone });

const nodeTones: Readonly<Record<string, Tone>> = { pending: 'plain', complete: 'good', failed: 'bad' };

export const toneOfNode = (status: string): Tone => nodeTones[status] ?? 'busy';
