import { randomBytes } from 'node:crypto';
import {
  chmod,
  lstat,
  mkdir,
  mkdtemp,
  readFile,
  realpath,
  rename,
  rm,
  stat,
  writeFile,
} from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { digestDirectory, fingerprintDirectory } from '../adapters/hosts/artifact-digest.js';
import { ifExists } from '../adapters/util/errors.js';

export interface CachedArtifact {
  readonly directory: string;
  readonly sha256: string;
}

const prepared = new Map<string, Promise<CachedArtifact>>();

/**
 * Returns a cached artifact, building it on first use. The digest is verified again whenever a file's
 * metadata has changed. Concurrent builds in different processes are safe.
 * @param name the cache key, which must change whenever an input changes
 * @param make creates the artifact as a new directory at its first argument. The second argument is the
 * artifact's final path.
 */
export function cacheArtifact(
  name: string,
  make: (to: string, cached: string) => Promise<void>,
): Promise<CachedArtifact> {
  const known = prepared.get(name);
  if (known) return known;
  const pending = findOrMake(name, make);
  prepared.set(name, pending);
  // Do not cache a failure, so that the next call retries.
  pending.catch(() => prepared.delete(name));
  return pending;
}

async function findOrMake(
  name: string,
  make: (to: string, cached: string) => Promise<void>,
): Promise<CachedArtifact> {
  const cached = join(await cacheRoot(), name);
  // Check this first, so that an artifact that another process has just finished is not mistaken for a
  // damaged one.
  const existed = await exists(cached);
  const present = await readVerified(cached);
  if (present) return present;
  // An existing entry is damaged, for example by a temporary file cleaner. Rename it first, so that no
  // process sees it partially removed.
  const damaged = `${cached}.damaged-${randomBytes(6).toString('hex')}`;
  if (existed) {
    await rename(cached, damaged);
    await rm(damaged, { recursive: true, force: true });
  }

  const partial = `${cached}.partial-${randomBytes(6).toString('hex')}`;
  try {
    await mkdir(partial, { mode: 0o755 });
    await make(join(partial, 'artifact'), join(cached, 'artifact'));
    await writeFile(join(partial, 'sha256'), await digestDirectory(join(partial, 'artifact')));
    await rename(partial, cached).catch(async (error: unknown) => {
      // If another process finished first, use its equivalent artifact.
      if (!(await exists(cached))) throw error;
    });
  } finally {
    await rm(partial, { recursive: true, force: true });
  }
  const built = await readVerified(cached);
  if (!built) throw new Error(`${cached} failed digest verification immediately after it was built`);
  return built;
}

async function readVerified(cached: string): Promise<CachedArtifact | undefined> {
  const sha256 = await ifExists(readFile(join(cached, 'sha256'), 'utf8'));
  const directory = join(cached, 'artifact');
  if (sha256 === undefined || !(await exists(directory))) return undefined;
  const stamp = join(cached, 'verified');
  const fingerprint = `${sha256} ${await fingerprintDirectory(directory)}`;
  if ((await ifExists(readFile(stamp, 'utf8'))) !== fingerprint) {
    if ((await digestDirectory(directory)) !== sha256) return undefined;
    await writeFile(stamp, fingerprint);
  }
  return { directory, sha256 };
}

async function exists(path: string): Promise<boolean> {
  return (await ifExists(stat(path))) !== undefined;
}

/**
 * The user that runs sample servers, or `undefined` for the current user. PostgreSQL refuses to run as root,
 * so root uses `nobody`, which exists on every Unix system.
 */
export const sampleUser: string | undefined = process.getuid?.() === 0 ? 'nobody' : undefined;

/** Returns the temporary directory, or `/tmp` if `sampleUser` cannot access it. */
async function temporaryRoot(preferred = tmpdir()): Promise<string> {
  const root = await realpath(preferred);
  if (sampleUser === undefined || (await isReachableByAll(root))) return root;
  return realpath('/tmp');
}

/** Creates a temporary directory that `sampleUser` can access. The caller must remove it. */
export async function newReachableDirectory(prefix: string): Promise<string> {
  const directory = await mkdtemp(join(await temporaryRoot(), prefix));
  await chmod(directory, 0o755);
  return directory;
}

/**
 * Returns this user's artifact cache, under `ROLLGATE_PROGRAMS` or the temporary directory. Its name is
 * predictable, so it must be owned by this user and not be writable by others.
 */
async function cacheRoot(): Promise<string> {
  const uid = process.getuid?.() ?? 0;
  const path = join(await temporaryRoot(process.env.ROLLGATE_PROGRAMS), `rollgate-dev-${uid}`);
  await mkdir(path, { mode: 0o755 }).catch(async (error: unknown) => {
    if ((await lstat(path).catch(() => undefined)) === undefined) throw error;
  });
  const stats = await lstat(path);
  if (!stats.isDirectory() || stats.uid !== uid || (stats.mode & 0o022) !== 0) {
    throw new Error(`${path} is not a directory of uid ${uid} that only this user can write to; remove it`);
  }
  await chmod(path, 0o755);
  return path;
}

/** @throws Error if `sampleUser` cannot access the directory */
export async function requireReachable(directory: string): Promise<void> {
  if (sampleUser === undefined || (await isReachableByAll(directory))) return;
  throw new Error(
    `PostgreSQL would run as ${sampleUser}, which cannot access ${directory}: choose a directory that all users can access, such as one below /tmp`,
  );
}

async function isReachableByAll(path: string): Promise<boolean> {
  if (((await stat(path)).mode & 0o001) === 0) return false;
  return dirname(path) === path || isReachableByAll(dirname(path));
}
