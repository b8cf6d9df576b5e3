import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, mkdtempSync, realpathSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { inCheckout } from './checkout.js';

interface SweptDirectory {
  readonly path: string;
  /** The variables that make a process keep its temporary files in the directory. */
  readonly env: Readonly<Record<string, string>>;
  /** Performs the cleanup immediately. */
  readonly sweep: () => Promise<void>;
}

/**
 * Creates a temporary directory and starts a detached cleanup process. When this process exits, even by
 * SIGKILL, the cleanup process kills the processes that use the directory and removes it.
 */
export function createSweptDirectory(): SweptDirectory {
  const systemTmp = realpathSync(tmpdir());
  const path = mkdtempSync(join(systemTmp, 'rollgate-'));
  // If the tests run as root, the servers run as another user and need access.
  chmodSync(path, 0o755);
  const sweeper = spawn(process.execPath, [inCheckout('test/setup/sweep.mjs'), path], {
    stdio: ['pipe', 'ignore', 'inherit'],
    detached: true,
  });
  const swept = once(sweeper, 'exit');
  return {
    path,
    // Keep the artifact cache outside of the new directory, so that later runs can reuse it.
    env: { ROLLGATE_PROGRAMS: process.env['ROLLGATE_PROGRAMS'] ?? systemTmp, TMPDIR: path },
    async sweep() {
      sweeper.stdin.end();
      await swept;
    },
  };
}

/**
 * Points this process's `TMPDIR` at a swept directory.
 * @returns a function that performs the cleanup immediately
 */
export function sweepAfterwards(): () => Promise<void> {
  const { env, sweep } = createSweptDirectory();
  Object.assign(process.env, env);
  return sweep;
}
