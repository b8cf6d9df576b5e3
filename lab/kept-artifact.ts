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
import { digestDirectory } from '../hosts/artifact-digest.js';
import { ifExists } from '../util/errors.js';

export interface KeptArtifact {
  readonly directory: string;
  readonly sha256: string;
}

const prepared = new Map<string, Promise<KeptArtifact>>();

/**
 * An artifact that is costly to make: made once in this user's directory below the temporary one, and digested
 * again by every process that uses it. Processes that make it at the same time do not disturb each other.
 *
 * @param name must change with everything that the artifact depends on
 * @param make makes the artifact as a directory at the path that it is given, where nothing is yet; the second path is
 * where it will be kept
 */
export function keepArtifact(
  name: string,
  make: (to: string, kept: string) => Promise<void>,
): Promise<KeptArtifact> {
  const known = prepared.get(name);
  if (known) return known;
  const keeping = findOrMake(name, make);
  prepared.set(name, keeping);
  // A failure is for its caller; the next one tries again.
  keeping.catch(() => prepared.delete(name));
  return keeping;
}

async function findOrMake(
  name: string,
  make: (to: string, kept: string) => Promise<void>,
): Promise<KeptArtifact> {
  const kept = join(await keptDirectory(), name);
  // Checked first, so that an artifact that another process has just finished is not taken for a damaged one.
  const existed = await isThere(kept);
  const present = await verified(kept);
  if (present) return present;
  // Damaged, e.g. by a cleaner of temporary files. Moved away first, so that nobody meets it half removed.
  const aside = `${kept}.damaged-${randomBytes(6).toString('hex')}`;
  if (existed) {
    await rename(kept, aside);
    await rm(aside, { recursive: true, force: true });
  }

  const partial = `${kept}.partial-${randomBytes(6).toString('hex')}`;
  try {
    await mkdir(partial, { mode: 0o755 });
    await make(join(partial, 'artifact'), join(kept, 'artifact'));
    await writeFile(join(partial, 'sha256'), await digestDirectory(join(partial, 'artifact')));
    await rename(partial, kept).catch(async (error: unknown) => {
      // Another process was faster: what it made is as good.
      if (!(await isThere(kept))) throw error;
    });
  } finally {
    await rm(partial, { recursive: true, force: true });
  }
  const made = await verified(kept);
  if (!made) throw new Error(`${kept} does not have the digest with which it was made just now`);
  return made;
}

async function verified(kept: string): Promise<KeptArtifact | undefined> {
  const sha256 = await ifExists(readFile(join(kept, 'sha256'), 'utf8'));
  const directory = join(kept, 'artifact');
  if (sha256 === undefined || !(await isThere(directory))) return undefined;
  return (await digestDirectory(directory)) === sha256 ? { directory, sha256 } : undefined;
}

async function isThere(path: string): Promise<boolean> {
  return (await ifExists(stat(path))) !== undefined;
}

/**
 * PostgreSQL refuses to run as root. Started by root it runs as this user, who exists on every Unix; started by
 * anybody else it runs as that user.
 */
export const sampleUser: string | undefined = process.getuid?.() === 0 ? 'nobody' : undefined;

/** The temporary directory, or `/tmp` where it is private and the processes must run as another user. */
async function temporaryRoot(usual = tmpdir()): Promise<string> {
  const root = await realpath(usual);
  if (sampleUser === undefined || (await isReachableByAll(root))) return root;
  return realpath('/tmp');
}

/** A new directory that the user of the sample processes can reach; the caller removes it. */
export async function newReachableDirectory(prefix: string): Promise<string> {
  const directory = await mkdtemp(join(await temporaryRoot(), prefix));
  await chmod(directory, 0o755);
  return directory;
}

/**
 * The directory in which this user keeps what is costly to make again: below `ROLLGATE_PROGRAMS` or the temporary one.
 * Its name can be guessed, so it is used only if it is ours and nobody else can write to it.
 */
async function keptDirectory(): Promise<string> {
  const uid = process.getuid?.() ?? 0;
  const path = join(await temporaryRoot(process.env.ROLLGATE_PROGRAMS), `rollgate-dev-${uid}`);
  await mkdir(path, { mode: 0o755 }).catch(async (error: unknown) => {
    if ((await lstat(path).catch(() => undefined)) === undefined) throw error;
  });
  const found = await lstat(path);
  if (!found.isDirectory() || found.uid !== uid || (found.mode & 0o022) !== 0) {
    throw new Error(`${path} is not a directory of uid ${uid} that only this user can write to; remove it`);
  }
  await chmod(path, 0o755);
  return path;
}

/** @throws Error when the user of the sample processes cannot reach the directory */
export async function requireReachable(directory: string): Promise<void> {
  if (sampleUser === undefined || (await isReachableByAll(directory))) return;
  throw new Error(
    `PostgreSQL would run as ${sampleUser}, who cannot reach ${directory}: choose a directory whose parents everybody may enter, such as one below /tmp`,
  );
}

async function isReachableByAll(path: string): Promise<boolean> {
  if (((await stat(path)).mode & 0o001) === 0) return false;
  return dirname(path) === path || isReachableByAll(dirname(path));
}
