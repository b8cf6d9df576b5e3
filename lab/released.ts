import { execFile } from 'node:child_process';
import { mkdir, rm } from 'node:fs/promises';
import { promisify } from 'node:util';
import { messageOf } from '../core/index.js';
import { inCheckout } from './checkout.js';
import { cacheArtifact } from './artifact-cache.js';

const run = promisify(execFile);

/**
 * Builds a past rollgate release from the Git history unless it is cached. Returns the directory that
 * contains its `dist`.
 * @throws Error if the commit is missing, as in a shallow clone
 */
export async function prepareRelease(commit: string, onProgress: (line: string) => void): Promise<string> {
  const { directory } = await cacheArtifact(`rollgate-${commit}`, async (to) => {
    onProgress(`Building rollgate ${commit} (first run only)`);
    await mkdir(to, { mode: 0o755 });
    const archive = `${to}.tar`;
    await run('git', ['archive', '--output', archive, commit], { cwd: inCheckout() }).catch(
      (error: unknown) => {
        throw new Error(
          `commit ${commit} of rollgate is not in ${inCheckout()}: fetch its whole history (git fetch --unshallow), or clone it again without --depth (${messageOf(error)})`,
          { cause: error },
        );
      },
    );
    await run('tar', ['-xf', archive, '-C', to]);
    await rm(archive);
    const npm = (...args: string[]) => run('npm', args, { cwd: to, maxBuffer: 64 * 1024 * 1024 });
    await npm('ci', '--no-audit', '--no-fund', '--prefer-offline');
    await npm('run', 'build');
    await npm('prune', '--omit=dev', '--no-audit', '--no-fund');
  });
  return directory;
}
