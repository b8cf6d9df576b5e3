import { mkdir, readdir, readlink, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { succeedsUnless } from '../../adapters/hosts/local/durable-file.js';
import { inspectProcess } from '../../adapters/hosts/local/process-facts.js';
import { errorCode } from '../../adapters/util/errors.js';

/** Returns a token that differs for every process that ever has this PID, or undefined if this user has none. */
export async function processToken(pid: number): Promise<string | undefined> {
  try {
    process.kill(pid, 0);
  } catch (error) {
    if (['ESRCH', 'EPERM'].includes(errorCode(error) ?? '')) return undefined;
    throw error;
  }
  return (await inspectProcess(pid))?.token;
}

/**
 * Makes this process the only supervisor until it exits. Returns false if another process has the lock.
 *
 * Node.js has no `flock`, and replacing a stale lock file is not atomic. Each supervisor therefore creates the next
 * numbered symbolic link, which only one of several competing processes can do.
 */
export async function tryLock(directory: string): Promise<boolean> {
  const locks = join(directory, 'locks');
  await mkdir(locks, { recursive: true });
  const latest = (await readdir(locks)).reduce((max, name) => Math.max(max, Number(name) || 0), 0);
  const identityOf = async (pid: number): Promise<string> => `${pid} ${(await processToken(pid)) ?? ''}`;
  if (latest > 0) {
    const owner = await readlink(join(locks, String(latest)));
    if (owner === (await identityOf(parseInt(owner, 10)))) return false;
  }
  return succeedsUnless('EEXIST', symlink(await identityOf(process.pid), join(locks, String(latest + 1))));
}
