import { aligned, formatCount } from '../../core/format.js';

/*
 * A table model that is independent of the output format, so that the text and HTML reports can share table
 * definitions.
 */

/** Text that the HTML report highlights. The text report prints it without styling. */
export interface StyledText {
  readonly text: string;
  readonly tag: 'b' | 'code' | 'span';
  readonly classes?: string;
  /** The ID of the element that the text links to. */
  readonly anchor?: string;
  /** A remark that follows the text in HTML, and ends the row in a text table. */
  readonly note?: string;
}

/** A number is a count. A cell that is undefined or false is empty. */
export type Cell = StyledText | string | number | undefined | false;

/** The cells of a table row by column title. The first row determines which columns a table has. */
export type Row = Readonly<Record<string, Cell>>;

export const bold = (text: string): StyledText => ({ text, tag: 'b' });

export const code = (text: string): StyledText => ({ text, tag: 'code' });

/** A status label. `color` is a class from `html/styles/status.css`. */
export const chip = (color: string, text: string, note?: string): StyledText => ({
  text,
  tag: 'span',
  classes: `chip ${color}`,
  note,
});

export const lostCount = (lost: number): Cell =>
  lost > 0 ? { text: formatCount(lost), tag: 'b', classes: 'bad' } : lost;

/** To fit a terminal, the table includes only the columns in `titles`. */
export function textTable(rows: readonly Row[], titles: readonly string[]): string[] {
  const [first] = rows;
  if (!first) return [];
  const columns = titles.filter((title) => title in first);
  const body = rows.map((row) => {
    const cells = columns.map((title) => row[title]);
    const notes = cells.flatMap((cell) => (typeof cell === 'object' ? (cell.note ?? []) : []));
    return [...cells.map(cellText), ...notes];
  });
  return aligned([columns.map((title) => title.toUpperCase()), ...body]);
}

function cellText(cell: Cell): string {
  if (cell === undefined || cell === false) return '';
  return typeof cell === 'object' ? cell.text : String(cell);
}
