import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { openSync } from 'node:fs';
import { join } from 'node:path';
import { RollgateError, type RunState } from '../core/index.js';
import { inCheckout } from './checkout.js';

export interface WorkerProcess {
  /** The PIDs of all workers started so far. The last one is the current worker. */
  readonly pids: readonly number[];
  /** Returns false between the exit of a worker and its restart. */
  readonly isRunning: () => boolean;
  /** Simulates a crash with SIGKILL. The supervisor restarts the worker. */
  kill(): void;
  /** Stops the worker without restarting it. Sends SIGKILL if it has not exited after 25 seconds. */
  stop(): Promise<void>;
}

/**
 * Runs a worker in a child process and restarts it whenever it exits, as a service manager would.
 * @param options.log the file for the worker's output
 * @param options.build the build directory, by default this checkout
 * @param options.firstBuild overrides `build` for the first worker only
 * @param options.restartAfterMs the delay before a worker is restarted after SIGKILL, by default none
 */
export function superviseWorker(options: {
  readonly env: Readonly<Record<string, string>>;
  readonly log: string;
  readonly build?: string;
  readonly firstBuild?: string;
  readonly restartAfterMs?: number;
  readonly onDeath?: (signal: string) => void;
  readonly onStart?: (pid: number) => void;
}): WorkerProcess {
  const log = openSync(options.log, 'a');
  const pids: number[] = [];
  let stopping = false;
  let child = start();

  function start(): ChildProcess {
    const build = (pids.length === 0 ? options.firstBuild : undefined) ?? options.build ?? inCheckout();
    // The worker always runs from `dist`, even if a test imports this module from source.
    const entry = join(build, 'dist/lab/worker-main.js');
    const started = spawn(process.execPath, [entry], {
      stdio: ['ignore', log, log],
      env: { ...process.env, ...options.env },
    });
    if (started.pid !== undefined) {
      pids.push(started.pid);
      options.onStart?.(started.pid);
    }
    started.once('exit', (code, signal) => {
      if (stopping) return;
      options.onDeath?.(signal ?? `exit code ${code ?? '?'}`);
      // Delay the restart, so that a worker that fails at startup does not cause a tight loop.
      setTimeout(
        () => {
          if (!stopping) child = start();
        },
        signal === 'SIGKILL' ? (options.restartAfterMs ?? 0) : 1000,
      );
    });
    return started;
  }

  return {
    pids,
    isRunning: () => child.exitCode === null && child.signalCode === null,
    kill: () => void child.kill('SIGKILL'),
    stop: async () => {
      stopping = true;
      if (child.exitCode !== null || child.signalCode !== null) return;
      const ended = once(child, 'exit');
      child.kill('SIGTERM');
      const forced = setTimeout(() => child.kill('SIGKILL'), 25_000);
      await ended;
      clearTimeout(forced);
    },
  };
}

/** Returns the state of a run or release train, or `undefined` if no worker responds. */
export async function statusOrNothing<S = RunState>(handle: {
  status(): Promise<S>;
}): Promise<S | undefined> {
  try {
    return await handle.status();
  } catch (error) {
    if (error instanceof RollgateError && error.retryable) return undefined;
    throw error;
  }
}
