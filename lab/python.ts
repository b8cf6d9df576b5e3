import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { errorCode } from '../util/errors.js';

/**
 * @returns the interpreter itself: `python3` may be a script of a version manager, which takes longer than an adapter
 * @throws Error when there is no Python 3
 */
export async function findPython(adapterOf: string): Promise<string> {
  try {
    return (await promisify(execFile)('python3', ['-c', 'import sys; print(sys.executable)'])).stdout.trim();
  } catch (error) {
    const why = errorCode(error) === 'ENOENT' ? 'there is no program "python3" on the PATH' : String(error);
    throw new Error(
      `the adapter of ${adapterOf} is written in Python 3, and ${why}: install it and try again`,
      {
        cause: error,
      },
    );
  }
}
