import { createHash } from 'node:crypto';
import type { BigIntStats } from 'node:fs';
import { lstat, open, readdir, readlink, realpath, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { ifExists } from '../util/errors.js';
import { isWithin } from './paths.js';

type EntryKind = 'directory' | 'file' | 'executable' | 'link';

interface Entry {
  /** Relative to the artifact, with `/`. */
  readonly path: string;
  readonly kind: EntryKind;
}

/** With what counts of it: the SHA-256 of a file, the target of a link. */
export interface DigestedEntry extends Entry {
  readonly content: string;
}

/** Enough to hide the latency of small files without opening hundreds at once. */
const filesAtOnce = 8;
const largestRead = 512 * 1024;

/**
 * SHA-256 of a directory as 64 hexadecimal digits: over every entry below it, sorted by the bytes of its relative
 * path, with its type, whether it can be executed, the content of files and the target of symbolic links. Owner,
 * other permission bits and times do not count, so that a copy has the digest of the original.
 *
 * A link that leaves the directory counts with the content of the file it leads to, because that file would be
 * executed as well.
 *
 * @param onProgress called after each file, e.g. to heartbeat
 * @throws Error (`ENOENT`, `ENOTDIR`) when there is no such directory; TypeError for what cannot be digested: a
 *   device, a socket, a link to a directory outside
 */
export async function digestDirectory(path: string, onProgress?: () => void): Promise<string> {
  const root = await realpath(path);
  const entries = await list(root, '');
  const contents = new Array<string>(entries.length);
  const queue = entries.entries();
  await Promise.all(
    Array.from({ length: filesAtOnce }, async () => {
      for (const [index, entry] of queue) {
        contents[index] = await contentOf(root, entry);
        onProgress?.();
      }
    }),
  );

  return digestOf(entries.map((entry, index) => ({ ...entry, content: contents[index] ?? '' })));
}

export const sha256Hex = (content: string | Buffer): string =>
  createHash('sha256').update(content).digest('hex');

/** The same from what was read elsewhere. */
export function digestOf(entries: readonly DigestedEntry[]): string {
  const hash = createHash('sha256');
  const sorted = [...entries].sort((a, b) => Buffer.compare(Buffer.from(a.path), Buffer.from(b.path)));
  // NUL cannot occur in a path, so no two listings can read the same.
  for (const { kind, path, content } of sorted) hash.update(`${kind}\0${path}\0${content}\0`);
  return hash.digest('hex');
}

/**
 * Of everything below a directory: which file it is, its size, and when it was changed last. Equal fingerprints
 * mean that nothing was changed in between, as far as the file system shows: the time of a change cannot be set.
 */
export async function fingerprintDirectory(path: string): Promise<string> {
  const root = await realpath(path);
  const entries = await list(root, '');
  const facts = await Promise.all(
    entries.map(async ({ path: at, kind, stats }) => {
      const own = identityOf(stats);
      if (kind !== 'link') return `${at}\0${own}`;
      const leadsTo = await ifExists(realpath(join(root, at)));
      const target = leadsTo === undefined ? '' : identityOf(await stat(leadsTo, { bigint: true }));
      return `${at}\0${own}\0${target}`;
    }),
  );
  return sha256Hex(facts.sort().join('\0'));
}

const identityOf = (s: BigIntStats): string => [s.dev, s.ino, s.mode, s.size, s.mtimeNs, s.ctimeNs].join(':');

interface Found extends Entry {
  /** Of a link its own. */
  readonly stats: BigIntStats;
}

/** Side by side: one after the other, a thousand files wait longer for their turns than for the disk. */
async function list(root: string, below: string): Promise<Found[]> {
  const found = (await readdir(join(root, below))).map(async (name): Promise<Found[]> => {
    const path = below === '' ? name : `${below}/${name}`;
    const stats = await lstat(join(root, path), { bigint: true });
    if (stats.isDirectory()) return [{ path, kind: 'directory', stats }, ...(await list(root, path))];
    if (stats.isSymbolicLink()) return [{ path, kind: 'link', stats }];
    if (stats.isFile()) return [{ path, kind: (stats.mode & 0o111n) === 0n ? 'file' : 'executable', stats }];
    throw new TypeError(`${join(root, path)} is not a regular file, directory or symbolic link`);
  });
  return (await Promise.all(found)).flat();
}

async function contentOf(root: string, entry: Entry): Promise<string> {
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
  const leadsTo = await ifExists(realpath(path));
  if (leadsTo === undefined || isWithin(leadsTo, root)) return target;
  if (!(await stat(leadsTo)).isFile()) {
    throw new TypeError(
      `symbolic link ${path} points to ${leadsTo}, which is outside the installation directory and is not a regular file`,
    );
  }
  return `${target}\0${await hashFile(leadsTo)}`;
}

/** One buffer a file, read again and again: a stream for each of a thousand small files costs more than the hash. */
async function hashFile(path: string): Promise<string> {
  const hash = createHash('sha256');
  const file = await open(path, 'r');
  try {
    const { size } = await file.stat();
    const buffer = Buffer.allocUnsafe(Math.min(size + 1, largestRead));
    for (;;) {
      const { bytesRead } = await file.read(buffer, 0, buffer.length, null);
      if (bytesRead === 0) return hash.digest('hex');
      hash.update(buffer.subarray(0, bytesRead));
    }
  } finally {
    await file.close();
  }
}
