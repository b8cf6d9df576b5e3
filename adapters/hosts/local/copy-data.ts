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
import type { LaunchSpec } from '../../../core/index.js';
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
import { guardedOps } from './guarded-ops.js';
import { type LocalNode, unknownState } from './layout.js';
import { heartbeating } from './run-as.js';
import { requireNoneRecorded, requireStopped } from './running-process.js';

/*
 * Copies and moves data directories between local nodes, for cluster formation and backup verification.
 *
 * `partial`, `replaced` and `adopted` are siblings of a node's `dataDir`. A crash can follow any step:
 *
 *       `copyData`                          `adoptData` across file systems
 *   1   copy from.dataDir to to.partial     copy from.dataDir to to.partial
 *   2   rename to.dataDir to to.replaced    rename from.dataDir to from.adopted
 *   3   rename to.partial to to.dataDir     rename to.partial to to.dataDir
 *   4   delete to.replaced                  delete from.adopted
 *
 * `copyData` needs steps 2 and 4 only to overwrite a temporary node, which is one with `scratchOf` set.
 */

/**
 * Copies the data of a stopped node. The copy is written next to the target and renamed when it is complete,
 * so the target never holds partial data. An interrupted copy starts over. Existing data is replaced only if
 * the target is a temporary (scratch) node.
 */
export async function copyData(from: LocalNode, to: LocalNode, launch: LaunchSpec): Promise<void> {
  await requireStopped(from, launch, 'copy the data directory');
  await requireStopped(to, launch, 'replace the data directory');
  await requireDisjoint(from, to);
  if (to.scratchOf === undefined && (await pathExists(to.dataDir))) {
    throw pathRefused(
      to.node,
      `cannot copy the data of ${from.node} to ${to.dataDir}, which already exists`,
      'Move the existing directory elsewhere first. rollgate overwrites only its own temporary copies.',
    );
  }
  from.ctx.signal.throwIfAborted();
  const bytes = await stageCopy(from, to, launch);
  // Copying takes time, so a newer operation may have superseded this one.
  await guardedOps(to, to.ctx).claim();
  await commitCopy(to);
  await appendToJournal(to, { action: 'copy-data', detail: { from: from.dataDir, bytes } });
}

async function stageCopy(from: LocalNode, to: LocalNode, launch: LaunchSpec): Promise<number> {
  const before = await fingerprintDirectory(from.dataDir);
  const bytes = await copyTo(to.partial, from);
  try {
    // The copy is inconsistent if the server ran at any time while it was made.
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
 * Replaces `target` with a copy of a node's data, and returns its size in bytes. A failed copy is removed.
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
    if (!(error instanceof UnsupportedEntry)) throw error;
    throw pathRefused(
      from.node,
      error.message,
      'Make sure that the data directory contains only regular files, directories and relative links that stay inside it.',
    );
  }
}

/**
 * A crash between the renames leaves the data directory missing, with complete copies next to it, but never a
 * mixture of old and new files.
 */
async function commitCopy(to: LocalNode): Promise<void> {
  if (await pathExists(to.dataDir)) {
    await removeTree(to.replaced);
    await rename(to.dataDir, to.replaced);
  }
  await rename(to.partial, to.dataDir);
  await flushDirectory(dirname(to.dataDir));
  await removeTree(to.replaced);
}

async function requireDisjoint(from: LocalNode, to: LocalNode): Promise<void> {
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

/** A special file or a link that cannot be copied safely. */
class UnsupportedEntry extends Error {
  override readonly name = 'UnsupportedEntry';
}

/**
 * Copies and flushes a tree with its owners, permissions and modification times, using reflinks if possible.
 * Links must stay inside the tree; otherwise a write to the copy could change the original.
 * @param to A path that does not exist yet. Only the worker's user can access it until the copy is complete.
 * @param onEntry Called before each entry with the bytes copied so far. It can throw to cancel the copy.
 * @throws UnsupportedEntry
 */
async function copyTree(from: string, to: string, onEntry: (bytes: number) => void): Promise<number> {
  const root = await realpath(from);
  let bytes = 0;
  const copyDirectory = async (subdirectory: string): Promise<void> => {
    const target = join(to, subdirectory);
    await mkdir(target, { mode: 0o700 });
    for (const entry of await readdir(join(root, subdirectory), { withFileTypes: true })) {
      onEntry(bytes);
      const path = join(subdirectory, entry.name);
      if (entry.isDirectory()) await copyDirectory(path);
      else if (entry.isFile()) bytes += await copyRegularFile(join(root, path), join(to, path));
      else if (entry.isSymbolicLink()) await copyLink(root, path, to);
      else
        throw new UnsupportedEntry(`${join(root, path)} is not a regular file, directory or symbolic link`);
    }
    // Set the metadata last, because new entries change the timestamp and the permissions may forbid writing.
    await applyMetadata(target, await lstat(join(root, subdirectory)), constants.O_DIRECTORY);
  };
  await copyDirectory('');
  return bytes;
}

async function copyRegularFile(from: string, to: string): Promise<number> {
  const original = await lstat(from);
  await copyFile(from, to, constants.COPYFILE_FICLONE | constants.COPYFILE_EXCL);
  await applyMetadata(to, original, 0);
  return original.size;
}

async function applyMetadata(path: string, original: Stats, flags: number): Promise<void> {
  await withFile(openNoFollow(path, flags), async (handle) => {
    const copy = await handle.stat();
    if (copy.uid !== original.uid || copy.gid !== original.gid)
      await handle.chown(original.uid, original.gid);
    await handle.chmod(original.mode & 0o7777);
    await handle.utimes(original.atimeMs / 1000, original.mtimeMs / 1000);
    await handle.sync();
  });
}

async function copyLink(root: string, path: string, to: string): Promise<void> {
  const target = await readlink(join(root, path));
  const normalized = normalize(join(dirname(path), target));
  const real = await ifExists(realpath(join(root, path)));
  const escapes = isAbsolute(target) || normalized === '..' || normalized.startsWith(`..${sep}`);
  if (real === undefined)
    throw new UnsupportedEntry(`symbolic link ${join(root, path)} points to ${target}, which does not exist`);
  if (escapes || !isWithin(real, root)) {
    throw new UnsupportedEntry(
      `symbolic link ${join(root, path)} points to ${target}, so the copy and the original data directory would share the same files`,
    );
  }
  await symlink(target, join(to, path));
  const [original, copy] = [await lstat(join(root, path)), await lstat(join(to, path))];
  if (copy.uid !== original.uid || copy.gid !== original.gid)
    await lchown(join(to, path), original.uid, original.gid);
}

/** Moves the data directory of one node to another node that has none. This function is idempotent. */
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
  // An earlier attempt completed the move, but `moveByCopy` may have left the renamed source.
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
  await guardedOps(to, to.ctx).claim();
  if (!(isAtSource && (await tryRename(from, to)))) await moveByCopy(from, to);
  await appendToJournal(to, { action: 'adopt-data', detail: { from: from.dataDir } });
}

async function tryRename(from: LocalNode, to: LocalNode): Promise<boolean> {
  if (!(await succeedsUnless('EXDEV', rename(from.dataDir, to.dataDir)))) return false;
  await flushDirectory(dirname(to.dataDir));
  await flushDirectory(dirname(from.dataDir));
  return true;
}

/**
 * The source is renamed only after the copy is flushed, so after a crash, a missing source proves that the
 * copy is complete.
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
