import { execFile } from 'node:child_process';
import { access, constants } from 'node:fs/promises';
import { delimiter, join } from 'node:path';
import { promisify } from 'node:util';

/* Locates installed and cached binaries for the lab's tools. */

const run = promisify(execFile);

export { cacheDirectory } from '../worker/embedded/state.js';

/** Returns the first working binary with this name on the PATH, or `undefined` if there is none. */
export async function onPath(name: string): Promise<string | undefined> {
  for (const directory of (process.env['PATH'] ?? '').split(delimiter)) {
    const candidate = join(directory, name);
    if (directory !== '' && (await isRunnable(candidate))) return candidate;
  }
  return undefined;
}

/** Returns true if `binary --version` succeeds. */
export async function isRunnable(binary: string): Promise<boolean> {
  try {
    await access(binary, constants.X_OK);
    await run(binary, ['--version'], { timeout: 30_000 });
    return true;
  } catch {
    // The binary is missing or broken. The caller tries its next source and reports the last failure.
    return false;
  }
}
