import { escapeIdentifier } from 'pg';
import { asText, rowHash, type TableColumn, type TableScan } from './row-hash.js';

/** The display text of a column value, with the length and hash of the whole value. */
interface ShownValue {
  /** The text, truncated unless the column is part of the key, or `null` for NULL. */
  readonly text: string | null;
  /** The length in characters. */
  readonly length: number | null;
  readonly hash: string;
}

/** A row's CTID (`place`) and its values by column name. */
export interface ShownRow {
  readonly place: string;
  readonly values: ReadonlyMap<string, ShownValue>;
}

/** The maximum number of characters reported for a value. */
const shownLength = 200;

export const truncateValue = (text: string | null): string | null => text?.slice(0, shownLength) ?? null;

export async function rowsByCtid(
  { client, table, columns }: TableScan,
  key: readonly string[],
  ctids: readonly string[],
): Promise<ShownRow[]> {
  const { rows } = await client.query<SelectedRow>(
    `SELECT ${selectList(columns, key)} FROM ONLY ${table} AS t WHERE t.ctid = ANY ($1::tid[])`,
    [ctids],
  );
  return rows.map((row) => toShownRow(row, columns));
}

/**
 * Maps each row from the other cluster to the row with the same key in this table. Keys are compared with
 * their type's equality operator, so that an index can be used and 1.10 matches 1.100. User-defined types are
 * compared as text, because their operators cannot be trusted.
 */
export async function rowsByKey(
  { client, table, columns }: TableScan,
  key: readonly string[],
  otherRows: readonly ShownRow[],
): Promise<ReadonlyMap<ShownRow, ShownRow>> {
  const matches = new Map<ShownRow, ShownRow>();
  const keyColumns = key.flatMap((name) => columns.filter((column) => column.name === name));
  if (otherRows.length === 0 || keyColumns.length === 0 || keyColumns.length < key.length) return matches;
  const keyAliases = keyColumns.map((_, i) => `k${i}`);
  const equal = keyColumns.map((column, i) =>
    column.byText
      ? `${asText(column)} = k.k${i}`
      : `t.${escapeIdentifier(column.name)} = k.k${i}::${column.type}`,
  );
  const { rows } = await client.query<SelectedRow & { wanted: string }>(
    `SELECT k.i::text AS wanted, ${selectList(columns, key)}
       FROM unnest(${keyColumns.map((_, i) => `$${i + 1}::text[]`).join(', ')})
            WITH ORDINALITY AS k (${[...keyAliases, 'i'].join(', ')})
       JOIN ONLY ${table} AS t ON ${equal.join(' AND ')}`,
    key.map((name) => otherRows.map((row) => row.values.get(name)?.text ?? null)),
  );
  for (const row of rows) {
    const otherRow = otherRows[Number(row.wanted) - 1];
    if (otherRow) matches.set(otherRow, toShownRow(row, columns));
  }
  return matches;
}

/**
 * The values are selected as arrays, because three result columns for each table column could exceed the
 * limit.
 */
interface SelectedRow {
  readonly place: string;
  readonly texts: readonly (string | null)[];
  readonly lengths: readonly (number | null)[];
  readonly hashes: readonly string[];
}

function selectList(columns: readonly TableColumn[], key: readonly string[]): string {
  const array = (expression: (column: TableColumn) => string, alias: string, type = 'text'): string =>
    `ARRAY[${columns.map(expression).join(', ')}]::${type}[] AS ${alias}`;
  return [
    't.ctid::text AS place',
    array((c) => (key.includes(c.name) ? asText(c) : `left(${asText(c)}, ${shownLength})`), 'texts'),
    array((c) => `length(${asText(c)})`, 'lengths', 'int'),
    array((c) => `${rowHash([c])}::text`, 'hashes'),
  ].join(', ');
}

function toShownRow(
  { place, texts, lengths, hashes }: SelectedRow,
  columns: readonly TableColumn[],
): ShownRow {
  const values = columns.map(({ name }, i): [string, ShownValue] => [
    name,
    { text: texts[i] ?? null, length: lengths[i] ?? null, hash: hashes[i] ?? '' },
  ]);
  return { place, values: new Map(values) };
}

/**
 * Formats two different values. If their truncated texts are equal, their lengths and hashes are appended.
 */
export function formatDifference(
  first: ShownValue | undefined,
  second: ShownValue | undefined,
): [string | null, string | null] {
  const [a, b] = [truncateValue(first?.text ?? null), truncateValue(second?.text ?? null)];
  return a === b ? [withHash(first), withHash(second)] : [a, b];
}

function withHash(value: ShownValue | undefined): string | null {
  if (value === undefined || value.text === null) return null;
  const suffix = ` … (${value.length ?? 0} characters, hash ${value.hash})`;
  return value.text.slice(0, shownLength - suffix.length) + suffix;
}
