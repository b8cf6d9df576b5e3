import { type FileHandle, readdir, realpath, stat } from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';
import { RollgateError } from '../../../core/index.js';
import { errorCode, ifExists } from '../../util/errors.js';
import { isNormalizedRelative, isWithin } from '../paths.js';
import { dataFileChange, type FileChange } from '../records/file-change.js';
import { flushDirectory, openNoFollow, withFile, writeDurably } from './durable-file.js';
import { appendToJournal } from './journal.js';
import { guardedOps } from './guarded-ops.js';
import type { Layout, LocalNode } from './layout.js';
import type { ProcessOwner } from './run-as.js';

/*
 * The worker may run as root while the server's user controls the data directory, so paths are checked for
 * symbolic links.
 */

/** @throws HOST_PATH_REFUSED if the file is a symbolic link or is outside the data directory. */
export async function readDataFile(layout: Layout, path: string): Promise<DataFile | undefined> {
  const resolved = await resolveInside(layout, path, 'read');
  if (resolved === undefined) return undefined;
  const read = async (file: FileHandle) => ({
    modifiedAt: (await file.stat()).mtime,
    content: await file.readFile(),
  });
  return ifExists(withRegularFile(layout, resolved, read));
}

function withRegularFile<T>(
  layout: Layout,
  path: string,
  read: (file: FileHandle) => Promise<T>,
): Promise<T> {
  return withFile(openNoFollow(path), async (file) => {
    if (!(await file.stat()).isFile()) throw refused(layout, path, 'is not a regular file');
    return read(file);
  }).catch((error: unknown) => {
    throw errorCode(error) === 'ELOOP' ? refused(layout, path, 'is a symbolic link') : error;
  });
}

/**
 * The directory can be outside the data directory, as with a WAL on its own disk.
 * @throws HOST_PATH_REFUSED if the file is a symbolic link.
 * @throws Error if the directory does not exist.
 */
export async function readHead(
  layout: Layout,
  { directory, suffix, bytes }: { directory: string; suffix: string; bytes: number },
): Promise<Buffer | undefined> {
  const path = resolve(layout.dataDir, directory);
  const last = (await readdir(path))
    .filter((name) => name.endsWith(suffix))
    .sort()
    .at(-1);
  if (last === undefined) return undefined;
  return withRegularFile(layout, join(path, last), async (file) => {
    const { buffer, bytesRead } = await file.read(Buffer.alloc(bytes), 0, bytes, 0);
    return buffer.subarray(0, bytesRead);
  });
}

/**
 * An undefined `content` removes the file.
 * @throws HOST_PATH_REFUSED
 */
export async function setDataFile(
  local: LocalNode,
  path: string,
  content: FileChange['content'],
): Promise<void> {
  const change = dataFileChange(path, (await readDataFile(local, path))?.content, content);
  if (!change) return;
  const resolved = await resolveInside(local, path);
  if (resolved === undefined) {
    if (content === undefined) return;
    throw refused(local, path, 'is in a directory that does not exist');
  }
  const { uid, gid, mode } = await stat(local.dataDir);
  await applyFileChange(local, resolved, change, { mode: mode & 0o666, owner: { uid, gid } });
}

/** The final rename or removal fails if a newer operation has superseded this one. */
export async function applyFileChange(
  local: LocalNode,
  path: string,
  change: FileChange,
  permissions: { mode: number; owner?: ProcessOwner },
): Promise<void> {
  const { move, remove } = guardedOps(local, local.ctx);
  if (change.content === undefined) {
    await remove(path);
    await flushDirectory(dirname(path));
  } else await writeDurably(path, change.content, { ...permissions, move });
  await appendToJournal(local, change);
}

/** Resolves a path within the data directory. Returns undefined if its parent directory does not exist. */
async function resolveInside(layout: Layout, path: string, purpose?: 'read'): Promise<string | undefined> {
  if (!isNormalizedRelative(path)) throw refused(layout, path, 'is not a normalized relative path');
  const root = await realpath(layout.dataDir);
  const parent = await ifExists(realpath(join(root, dirname(path))));
  if (parent === undefined) return undefined;
  // pg_wal can be a link to another disk (`initdb --waldir`), which is followed only for reading.
  const isWalRead = purpose === 'read' && dirname(path) === 'pg_wal';
  if (!isWalRead && !isWithin(parent, root))
    throw refused(layout, path, `resolves to a location in ${parent}`);
  return join(parent, basename(path));
}

function refused(layout: Layout, path: string, reason: string): RollgateError {
  return new RollgateError(
    'HOST_PATH_REFUSED',
    `node ${layout.node}: ${JSON.stringify(path)} ${reason} (rollgate accesses only regular files inside ${layout.dataDir})`,
    'Specify a regular file by its path relative to the data directory. The path must not follow symbolic links out of that directory.',
  );
}

interface DataFile {
  readonly content: Buffer;
  readonly modifiedAt: Date;
}
