import { constants } from 'node:fs';
import { lstat, mkdir, readdir, realpath, statfs } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { LaunchSpec } from '../../../core/index.js';
import type { DataDirectoryFacts } from '../../../core/ports/node/data.js';
import { ifExists } from '../../util/errors.js';
import { targetExistsError, requireSuffix } from '../paths.js';
import { flushDirectory, openNoFollow, pathExists, withFile } from './durable-file.js';
import { appendToJournal } from './journal.js';
import { guardedOps } from './guarded-ops.js';
import type { LocalNode } from './layout.js';
import { heartbeating, resolveOwner, type ProcessOwner } from './run-as.js';
import { requireStopped } from './running-process.js';

/** Returns undefined if the directory does not exist. */
export async function inspectDataDirectory(
  local: LocalNode,
  subdirectory = '',
): Promise<DataDirectoryFacts | undefined> {
  // Fail if the node's directory is missing, so that an unmounted disk is not reported as having no data.
  await realpath(local.scratchOf ?? local.directory);
  const path = join(local.dataDir, subdirectory);
  const entries = await ifExists(readdir(path));
  if (entries === undefined) return undefined;
  const details = () => ({ node: local.node, measuring: path });
  const bytes = await heartbeating(local.ctx, details, () => treeSize(path, local.ctx.signal));
  const disk = await statfs(path);
  return { path, bytes, freeBytes: disk.bavail * disk.bsize, empty: entries.length === 0 };
}

/** Files that a running server removes in the meantime are skipped. */
async function treeSize(directory: string, signal: AbortSignal): Promise<number> {
  signal.throwIfAborted();
  let bytes = 0;
  for (const entry of (await ifExists(readdir(directory, { withFileTypes: true }))) ?? []) {
    const path = join(directory, entry.name);
    if (entry.isDirectory()) bytes += await treeSize(path, signal);
    else bytes += (await ifExists(lstat(path)))?.size ?? 0;
  }
  return bytes;
}

/** Database servers require mode 0700. Existing data is left unchanged. */
export async function makeDataDirectory(local: LocalNode): Promise<void> {
  const path = local.dataDir;
  const owner = await resolveOwner(local);
  const entries = await ifExists(readdir(path));
  if (entries !== undefined && entries.length > 0) return;
  if (entries === undefined) await mkdir(path, { mode: 0o700 });
  // An earlier attempt may have crashed after it created the directory but before it set the owner.
  const ownerChanged = await ensureOwner(path, owner);
  await flushDirectory(dirname(path));
  if (entries !== undefined && !ownerChanged) return;
  await appendToJournal(local, { action: 'make-data', detail: { path } });
}

/** Returns true if the owner had to be changed. */
async function ensureOwner(path: string, owner: ProcessOwner | undefined): Promise<boolean> {
  if (!owner) return false;
  return withFile(openNoFollow(path, constants.O_DIRECTORY), async (handle) => {
    const { uid } = await handle.stat();
    if (uid === owner.uid) return false;
    await handle.chown(owner.uid, owner.gid);
    return true;
  });
}

/**
 * Renames the data directory of a stopped node, and returns the new path.
 * @throws HOST_PATH_REFUSED
 */
export async function moveDataAside(local: LocalNode, suffix: string, launch: LaunchSpec): Promise<string> {
  requireSuffix(local, suffix);
  const target = `${local.dataDir}.${suffix}`;
  // A missing data directory counts as already moved, but a missing parent may be an unmounted disk and
  // fails.
  await realpath(local.scratchOf ?? dirname(local.dataDir));
  if (!(await pathExists(local.dataDir))) return target;
  await requireStopped(local, launch, 'move the data directory');
  if (await pathExists(target)) throw targetExistsError(local, target);
  await guardedOps(local, local.ctx).move(local.dataDir, target);
  await flushDirectory(dirname(target));
  await lstat(target);
  await appendToJournal(local, { action: 'move-data-aside', detail: { to: target } });
  return target;
}
