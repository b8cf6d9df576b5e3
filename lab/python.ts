import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { errorCode } from '../util/errors.js';

/**
 * Returns the real path of the Python interpreter. `python3` may be a version manager's shim, which takes
 * longer to start than an adapter takes to run.
 * @throws Error if Python 3 is not installed
 */
export async function findPython(system: string): Promise<string> {
  try {
    return (await promisify(execFile)('python3', ['-c', 'import sys; print(sys.executable)'])).stdout.trim();
  } catch (error) {
    const reason = errorCode(error) === 'ENOENT' ? '"python3" is not on the PATH' : String(error);
    throw new Error(
      `the adapter of ${system} is written in Python 3, and ${reason}: install it and try again`,
      {
        cause: error,
      },
    );
  }
}
