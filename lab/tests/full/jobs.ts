import { filesOf, type Part, parts } from '../parts.js';

/** One test file of `test:full`, which runs in a Vitest process of its own. */
export interface Job {
  readonly part: Part;
  readonly file: string;
}

/** A file that runs for longer fails. Split it or make it faster. */
export const fileLimitMs = 30 * 60_000;

/**
 * @param filters names of parts, or prefixes of paths. An empty list selects all files.
 * @throws Error if a filter selects nothing
 */
export function selectJobs(root: string, filters: readonly string[]): Job[] {
  const fullParts = parts.filter(({ tier }) => tier === 'full');
  const all = fullParts.flatMap((part) => filesOf(part, root).map((file) => ({ part, file })));
  const matches = ({ part, file }: Job, filter: string): boolean =>
    part.name === filter || (filter.includes('/') && file.startsWith(filter));
  const unknown = filters.find((filter) => !all.some((job) => matches(job, filter)));
  if (unknown !== undefined) {
    throw new Error(
      `"${unknown}" selects no committed file of test:full. Give a path that starts with test/, or one of these parts: ${fullParts.map(({ name }) => name).join(', ')}.`,
    );
  }
  return all.filter((job) => filters.length === 0 || filters.some((filter) => matches(job, filter)));
}
