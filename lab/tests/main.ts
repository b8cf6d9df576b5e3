import { execFileSync, spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { Argument, program } from 'commander';
import { inCheckout } from '../checkout.js';
import { filesOf, needsLinux, type Part, parts, type Tier } from './parts.js';
import { type FileResult, latestResults, pendingFiles, printList, readResults } from './results.js';
import { canRunHere, vitestCommand } from './vitest-command.js';

/*
 * The test runner behind `npm test` and `test:ci`. It runs each part (see `parts.ts`) in its own
 * Vitest process and stores results per file, so that `--resume` can skip files that have passed.
 */

interface Options {
  readonly resume?: true;
  readonly list?: true;
}

interface PartResult {
  readonly name: string;
  readonly status: 'passed' | 'FAILED' | 'NOT RUN';
  readonly results: readonly FileResult[];
  readonly pending: readonly string[];
  readonly leftOut: readonly string[];
}

process.chdir(inCheckout());
program
  .name('tests')
  .description('Run a tier of the tests, or the named parts.')
  .addArgument(new Argument('<tier>').choices(['default', 'ci']))
  .addArgument(new Argument('[parts...]').choices(parts.map(({ name }) => name)))
  .option('--resume', 'skip the files that have already passed on the same sources')
  .option('--list', 'print the parts and their files')
  .action(main)
  .parse();

function main(tier: Tier, names: readonly string[], options: Options): void {
  const isInTier = (part: Part): boolean => part.tier === tier || (tier === 'ci' && part.tier === 'default');
  const chosen = parts.filter((part) => (names.length > 0 ? names.includes(part.name) : isInTier(part)));
  if (options.list) {
    for (const part of chosen) printList(part.name, filesOf(part));
    return;
  }
  const directory = inCheckout('.cache/tests', sourceDigest());
  mkdirSync(directory, { recursive: true });
  const pathOf = (part: Part): string => `${directory}/${part.name}.jsonl`;
  if (!options.resume) for (const part of chosen) rmSync(pathOf(part), { force: true });
  const outcomes = chosen.map((part) => runPart(part, pathOf(part)));
  printSummary(outcomes);
  // A contributor's laptop may be unable to run containers. A CI service must run them.
  const mayOmitMachines = tier === 'ci' && !process.env['CI'];
  const isGreen = outcomes.every(
    ({ status }) => status === 'passed' || (status === 'NOT RUN' && mayOmitMachines),
  );
  process.exitCode = isGreen ? 0 : 1;
}

/** Results are valid only for the sources and the Node version that produced them. */
function sourceDigest(): string {
  const hash = createHash('sha256').update(process.version);
  const files = execFileSync('git', ['ls-files', '-zco', '--exclude-standard'], { encoding: 'utf8' });
  for (const file of files.split('\0').sort()) {
    if (statSync(file, { throwIfNoEntry: false })?.isFile()) hash.update(file).update(readFileSync(file));
  }
  return hash.digest('hex').slice(0, 12);
}

function runPart(part: Part, path: string): PartResult {
  const { name } = part;
  const all = filesOf(part);
  if (!canRunHere(part)) {
    return { name, status: 'NOT RUN', results: [], pending: all, leftOut: [] };
  }
  const leftOut = process.platform === 'linux' ? [] : all.filter(needsLinux);
  const files = all.filter((file) => !leftOut.includes(file));
  const toRun = pendingFiles(files, readResults(path));
  console.log(`\nPart ${name}: running ${toRun.length} of ${all.length} test files`);
  const hasSucceeded = toRun.length === 0 || runVitest(part, toRun, path);
  const results = readResults(path);
  const pending = pendingFiles(files, results);
  return {
    name,
    status: hasSucceeded && pending.length === 0 ? 'passed' : 'FAILED',
    results,
    pending,
    leftOut,
  };
}

function runVitest(part: Part, files: readonly string[], path: string): boolean {
  const [command, ...args] = vitestCommand(part, files, inCheckout());
  const env = { ...process.env, ROLLGATE_TEST_RESULTS: path };
  const { error, status } = spawnSync(command, args, { stdio: 'inherit', env });
  if (error) throw error;
  return status === 0;
}

function printSummary(outcomes: readonly PartResult[]): void {
  const all = outcomes.flatMap(({ results }) => results);
  const latest = outcomes.flatMap(({ results }) => latestResults(results));
  const failures = latest.flatMap((result) => result.failures);
  const retries = all.flatMap((result) => result.retries);
  printList(
    'Left out, because these files need Linux',
    outcomes.flatMap(({ leftOut }) => leftOut),
  );
  printList(
    'Files that did not pass or did not run',
    outcomes.flatMap(({ pending }) => pending),
  );
  printList(
    'Failed before the run was resumed',
    all.flatMap((result) => result.failures).filter((text) => !failures.includes(text)),
  );
  printList('Failed tests', failures);
  printList('Retried tests', retries);
  printList(
    'Parts',
    outcomes.map(({ name, status }) => `${name}: ${status}`),
  );
  if (retries.length === 0) console.log('\nNo test was retried.');
  console.log(`${latest.reduce((sum, { passed }) => sum + passed, 0)} passed, ${failures.length} failed`);
}
