import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { errorCode } from '../adapters/util/errors.js';
import { cacheArtifact } from './artifact-cache.js';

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

/**
 * Returns the interpreter of a cached virtual environment that has pinned packages from PyPI. Run it with `-B`,
 * because new bytecode files would invalidate the cache.
 */
export async function pythonWith(name: string, version: string, ...requirements: string[]): Promise<string> {
  const run = promisify(execFile);
  const python = (await run('python3', ['--version'])).stdout.trim().replace(' ', '-');
  const { directory } = await cacheArtifact(
    [python, name, version, ...requirements].join('-').replaceAll('==', '-'),
    async (to) => {
      await run('python3', ['-m', 'venv', '--copies', to]);
      await run(join(to, 'bin', 'python'), [
        '-m',
        'pip',
        'install',
        '--only-binary=:all:',
        `${name}==${version}`,
        ...requirements,
      ]);
    },
  );
  return join(directory, 'bin', 'python');
}
