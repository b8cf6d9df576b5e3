import { constants } from 'node:fs';
import { open, readdir, realpath, stat } from 'node:fs/promises';
import { basename, dirname, isAbsolute, join, resolve, sep } from 'node:path';
import { RollgateError } from '../../core/index.js';
import { fileErrorCode, flushDirectory, unlessAbsent, writeDurably } from './durable-file.js';
import type { LastStep } from './last-step.js';
import type { Layout } from './layout.js';

/**
 * Read a file below the data directory; `undefined` when it is absent. Never follows a link at its last part.
 * @throws HOST_PATH_REFUSED
 */
export async function readDataFile(layout: Layout, path: string): Promise<DataFile | undefined> {
  const inside = await resolveInside(layout, path, 'read');
  if (inside === undefined) return undefined;
  // O_NONBLOCK: a pipe in place of the file must not keep us waiting for a writer.
  const flags = constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK;
  const handle = await unlessAbsent(() => open(inside, flags)).catch((error: unknown) => {
    throw fileErrorCode(error) === 'ELOOP' ? refused(layout, path, 'is a symbolic link') : error;
  });
  if (!handle) return undefined;
  try {
    const found = await handle.stat();
    if (!found.isFile()) throw refused(layout, path, 'is not a regular file');
    return { content: await handle.readFile(), modifiedAt: found.mtime };
  } finally {
    await handle.close();
  }
}

/** @throws Error when there is no such directory */
export async function readHead(
  { dataDir }: Layout,
  { directory, suffix, bytes }: { directory: string; suffix: string; bytes: number },
): Promise<Buffer | undefined> {
  const path = resolve(dataDir, directory);
  const last = (await readdir(path))
    .filter((name) => name.endsWith(suffix))
    .sort()
    .at(-1);
  if (last === undefined) return undefined;
  const file = await open(join(path, last), 'r');
  try {
    const { buffer, bytesRead } = await file.read(Buffer.alloc(bytes), 0, bytes, 0);
    return buffer.subarray(0, bytesRead);
  } finally {
    await file.close();
  }
}

/**
 * Replace a file below the data directory as a whole, owned as the data directory is, readable and writable for
 * those who may read and write the data directory.
 * @returns whether anything had to be changed
 * @throws HOST_PATH_REFUSED
 */
export async function writeDataFile(
  layout: Layout,
  path: string,
  content: string | Buffer,
  { move }: LastStep,
): Promise<boolean> {
  const present = await readDataFile(layout, path);
  if (present?.content.equals(Buffer.from(content)) === true) return false;
  const inside = await resolveInside(layout, path);
  if (inside === undefined) throw refused(layout, path, 'is in a directory that does not exist');
  const { uid, gid, mode } = await stat(layout.dataDir);
  await writeDurably(inside, content, { mode: mode & 0o666, owner: { uid, gid }, move });
  return true;
}

/**
 * @returns whether there was anything to remove
 * @throws HOST_PATH_REFUSED
 */
export async function removeDataFile(layout: Layout, path: string, { remove }: LastStep): Promise<boolean> {
  if ((await readDataFile(layout, path)) === undefined) return false;
  const inside = await resolveInside(layout, path);
  if (inside === undefined) return false;
  await remove(inside);
  await flushDirectory(dirname(inside));
  return true;
}

/** The real place of a path below the data directory; `undefined` when the directory it is in does not exist. */
async function resolveInside(layout: Layout, path: string, to?: 'read'): Promise<string | undefined> {
  const parts = path.split('/');
  if (isAbsolute(path) || path.includes('\0') || parts.some((p) => p === '' || p === '.' || p === '..')) {
    throw refused(layout, path, 'is not a normalized relative path');
  }
  const root = await realpath(layout.dataDir);
  const parent = await unlessAbsent(() => realpath(join(root, dirname(path))));
  if (parent === undefined) return undefined;
  // The log may lie on a disk of its own (initdb --waldir); it is only read.
  const isLog = to === 'read' && dirname(path) === 'pg_wal';
  if (!isLog && parent !== root && !parent.startsWith(root + sep)) {
    throw refused(layout, path, `resolves to a location in ${parent}`);
  }
  return join(parent, basename(path));
}

function refused(layout: Layout, path: string, why: string): RollgateError {
  return new RollgateError(
    'HOST_PATH_REFUSED',
    `node ${layout.node}: ${JSON.stringify(path)} ${why} (rollgate accesses only regular files inside ${layout.dataDir})`,
    'Specify a regular file by its path relative to the data directory. The path must not follow symbolic links out of that directory.',
  );
}

interface DataFile {
  readonly content: Buffer;
  readonly modifiedAt: Date;
}
