import { type ChildProcess, spawn } from 'node:child_process';
import { statSync } from 'node:fs';
import { RollgateError } from '../../core/index.js';
import { isAlive, log, startError, startTimeoutMs, stopChild } from './child.js';
import type { Caller, Failure } from './protocol.js';

/** The second worker takes over a switchover if the first one crashes. */
const workerCount = 2;

export interface Pool extends Caller {
  children: ChildProcess[];
  readonly restartKey: string;
}

/** The first message starts a worker. Later messages update its environment and working directory. */
export interface WorkerMessage extends Pick<Caller, 'setup' | 'env'> {
  readonly directory: string;
  readonly address: string;
}

/** Identifies everything that a worker reads only at startup. */
export function restartKeyOf({ setup: { plugins, codec }, installation, env }: Caller): string {
  const files = [installation.entry, ...[plugins, codec ?? []].flat().map((url) => new URL(url))];
  const changedAt = files.map((file) => statSync(file, { throwIfNoEntry: false })?.ctimeMs);
  const variables = Object.entries(env).filter(([name]) => /^(NODE_|ROLLGATE_HISTORY_CHECKER$)/.test(name));
  return JSON.stringify([plugins, codec, installation, changedAt, variables.sort()]);
}

export const isComplete = (pool: Pool): boolean => pool.children.filter(isAlive).length === workerCount;

/** Starts the missing workers, and waits until every worker has the pool's environment. */
export async function syncWorkers(pool: Pool, directory: string, address: string): Promise<void> {
  const { setup, env, installation } = pool;
  pool.children = pool.children.filter(isAlive);
  while (pool.children.length < workerCount) {
    const child = spawn(installation.node, [installation.entry], {
      env,
      stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
    });
    child.on('error', (error) => log(error.message));
    child.on('exit', (code, signal) =>
      log(`Worker ${String(child.pid)} exited with ${String(signal ?? code)}`),
    );
    pool.children.push(child);
  }
  const failures = await Promise.all(
    pool.children.map((child) => deliver(child, { setup, env, directory, address })),
  );
  const failure = failures.find((error) => error !== undefined);
  if (failure) throw new RollgateError(failure.code, failure.message, failure.remedy);
}

async function deliver(child: ChildProcess, message: WorkerMessage): Promise<Failure | undefined> {
  const failure = await new Promise<Failure | undefined>((resolve) => {
    const onReply = ({ error }: { error?: Failure }): void => {
      clearTimeout(timer);
      child.off('message', onReply).off('close', onSilence);
      resolve(error);
    };
    const onSilence = (): void => onReply({ error: startError('workers', message.directory) });
    const timer = setTimeout(onSilence, startTimeoutMs);
    child.on('message', onReply).on('close', onSilence).send(message);
  });
  if (failure) await stopChild(child, 0);
  return failure;
}

export async function stopWorkers(pool: Pool, graceMs: number): Promise<void> {
  await Promise.all(pool.children.map((child) => stopChild(child, graceMs)));
}
