import { constants } from 'node:fs';
import { type FileHandle, lstat, mkdir, open, rename, rm, symlink } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { errorCode } from '../../util/errors.js';

export async function withFile<T>(
  opening: Promise<FileHandle>,
  use: (file: FileHandle) => Promise<T>,
): Promise<T> {
  const file = await opening;
  return use(file).finally(() => file.close());
}

/** `O_NONBLOCK` avoids waiting for a writer if the file is a FIFO. */
export const openNoFollow = (path: string, flags = 0): Promise<FileHandle> =>
  open(path, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK | flags);

/** The node's user may own the directory, so a symbolic link is not followed. */
export const openForAppend = (path: string, mode: number, access = constants.O_WRONLY): Promise<FileHandle> =>
  open(path, access | constants.O_CREAT | constants.O_APPEND | constants.O_NOFOLLOW, mode);

/** Makes renames and removals in a directory survive a power failure. */
export const flushDirectory = (path: string): Promise<void> =>
  withFile(open(path, constants.O_RDONLY | constants.O_DIRECTORY), (directory) => directory.sync());

/** Callers can supply a rename that checks the fencing token first. */
type Move = (from: string, to: string) => Promise<void>;

/** The name is fixed, so a crash leaves at most one temporary file, which the next write replaces. */
const temporaryFor = (path: string): string => join(dirname(path), `.${basename(path)}.rollgate-tmp`);

/** Atomically replaces a file and flushes it to disk. A symbolic link at `path` is not followed. */
export async function writeDurably(
  path: string,
  content: string | Buffer,
  options: { mode: number; owner?: { uid: number; gid: number }; move?: Move },
): Promise<void> {
  const temporary = temporaryFor(path);
  await rm(temporary, { force: true });
  const flags = constants.O_WRONLY | constants.O_CREAT | constants.O_EXCL | constants.O_NOFOLLOW;
  await withFile(open(temporary, flags, options.mode), async (handle) => {
    await handle.writeFile(content);
    if (options.owner) await handle.chown(options.owner.uid, options.owner.gid);
    // The umask restricts the mode that is passed to `open`.
    await handle.chmod(options.mode);
    await handle.sync();
  });
  await (options.move ?? rename)(temporary, path);
  await flushDirectory(dirname(path));
}

export async function linkDurably(target: string, path: string, move: Move): Promise<void> {
  const temporary = temporaryFor(path);
  await rm(temporary, { force: true });
  await symlink(target, temporary);
  await move(temporary, path);
  await flushDirectory(dirname(path));
}

/** The parent directory must exist. */
export async function ensureDirectory(path: string): Promise<void> {
  if (await succeedsUnless('EEXIST', mkdir(path, { mode: 0o755 }))) await flushDirectory(dirname(path));
}

export const ignoring = <T>(codes: readonly string[], operation: Promise<T>): Promise<T | undefined> =>
  operation.catch((error: unknown) => {
    if (codes.includes(errorCode(error) ?? '')) return undefined;
    throw error;
  });

export async function succeedsUnless(code: string, operation: Promise<unknown>): Promise<boolean> {
  const succeeded = operation.then(() => true);
  return (await ignoring([code], succeeded)) ?? false;
}

/** A dangling symbolic link counts as existing. */
export const pathExists = (path: string): Promise<boolean> => succeedsUnless('ENOENT', lstat(path));

export const removeTree = (path: string): Promise<void> =>
  rm(path, { recursive: true, force: true, maxRetries: 3 });
