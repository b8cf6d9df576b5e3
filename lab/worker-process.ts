import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { openSync } from 'node:fs';
import { join } from 'node:path';
import { RollgateError, type RunState } from '../core/index.js';
import { inCheckout } from './checkout.js';

export interface WorkerProcess {
  /** Process ids of all workers so far, the living one last. */
  readonly pids: readonly number[];
  /** SIGKILL, as a crash would; the supervisor starts it again. */
  kill(): void;
  /** Let it end by itself and do not start it again. */
  stop(): Promise<void>;
}

/**
 * A worker in a process of its own that is started again whenever it dies, as a service manager would.
 *
 * @param options.log file for its stderr
 * @param options.build where they were built; default this checkout
 * @param options.firstBuild where the first one was built instead
 */
export function superviseWorker(options: {
  readonly env: Readonly<Record<string, string>>;
  readonly log: string;
  readonly build?: string;
  readonly firstBuild?: string;
  readonly onDeath?: (signal: string) => void;
  readonly onStart?: (pid: number) => void;
}): WorkerProcess {
  const log = openSync(options.log, 'a');
  const pids: number[] = [];
  let stopping = false;
  let child: ChildProcess = start();

  function start(): ChildProcess {
    const build = (pids.length === 0 ? options.firstBuild : undefined) ?? options.build ?? inCheckout();
    // Tests import the source, and run the built worker too.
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
      // A worker that cannot start at all must not be started a thousand times a minute.
      setTimeout(
        () => {
          if (!stopping) child = start();
        },
        signal === 'SIGKILL' ? 0 : 1000,
      );
    });
    return started;
  }

  return {
    pids,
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

/** The state of a run or a train, unless no worker is alive to answer. */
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
