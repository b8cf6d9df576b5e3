import { join } from 'node:path';
import { InvalidArgumentError, program } from 'commander';
import { counted, formatMs } from '../../../core/format.js';
import { messageOf } from '../../../core/index.js';
import { durationMs, durationPattern } from '../../../core/spec-durations.js';
import { createSweptDirectory } from '../../sweep.js';
import { type FileResult, hasPassed, latestResults, printList } from '../results.js';
import { canRunHere } from '../vitest-command.js';
import { affectedFiles } from './affected.js';
import { type Job, selectJobs } from './jobs.js';
import { build, checkOut, git, resolveCommit } from './pinned-copy.js';
import { pinOf, resultsOf, type ResultStore } from './progress.js';
import { readRecord, updateRecord } from './record.js';
import { runFile } from './run-file.js';
import { runSlice } from './slice.js';

interface Options {
  readonly commit?: string;
  readonly changed?: string | true;
  readonly budget?: number;
  readonly resume?: true;
  readonly jobs: number;
  readonly list?: true;
  readonly record?: true;
}

const exitCodes = { passed: 0, failed: 1, error: 2, unfinished: 3 } as const;
const unmeasuredSeconds = 300;
const record = readRecord();
const expectedMs = ({ file }: Job): number => 1000 * (record[file]?.seconds ?? unmeasuredSeconds);

await program
  .name('npm run test:full --')
  .description('Run the long tests on a copy of a commit, so that work in the checkout can continue.')
  .argument('[filters...]', 'names of parts, or paths of test files and directories')
  .option('--commit <revision>', 'the commit to test (default: that of the resumed run, or HEAD)')
  .option(
    '--changed [base]',
    'select the files that the commits since base affect (default: the upstream branch)',
  )
  .option(
    '--budget <duration>',
    'start only files that should finish in this time; implies --resume',
    parseBudget,
  )
  .option('--resume', 'continue the unfinished run with the same selection, and skip the files that passed')
  .option('--jobs <count>', 'the number of files that run concurrently', parseCount, 2)
  .option('--list', 'print the files that would run, with their expected durations')
  .option('--record', 'write the files that passed on the commit to test/last-passed.json')
  .action(async (filters: string[], options: Options) => {
    const { path, sweep } = createSweptDirectory();
    try {
      process.exitCode = await main(join(path, 'rollgate'), filters, options);
    } catch (error) {
      console.error(`error: ${messageOf(error)}`);
      process.exitCode = exitCodes.error;
    } finally {
      await sweep();
    }
  })
  .parseAsync();

function parseBudget(text: string): number {
  if (!durationPattern.test(text)) throw new InvalidArgumentError('Give a duration, such as 45m or 2h.');
  return durationMs(text);
}

function parseCount(text: string): number {
  if (!/^[1-9]\d*$/.test(text)) throw new InvalidArgumentError('Give a positive integer.');
  return Number(text);
}

async function main(root: string, filters: readonly string[], options: Options): Promise<number> {
  const resumes = options.resume ?? options.budget !== undefined;
  const pin = pinOf([filters, options.changed]);
  const commit = resolveCommit(options.commit ?? (resumes ? pin.commit : undefined) ?? 'HEAD');
  console.log(`Commit ${commit}: ${git('log', '-1', '--format=%s', commit)}`);
  if (git('status', '--porcelain') !== '') console.log('Uncommitted changes are not tested.');
  checkOut(commit, root);
  const selected = onlyChanged(selectJobs(root, filters), root, commit, options.changed);

  const store = resultsOf(commit);
  const ignored = resumes ? 0 : store.read().length;
  const results = (): FileResult[] =>
    [...(resumes ? recordedOn(commit) : []), ...store.read().slice(ignored)].filter((result) =>
      selected.some(({ file }) => file === result.file),
    );
  const before = progressOf(selected, results());
  // A failed file is repeated last, so that it does not use up every slice.
  const pending = [...before.notRun, ...before.failed];
  if (options.list) {
    for (const job of pending) console.log(`${job.file} (${job.part.name}, ${formatMs(expectedMs(job))})`);
  } else if (pending.length > 0) {
    pin.set(commit);
    await runJobs(pending, root, store, options);
  }
  if (options.record) updateRecord(commit, latestResults(store.read()));
  if (options.list) return exitCodes.passed;

  const { notRun, failed } = progressOf(selected, results());
  printSummary(results(), notRun);
  if (notRun.length === 0) pin.clear();
  if (failed.length > 0) return exitCodes.failed;
  return notRun.length > 0 ? exitCodes.unfinished : exitCodes.passed;
}

function onlyChanged(jobs: Job[], root: string, commit: string, base: Options['changed']): Job[] {
  if (base === undefined) return jobs;
  const range = `${resolveCommit(base === true ? '@{upstream}' : base)}...${commit}`;
  const changed = git('diff', '--name-only', '--no-renames', '-z', range).split('\0').filter(Boolean);
  const affected = affectedFiles(
    root,
    jobs.map(({ file }) => file),
    changed,
  );
  return jobs.filter(({ file }) => affected.includes(file));
}

function recordedOn(commit: string): FileResult[] {
  return Object.entries(record).flatMap(([file, pass]) =>
    pass?.commit === commit
      ? { file, ms: pass.seconds * 1000, passed: 0, skipped: 0, failures: [], retries: [] }
      : [],
  );
}

function progressOf(jobs: readonly Job[], results: readonly FileResult[]): { notRun: Job[]; failed: Job[] } {
  const passed = new Map(results.map((result) => [result.file, hasPassed(result)]));
  return {
    notRun: jobs.filter(({ file }) => !passed.has(file)),
    failed: jobs.filter(({ file }) => passed.get(file) === false),
  };
}

async function runJobs(
  jobs: readonly Job[],
  root: string,
  store: ResultStore,
  options: Options,
): Promise<void> {
  const parts = [...new Set(jobs.map(({ part }) => part))].filter(canRunHere);
  build(root, parts);
  console.log(`${counted(jobs.length, 'file')} to run, ${options.jobs} at a time`);
  await runSlice(
    jobs.filter(({ part }) => parts.includes(part)),
    {
      concurrency: options.jobs,
      remainingMs: () => (options.budget ?? Infinity) - performance.now(),
      expectedMs,
      async run(job) {
        const log = store.logOf(job.file);
        const result = await runFile(job, root, log);
        store.add(result);
        const line = `${job.file} (${formatMs(result.ms)})`;
        console.log(hasPassed(result) ? `passed ${line}` : `FAILED ${line}; see ${log}`);
      },
    },
  );
}

function printSummary(results: readonly FileResult[], notRun: readonly Job[]): void {
  const latest = latestResults(results);
  const failures = latest.flatMap((result) => result.failures);
  const earlier = results.flatMap((result) => result.failures).filter((text) => !failures.includes(text));
  printList('Failed before the run was resumed', earlier);
  printList('Failed tests', failures);
  printList(
    'Files that skipped tests',
    latest.filter(({ skipped }) => skipped > 0).map(({ file }) => file),
  );
  printList(
    'Retried tests',
    results.flatMap(({ retries }) => retries),
  );
  const passed = latest.filter(hasPassed).length;
  console.log(`\nFiles: ${passed} passed, ${latest.length - passed} failed, ${notRun.length} NOT RUN`);
  console.log(`Their durations add up to ${formatMs(latest.reduce((sum, { ms }) => sum + ms, 0))}.`);
  if (notRun.length > 0)
    console.log('To continue on the same commit, repeat the command with --resume or --budget.');
}
