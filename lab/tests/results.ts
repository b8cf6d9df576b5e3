import { existsSync, readFileSync } from 'node:fs';

/** One execution of a test file. The results of a part are stored as one JSON line each. */
export interface FileResult {
  readonly file: string;
  readonly ms: number;
  readonly passed: number;
  readonly skipped: number;
  /** Each failed test with its first error, and errors outside of tests. */
  readonly failures: readonly string[];
  /** Each retried test with its first error. */
  readonly retries: readonly string[];
}

export const readResults = (path: string): FileResult[] =>
  (existsSync(path) ? readFileSync(path, 'utf8').split('\n').slice(0, -1) : []).map(
    (line) => JSON.parse(line) as FileResult,
  );

export const latestResults = (results: readonly FileResult[]): FileResult[] => [
  ...new Map(results.map((result) => [result.file, result])).values(),
];

export const hasPassed = ({ failures, skipped }: FileResult): boolean => failures.length + skipped === 0;

/** The files that have failed, have skipped a test, or have not run. */
export function pendingFiles(files: readonly string[], results: readonly FileResult[]): string[] {
  const passed = latestResults(results).filter(hasPassed);
  return files.filter((file) => !passed.some((result) => result.file === file));
}

export function printList(title: string, items: readonly string[]): void {
  if (items.length > 0)
    console.log(`\n${title} (${items.length}):\n${items.map((item) => `  ${item}`).join('\n')}`);
}
