import { constants } from 'node:fs';
import { lstat, mkdir, readdir, realpath, statfs } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { LaunchSpec } from '../../core/index.js';
import type { DataDirectoryFacts } from '../../core/ports/node/data.js';
import { ifExists } from '../../util/errors.js';
import { placeTaken, requireSuffix } from '../paths.js';
import { flushDirectory, openNoFollow, pathExists, withFile } from './durable-file.js';
import { appendToJournal } from './journal.js';
import { lastStep } from './last-step.js';
import type { LocalNode } from './layout.js';
import { heartbeating, ownerOf, type ProcessOwner } from './run-as.js';
import { requireStopped } from './running-process.js';

/** @returns `undefined` when there is no data directory */
export async function dataFacts(local: LocalNode, below = ''): Promise<DataDirectoryFacts | undefined> {
  // Where the node itself is not there, e.g. on a disk that is not mounted, nothing is known of its data.
  await realpath(local.scratchOf ?? local.directory);
  const path = join(local.dataDir, below);
  const top = await ifExists(readdir(path));
  if (top === undefined) return undefined;
  const details = () => ({ node: local.node, measuring: path });
  const bytes = await heartbeating(local.ctx, details, () => bytesBelow(path, local.ctx.signal));
  const disk = await statfs(path);
  return { path, bytes, freeBytes: disk.bavail * disk.bsize, empty: top.length === 0 };
}

/** What vanishes while it is counted was there no more: a running node removes files at any time. */
async function bytesBelow(directory: string, signal: AbortSignal): Promise<number> {
  signal.throwIfAborted();
  let bytes = 0;
  for (const entry of (await ifExists(readdir(directory, { withFileTypes: true }))) ?? []) {
    const path = join(directory, entry.name);
    if (entry.isDirectory()) bytes += await bytesBelow(path, signal);
    else bytes += (await ifExists(lstat(path)))?.size ?? 0;
  }
  return bytes;
}

/** For the node's user alone, as database servers require of it. One that holds something is left as it is. */
export async function makeDataDirectory(local: LocalNode): Promise<void> {
  const path = local.dataDir;
  const owner = await ownerOf(local);
  const present = await ifExists(readdir(path));
  if (present !== undefined && present.length > 0) return;
  if (present === undefined) await mkdir(path, { mode: 0o700 });
  // An empty one may be ours from before a crash, and not given to its owner yet.
  const given = await giveTo(path, owner);
  await flushDirectory(dirname(path));
  if (present !== undefined && !given) return;
  await appendToJournal(local, { action: 'make-data', detail: { path } });
}

async function giveTo(path: string, owner: ProcessOwner | undefined): Promise<boolean> {
  if (!owner) return false;
  return withFile(openNoFollow(path, constants.O_DIRECTORY), async (handle) => {
    const { uid } = await handle.stat();
    if (uid === owner.uid) return false;
    await handle.chown(owner.uid, owner.gid);
    return true;
  });
}

/** Rename the data directory. @returns its path now. @throws HOST_PATH_REFUSED */
export async function moveDataAside(local: LocalNode, suffix: string, launch: LaunchSpec): Promise<string> {
  requireSuffix(local, suffix);
  const target = `${local.dataDir}.${suffix}`;
  await realpath(local.scratchOf ?? dirname(local.dataDir));
  if (!(await pathExists(local.dataDir))) return target;
  await requireStopped(local, launch, 'move the data directory');
  if (await pathExists(target)) throw placeTaken(local, target);
  await lastStep(local, local.ctx).move(local.dataDir, target);
  await flushDirectory(dirname(target));
  await lstat(target);
  await appendToJournal(local, { action: 'move-data-aside', detail: { to: target } });
  return target;
}
