import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, mkdtempSync, realpathSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { inCheckout } from './checkout.js';

/**
 * Points `TMPDIR` at a new directory and starts a detached cleanup process. When this process exits, even by
 * SIGKILL, the cleanup process kills the servers left in that directory and removes it.
 * @returns a function that performs the cleanup immediately
 */
export function sweepAfterwards(): () => Promise<void> {
  const systemTmp = realpathSync(tmpdir());
  const directory = mkdtempSync(join(systemTmp, 'rollgate-'));
  // If the tests run as root, the servers run as another user and need access.
  chmodSync(directory, 0o755);
  const sweep = spawn(process.execPath, [inCheckout('test/setup/sweep.mjs'), directory], {
    stdio: ['pipe', 'ignore', 'inherit'],
    detached: true,
  });
  // Keep the artifact cache outside of the new directory, so that later runs can reuse it.
  process.env['ROLLGATE_PROGRAMS'] = systemTmp;
  process.env['TMPDIR'] = directory;
  return async () => {
    const swept = once(sweep, 'exit');
    sweep.stdin.end();
    await swept;
  };
}
