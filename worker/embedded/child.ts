import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { RollgateError } from '../../core/index.js';
import { logFile } from './state.js';

export const isAlive = (child: ChildProcess): boolean =>
  child.pid !== undefined && child.exitCode === null && child.signalCode === null;

export async function stopChild(child: ChildProcess, graceMs: number): Promise<void> {
  if (!isAlive(child)) return;
  const timer = setTimeout(() => child.kill('SIGKILL'), graceMs);
  child.kill('SIGTERM');
  await once(child, 'exit');
  clearTimeout(timer);
}

export const startTimeoutMs = 120_000;

export const startError = (component: string, directory: string): RollgateError =>
  new RollgateError(
    'TEMPORAL_UNREACHABLE',
    `could not start the embedded ${component}`,
    `Check ${logFile(directory)} for the cause, then repeat this command.`,
  );

/** The supervisor's standard error is the log file. */
export const log = (message: string): void =>
  void process.stderr.write(`${new Date().toISOString()} ${message}\n`);
