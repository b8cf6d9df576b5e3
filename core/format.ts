// Nothing here depends on the locale, so workflow code can use it.

const durationUnits = [
  ['h', 3_600_000],
  ['m', 60_000],
  ['s', 1000],
] as const;

/** Formats a configured duration exactly, in the syntax of configuration files: `250ms`, `90s`, `2h`. */
export function duration(ms: number): string {
  const unit = ms > 0 ? durationUnits.find(([, size]) => ms % size === 0) : undefined;
  return unit ? `${ms / unit[1]}${unit[0]}` : `${ms}ms`;
}

/** Formats a measured duration with limited precision: `312 ms`, `14.2 s`, `3 min 5 s`, `2 d 4 h`. */
export function formatMs(ms: number): string {
  if (ms < 1000) return `${Math.round(ms)} ms`;
  if (ms < 60_000) return `${(Math.floor(ms / 100) / 10).toFixed(1)} s`;
  const seconds = Math.floor(ms / 1000);
  const minutes = Math.floor(seconds / 60);
  const hours = Math.floor(minutes / 60);
  if (hours === 0) return `${minutes} min ${seconds % 60} s`;
  return hours < 24 ? `${hours} h ${minutes % 60} min` : `${Math.floor(hours / 24)} d ${hours % 24} h`;
}

/** Formats a size in binary units: `812 B`, `236.0 KiB`, `1.4 GiB`. */
export function formatBytes(bytes: number): string {
  if (bytes < 1024) return `${Math.round(bytes)} B`;
  const power = Math.min(4, Math.floor(Math.log2(bytes) / 10));
  return `${(bytes / 1024 ** power).toFixed(1)} ${['KiB', 'MiB', 'GiB', 'TiB'][power - 1] ?? ''}`;
}

/** Formats an integer with thousands separators: `31,204`. */
export const formatCount = (count: number): string => String(count).replaceAll(/\B(?=(\d{3})+(?!\d))/g, ',');

export const plural = (count: number, singular: string, pluralForm = `${singular}s`): string =>
  count === 1 ? singular : pluralForm;

/** Formats a count with its noun: `1 row`, `1,200 rows`. */
export const counted = (count: number, singular: string, pluralForm?: string): string =>
  `${formatCount(count)} ${plural(count, singular, pluralForm)}`;

/** Lists at most `limit` names and counts the rest: `a, b and 3 more`. */
export function listed(names: readonly string[], limit = 10): string {
  const omitted = names.length - limit;
  return names.slice(0, limit).join(', ') + (omitted > 0 ? ` and ${omitted} more` : '');
}

/** Formats names as a subject with its verb: `pg-1 is`, or `pg-1, pg-2 and pg-3 are`. */
export const namesAre = (names: readonly string[]): string =>
  names.length > 1
    ? `${names.slice(0, -1).join(', ')} and ${names.at(-1) ?? ''} are`
    : `${names.join('')} is`;

export function aligned(rows: readonly (readonly string[])[]): string[] {
  const widths = (rows[0] ?? []).map((_, column) => Math.max(...rows.map((r) => (r[column] ?? '').length)));
  return rows.map((row) =>
    row
      .map((cell, i) => cell.padEnd(widths[i] ?? 0))
      .join('  ')
      .trimEnd(),
  );
}

/** Do not use this for text that may start with a name. */
export const capitalized = (text: string): string => `${text.charAt(0).toUpperCase()}${text.slice(1)}`;

export const replicationName = (direction: string): string =>
  direction === 'forward' ? 'forward replication' : 'reverse replication';

export const joinSections = (sections: readonly (readonly string[])[]): string =>
  sections
    .filter((lines) => lines.length > 0)
    .map((lines) => lines.join('\n'))
    .join('\n\n');
