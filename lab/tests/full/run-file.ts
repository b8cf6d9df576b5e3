import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { duration } from '../../../core/format.js';
import { createSweptDirectory } from '../../sweep.js';
import { type FileResult, readResults } from '../results.js';
import { vitestCommand } from '../vitest-command.js';
import { fileLimitMs, type Job } from './jobs.js';

/** Runs one file in the checkout at `root`. Its duration includes the startup of Vitest and of its hosts. */
export async function runFile(
  { part, file }: Job,
  root: string,
  logPath: string,
  limitMs = fileLimitMs,
): Promise<FileResult> {
  const started = performance.now();
  const log = await open(logPath, 'w');
  const temporary = createSweptDirectory();
  try {
    const resultsPath = join(temporary.path, 'results.jsonl');
    const [command, ...args] = vitestCommand(part, [file], root);
    const child = spawn(command, args, {
      cwd: root,
      stdio: ['ignore', log.fd, log.fd],
      env: { ...process.env, ...temporary.env, NO_COLOR: '1', ROLLGATE_TEST_RESULTS: resultsPath },
      timeout: limitMs,
      killSignal: 'SIGKILL',
    });
    await once(child, 'exit');
    const reported = readResults(resultsPath).findLast((result) => result.file === file);
    const failures = [...(reported?.failures ?? [])];
    if (child.killed) failures.push(`${file}: exceeded the limit of ${duration(limitMs)}`);
    if (failures.length === 0 && (child.exitCode !== 0 || !reported))
      failures.push(
        `${file}: ended with ${child.signalCode ?? `exit code ${child.exitCode ?? ''}`} outside of a test`,
      );
    const ms = Math.round(performance.now() - started);
    return { file, passed: 0, skipped: 0, retries: [], ...reported, ms, failures };
  } finally {
    await Promise.all([log.close(), temporary.sweep()]);
  }
}
