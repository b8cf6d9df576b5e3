import { constants, type Stats } from 'node:fs';
import {
  copyFile,
  lchown,
  lstat,
  mkdir,
  readdir,
  readlink,
  realpath,
  rename,
  symlink,
} from 'node:fs/promises';
import { basename, dirname, isAbsolute, join, normalize, sep } from 'node:path';
import type { LaunchSpec } from '../../core/index.js';
import { ifExists } from '../../util/errors.js';
import { fingerprintDirectory } from '../artifact-digest.js';
import { isWithin, pathRefused } from '../paths.js';
import {
  flushDirectory,
  openNoFollow,
  pathExists,
  removeTree,
  succeedsUnless,
  withFile,
} from './durable-file.js';
import { appendToJournal } from './journal.js';
import { lastStep } from './last-step.js';
import { type LocalNode, unknownState } from './layout.js';
import { heartbeating } from './run-as.js';
import { requireNoneRecorded, requireStopped } from './running-process.js';

/**
 * Copy the data of a stopped node. The copy is made beside its place and takes it by a rename when it is complete,
 * so what is at its place is always whole: a copy that was cut off is made anew.
 *
 * Only what lies in a scratch directory is replaced; other data is never removed.
 */
export async function copyData(from: LocalNode, to: LocalNode, launch: LaunchSpec): Promise<void> {
  await requireStopped(from, launch, 'copy the data directory');
  await requireStopped(to, launch, 'replace the data directory');
  await requireApart(from, to);
  if (to.scratchOf === undefined && (await pathExists(to.dataDir))) {
    throw pathRefused(
      to.node,
      `cannot copy the data of ${from.node} to ${to.dataDir}, which already exists`,
      'Move the existing directory elsewhere first. rollgate overwrites only its own temporary copies.',
    );
  }
  from.ctx.signal.throwIfAborted();
  const bytes = await makePartial(from, to, launch);
  await lastStep(to, to.ctx).claim();
  await takePlace(to);
  const detail = { from: from.dataDir, bytes };
  await appendToJournal(to, { action: 'copy-data', detail });
}

async function makePartial(from: LocalNode, to: LocalNode, launch: LaunchSpec): Promise<number> {
  const before = await fingerprintDirectory(from.dataDir);
  const bytes = await copyTo(to.partial, from);
  try {
    // Started meanwhile, or started and stopped again: then the copy is of no one moment.
    await requireStopped(from, launch, 'finish copying the data directory');
    if ((await fingerprintDirectory(from.dataDir)) !== before) {
      throw unknownState(from, `${from.dataDir} changed while it was being copied`);
    }
  } catch (error) {
    await removeTree(to.partial);
    throw error;
  }
  return bytes;
}

/**
 * Replace `target` by a copy of a node's data; of a copy that fails nothing stays.
 * @returns the bytes of it
 * @throws HOST_PATH_REFUSED
 */
async function copyTo(target: string, from: LocalNode): Promise<number> {
  await removeTree(target);
  let copied = 0;
  const details = () => ({ node: from.node, copying: from.dataDir, bytes: copied });
  const onEntry = (bytes: number) => {
    from.ctx.signal.throwIfAborted();
    copied = bytes;
    from.ctx.heartbeat(details());
  };
  try {
    return await heartbeating(from.ctx, details, () => copyTree(from.dataDir, target, onEntry));
  } catch (error) {
    await removeTree(target);
    if (!(error instanceof NotCopied)) throw error;
    throw pathRefused(
      from.node,
      error.message,
      'Make sure that the data directory contains only regular files, directories and relative links that stay inside it.',
    );
  }
}

/**
 * At every moment there is a complete copy: at the place, or beside it. Between the two renames the place is empty,
 * which is no copy at all, never a mixture.
 */
async function takePlace(to: LocalNode): Promise<void> {
  if (await pathExists(to.dataDir)) {
    await removeTree(to.replaced);
    await rename(to.dataDir, to.replaced);
  }
  await rename(to.partial, to.dataDir);
  await flushDirectory(dirname(to.dataDir));
  await removeTree(to.replaced);
}

/** A directory cannot be copied into itself, nor replaced by a part of itself. */
async function requireApart(from: LocalNode, to: LocalNode): Promise<void> {
  const source = await realpath(from.dataDir);
  const target =
    (await ifExists(realpath(to.dataDir))) ?? join(await realpath(dirname(to.dataDir)), basename(to.dataDir));

  if (!isWithin(source, target) && !isWithin(target, source)) return;
  throw pathRefused(
    to.node,
    `cannot copy ${from.dataDir} to ${to.dataDir}, because one directory contains the other`,
    `Set host.dataDir of node ${from.node} to a path other than host.directory.`,
  );
}

/** What cannot be copied without ceasing to be what it is. */
class NotCopied extends Error {
  override readonly name = 'NotCopied';
}

/**
 * Copy a directory with everything in it: content, owners, permissions and times of modification; all of it is
 * flushed before this returns. Blocks are shared where the file system can.
 *
 * Links are kept as links when they stay inside: one that leads out would let the copy change the original.
 *
 * @param to must not be there; until the end it is ours alone
 * @param onEntry called before each entry with the bytes copied so far; ends the copying by throwing
 * @throws NotCopied
 */
async function copyTree(from: string, to: string, onEntry: (bytes: number) => void): Promise<number> {
  const root = await realpath(from);
  let bytes = 0;
  const copyDirectory = async (below: string): Promise<void> => {
    const target = join(to, below);
    await mkdir(target, { mode: 0o700 });
    for (const entry of await readdir(join(root, below), { withFileTypes: true })) {
      onEntry(bytes);
      const path = join(below, entry.name);
      if (entry.isDirectory()) await copyDirectory(path);
      else if (entry.isFile()) bytes += await copyOne(join(root, path), join(to, path));
      else if (entry.isSymbolicLink()) await copyLink(root, path, to);
      else throw new NotCopied(`${join(root, path)} is not a regular file, directory or symbolic link`);
    }
    // Last, because every entry made in it changes its time, and its own permissions may forbid to make any.
    await finish(target, await lstat(join(root, below)), constants.O_DIRECTORY);
  };
  await copyDirectory('');
  return bytes;
}

async function copyOne(from: string, to: string): Promise<number> {
  const facts = await lstat(from);
  await copyFile(from, to, constants.COPYFILE_FICLONE | constants.COPYFILE_EXCL);
  await finish(to, facts, 0);
  return facts.size;
}

async function finish(path: string, facts: Stats, flags: number): Promise<void> {
  await withFile(openNoFollow(path, flags), async (handle) => {
    const own = await handle.stat();
    if (own.uid !== facts.uid || own.gid !== facts.gid) await handle.chown(facts.uid, facts.gid);
    await handle.chmod(facts.mode & 0o7777);
    await handle.utimes(facts.atimeMs / 1000, facts.mtimeMs / 1000);
    await handle.sync();
  });
}

async function copyLink(root: string, path: string, to: string): Promise<void> {
  const target = await readlink(join(root, path));
  const written = normalize(join(dirname(path), target));
  const real = await ifExists(realpath(join(root, path)));
  const leaves = isAbsolute(target) || written === '..' || written.startsWith(`..${sep}`);
  if (real === undefined)
    throw new NotCopied(`symbolic link ${join(root, path)} points to ${target}, which does not exist`);
  if (leaves || !isWithin(real, root)) {
    throw new NotCopied(
      `symbolic link ${join(root, path)} points to ${target}, so the copy and the original data directory would share the same files`,
    );
  }
  await symlink(target, join(to, path));
  const [facts, own] = [await lstat(join(root, path)), await lstat(join(to, path))];
  if (own.uid !== facts.uid || own.gid !== facts.gid) await lchown(join(to, path), facts.uid, facts.gid);
}

/** Rename the data directory of one node to that of another, where none may be. */
export async function adoptData(from: LocalNode, to: LocalNode): Promise<void> {
  const isAtSource = await pathExists(from.dataDir);
  const isAtTarget = await pathExists(to.dataDir);
  if (isAtSource && isAtTarget) {
    throw pathRefused(
      to.node,
      `cannot move ${from.dataDir} to ${to.dataDir}, which already exists`,
      `Move ${to.dataDir} elsewhere first.`,
    );
  }
  if (isAtTarget) {
    await removeTree(from.adopted);
    return;
  }
  await requireNoneRecorded(from, 'move the data directory to another node');
  await requireNoneRecorded(to, "take over another node's data directory");
  if (!isAtSource && !(await pathExists(from.adopted))) {
    throw unknownState(to, `cannot take over data directory ${from.dataDir}, which does not exist`);
  }
  from.ctx.signal.throwIfAborted();
  await lastStep(to, to.ctx).claim();
  if (!(isAtSource && (await renamed(from, to)))) await moveByCopy(from, to);
  const detail = { from: from.dataDir };
  await appendToJournal(to, { action: 'adopt-data', detail });
}

/** @returns `false` when the two are not on the same disk */
async function renamed(from: LocalNode, to: LocalNode): Promise<boolean> {
  if (!(await succeedsUnless('EXDEV', rename(from.dataDir, to.dataDir)))) return false;
  await flushDirectory(dirname(to.dataDir));
  await flushDirectory(dirname(from.dataDir));
  return true;
}

/**
 * To another disk: the original goes out of its place only after its copy is complete and flushed, so that after a
 * crash its absence says that the copy beside the target is complete.
 */
async function moveByCopy(from: LocalNode, to: LocalNode): Promise<void> {
  if (await pathExists(from.dataDir)) {
    await removeTree(from.adopted);
    await copyTo(to.partial, from);
    await flushDirectory(dirname(to.partial));
    await rename(from.dataDir, from.adopted);
    await flushDirectory(dirname(from.dataDir));
  }
  await rename(to.partial, to.dataDir);
  await flushDirectory(dirname(to.dataDir));
  await removeTree(from.adopted);
}
