import { createHash } from 'node:crypto';
import type { BigIntStats } from 'node:fs';
import { lstat, open, readdir, readlink, realpath, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { ifExists } from '../util/errors.js';
import { isWithin } from './paths.js';

type EntryKind = 'directory' | 'file' | 'executable' | 'link';

interface Entry {
  /** The path relative to the installation directory, separated by `/`. */
  readonly path: string;
  readonly kind: EntryKind;
}

/** An entry whose `content` is the SHA-256 of a file, the target of a link, or empty for a directory. */
export interface DigestedEntry extends Entry {
  readonly content: string;
}

/** This concurrency hides the latency of small files without opening hundreds of them. */
const concurrency = 8;
const maxReadBytes = 512 * 1024;

/**
 * Returns the hexadecimal SHA-256 of a directory tree. It covers each entry's relative path, type, executable
 * bit, and content or link target. Owners, other permissions and timestamps are excluded, so a copy has the
 * same digest. For a link that leaves the directory, the target's content is included, because it could be
 * executed.
 * @param onProgress Called after each entry, for example to send a heartbeat.
 * @throws Error (`ENOENT`, `ENOTDIR`) if the directory does not exist.
 * @throws TypeError for a device, a socket or a link to an outside directory.
 */
export async function digestDirectory(path: string, onProgress?: () => void): Promise<string> {
  const root = await realpath(path);
  const entries = await listTree(root, '');
  const contents = new Array<string>(entries.length);
  // The loops share one iterator, so each entry is hashed once.
  const queue = entries.entries();
  await Promise.all(
    Array.from({ length: concurrency }, async () => {
      for (const [index, entry] of queue) {
        contents[index] = await digestContent(root, entry);
        onProgress?.();
      }
    }),
  );

  return digestEntries(entries.map((entry, index) => ({ ...entry, content: contents[index] ?? '' })));
}

export const sha256Hex = (content: string | Buffer): string =>
  createHash('sha256').update(content).digest('hex');

/** The listing may come from a remote host. */
export function digestEntries(entries: readonly DigestedEntry[]): string {
  const hash = createHash('sha256');
  const sorted = [...entries].sort((a, b) => Buffer.compare(Buffer.from(a.path), Buffer.from(b.path)));
  // Paths cannot contain NUL, so the encoding is unambiguous.
  for (const { kind, path, content } of sorted) hash.update(`${kind}\0${path}\0${content}\0`);
  return hash.digest('hex');
}

/** Detects changes without reading any content. The hash includes `ctime`, which cannot be set back. */
export async function fingerprintDirectory(path: string): Promise<string> {
  const root = await realpath(path);
  const entries = await listTree(root, '');
  const facts = await Promise.all(
    entries.map(async ({ path: entryPath, kind, stats }) => {
      const identity = identityOf(stats);
      if (kind !== 'link') return `${entryPath}\0${identity}`;
      const resolved = await ifExists(realpath(join(root, entryPath)));
      const target = resolved === undefined ? '' : identityOf(await stat(resolved, { bigint: true }));
      return `${entryPath}\0${identity}\0${target}`;
    }),
  );
  return sha256Hex(facts.sort().join('\0'));
}

const identityOf = (s: BigIntStats): string => [s.dev, s.ino, s.mode, s.size, s.mtimeNs, s.ctimeNs].join(':');

interface StatEntry extends Entry {
  /** The result of `lstat`, which does not follow links. */
  readonly stats: BigIntStats;
}

/** Lists a tree concurrently, because sequential calls would spend more time on scheduling than on I/O. */
async function listTree(root: string, subdirectory: string): Promise<StatEntry[]> {
  const entries = (await readdir(join(root, subdirectory))).map(async (name): Promise<StatEntry[]> => {
    const path = subdirectory === '' ? name : `${subdirectory}/${name}`;
    const stats = await lstat(join(root, path), { bigint: true });
    if (stats.isDirectory()) return [{ path, kind: 'directory', stats }, ...(await listTree(root, path))];
    if (stats.isSymbolicLink()) return [{ path, kind: 'link', stats }];
    if (stats.isFile()) return [{ path, kind: (stats.mode & 0o111n) === 0n ? 'file' : 'executable', stats }];
    throw new TypeError(`${join(root, path)} is not a regular file, directory or symbolic link`);
  });
  return (await Promise.all(entries)).flat();
}

async function digestContent(root: string, entry: Entry): Promise<string> {
  const path = join(root, entry.path);
  switch (entry.kind) {
    case 'directory':
      return '';
    case 'file':
    case 'executable':
      return hashFile(path);
    case 'link':
      return linkContent(root, path);
  }
}

async function linkContent(root: string, path: string): Promise<string> {
  const target = await readlink(path);
  const resolved = await ifExists(realpath(path));
  if (resolved === undefined || isWithin(resolved, root)) return target;
  if (!(await stat(resolved)).isFile()) {
    throw new TypeError(
      `symbolic link ${path} points to ${resolved}, which is outside the installation directory and is not a regular file`,
    );
  }
  return `${target}\0${await hashFile(resolved)}`;
}

/** For small files, a stream would cost more than the hash. */
async function hashFile(path: string): Promise<string> {
  const hash = createHash('sha256');
  const file = await open(path, 'r');
  try {
    const { size } = await file.stat();
    // The extra byte keeps the buffer from being empty, in which case any read would look like the end of the
    // file.
    const buffer = Buffer.allocUnsafe(Math.min(size + 1, maxReadBytes));
    for (;;) {
      const { bytesRead } = await file.read(buffer, 0, buffer.length, null);
      if (bytesRead === 0) return hash.digest('hex');
      hash.update(buffer.subarray(0, bytesRead));
    }
  } finally {
    await file.close();
  }
}
