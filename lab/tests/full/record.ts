import { readFileSync, writeFileSync } from 'node:fs';
import { inCheckout } from '../../checkout.js';
import { type FileResult, hasPassed } from '../results.js';
import { selectJobs } from './jobs.js';

/* The committed record of each file's last pass. Slices are planned from it, and can resume from it on another host. */

interface Pass {
  readonly seconds: number;
  readonly commit: string;
}

const path = inCheckout('test/last-passed.json');

export const readRecord = (): Partial<Record<string, Pass>> =>
  JSON.parse(readFileSync(path, 'utf8')) as Record<string, Pass>;

/** Adds the files that passed, and removes those that no longer exist. */
export function updateRecord(commit: string, results: readonly FileResult[]): void {
  const record = readRecord();
  for (const { file, ms } of results.filter(hasPassed))
    record[file] = { seconds: Math.ceil(ms / 1000), commit };
  const lines = selectJobs(inCheckout(), [])
    .filter(({ file }) => file in record)
    .map(({ file }) => `  ${JSON.stringify(file)}: ${JSON.stringify(record[file])}`);
  writeFileSync(path, `{\n${lines.sort().join(',\n')}\n}\n`);
}
