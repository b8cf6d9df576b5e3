import { createHash } from 'node:crypto';
import { appendFileSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { inCheckout } from '../../checkout.js';
import { cacheDirectory } from '../../find-binary.js';
import { type FileResult, readResults } from '../results.js';

/* The state that lets `test:full` resume. It is kept outside the checkout, so that `git clean` does not discard hours of results. */

function directory(name: string): string {
  const path = join(cacheDirectory(), 'tests', name);
  mkdirSync(path, { recursive: true });
  return path;
}

interface Pin {
  readonly commit: string | undefined;
  set(commit: string): void;
  clear(): void;
}

/** The commit of an unfinished run. Each selection of files has its own, so a quick run does not disturb a long one. */
export function pinOf(selection: unknown): Pin {
  const key = createHash('sha256')
    .update(JSON.stringify([inCheckout(), selection]))
    .digest('hex');
  const path = join(directory('pins'), key);
  return {
    commit: existsSync(path) ? readFileSync(path, 'utf8') : undefined,
    set: (commit) => writeFileSync(path, commit),
    clear: () => rmSync(path, { force: true }),
  };
}

export interface ResultStore {
  read(): FileResult[];
  add(result: FileResult): void;
  logOf(file: string): string;
}

export function resultsOf(commit: string): ResultStore {
  const base = directory(`${commit}-node-${process.version}`);
  const path = join(base, 'results.jsonl');
  return {
    read: () => readResults(path),
    add: (result) => appendFileSync(path, `${JSON.stringify(result)}\n`),
    logOf: (file) => join(base, `${file.replace(/^test\/|\.test\.ts$/g, '').replaceAll('/', '-')}.log`),
  };
}
