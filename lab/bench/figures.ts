/* Statistics and number formats for benchmark output. */

/** Returns the median, or NaN for an empty list. */
export function median(values: readonly number[]): number {
  const sorted = [...values].sort((a, b) => a - b);
  const at = (index: number): number => sorted[Math.floor(index)] ?? Number.NaN;
  return (at((sorted.length - 1) / 2) + at(sorted.length / 2)) / 2;
}

/** Formats the median, maximum and count of a list of durations. */
export const formatDurations = (ms: readonly number[]): string =>
  `p50 ${Math.round(median(ms))} ms   max ${Math.round(Math.max(...ms))} ms   of ${ms.length}`;

/** Formats a rate in thousands of rows per second. */
export const rate = (rowsPerSecond: number): string => `${Math.round(rowsPerSecond / 1000)}k rows/s`;
