import { constants } from 'node:fs';
import { chmod, lstat, realpath, rename, stat } from 'node:fs/promises';
import { basename, dirname, join, relative } from 'node:path';
import type { NodeSpec } from '../../../core/index.js';
import { sha256Hex } from '../artifact-digest.js';
import { pathRefused } from '../paths.js';
import {
  ensureDirectory,
  flushDirectory,
  openNoFollow,
  pathExists,
  removeTree,
  withFile,
} from './durable-file.js';
import { appendToJournal } from './journal.js';
import { layoutOf, type LocalNode, stateDirName, scratchName } from './layout.js';
import { heartbeating, resolveOwner, type ProcessOwner } from './run-as.js';
import { requireNoneRecorded } from './running-process.js';
import { requireNoTools } from './tool.js';

/*
 * A scratch node is a temporary node in which rollgate works on a copy of another node's data, for example to
 * verify a backup.
 */

/** The limit of the `Name` schema for node IDs. */
const maxIdLength = 63;

export function scratchNode(node: NodeSpec, name: string): NodeSpec {
  const { directory, record: stateDir, runAs } = layoutOf(node);
  const dirName = `scratch-${name}`;
  if (!scratchName.test(dirName)) {
    throw pathRefused(
      node.id,
      `${JSON.stringify(name)} is not a valid name for a temporary directory in ${directory}`,
      'Use a name of at most 32 lowercase letters, digits and hyphens.',
    );
  }
  const host = {
    kind: node.host.kind,
    directory: join(stateDir, dirName),
    ...(runAs !== undefined && { runAs }),
  };
  return { ...node, id: scratchId(node.id, name), host };
}

/** A truncated ID includes a hash, so that long IDs stay distinct. */
function scratchId(id: string, name: string): string {
  if (id.length + 1 + name.length <= maxIdLength) return `${id}-${name}`;
  const digest = sha256Hex(id).slice(0, 8);
  const prefixLength = maxIdLength - name.length - digest.length - 2;
  return `${id.slice(0, prefixLength).replace(/[.-]+$/, '')}-${digest}-${name}`;
}

/**
 * Creates the directory of a scratch node. Other nodes are skipped, because their directory may be missing
 * due to an unmounted disk. The node's user can create files in it but cannot replace rollgate's
 * subdirectories, which are created before the directory becomes group-writable and sticky.
 */
export async function makeScratchDirectory(local: LocalNode): Promise<void> {
  if (local.scratchOf === undefined) return;
  const stateDir = dirname(local.directory);
  // Fail if the original node's directory is missing.
  await realpath(local.scratchOf);
  await ensureDirectory(stateDir);
  await requireRealDirectory(local, local.scratchOf, stateDir);
  await ensureDirectory(local.directory);
  await requireRealDirectory(local, local.scratchOf, local.directory);
  for (const path of [local.record, local.versions, dirname(local.log)]) await ensureDirectory(path);
  const owner = await resolveOwner(local);
  if (!owner) return;
  const { mode } = await stat(stateDir);
  // The node's user needs search (execute) permission on the parent to reach the directory.
  if ((mode & 0o011) !== 0o011) await chmod(stateDir, (mode & 0o777) | 0o011);
  await grantGroupAccess(local.directory, owner);
}

async function grantGroupAccess(directory: string, owner: ProcessOwner): Promise<void> {
  const shared = 0o1775;
  await withFile(openNoFollow(directory, constants.O_DIRECTORY), async (handle) => {
    const stats = await handle.stat();
    if (stats.gid !== owner.gid) await handle.chown(stats.uid, owner.gid);
    if ((stats.mode & 0o7777) !== shared) await handle.chmod(shared);
  });
}

/** Removes the directory of a scratch node. It is renamed first, so a crash cannot leave a partial node. */
export async function removeScratch(local: LocalNode): Promise<void> {
  const { scratchOf, directory } = local;
  if (scratchOf === undefined) {
    throw refused(local, 'is not a temporary directory created by rollgate');
  }
  // Fail if the original node's directory is missing, so that an unmounted disk does not count as a removal.
  await realpath(scratchOf);
  const stateDir = dirname(directory);
  const removing = join(stateDir, `.removing-${basename(directory)}`);
  const exists = await pathExists(directory);
  const hasLeftover = await pathExists(removing);
  if (!exists && !hasLeftover) return;
  await requireRealDirectory(local, scratchOf, stateDir);
  if (exists) {
    await requireRealDirectory(local, scratchOf, directory);
    await requireNoneRecorded(local, `remove ${directory}`);
    await requireNoTools([local.tools, join(stateDir, 'tools')], local);
    local.ctx.signal.throwIfAborted();
  }
  await heartbeating(
    local.ctx,
    () => ({ node: local.node, removing: directory }),
    async () => {
      await removeDurably(removing);
      if (!exists) return;
      await rename(directory, removing);
      await flushDirectory(stateDir);
      await removeDurably(removing);
    },
  );
  // The scratch node's journal is gone, so record the removal in the journal of the node that it belonged to.
  const journal = join(stateDir, basename(local.journal));
  const detail = { directory };
  await appendToJournal({ ...local, record: stateDir, journal }, { action: 'remove-scratch', detail });
}

async function removeDurably(path: string): Promise<void> {
  await removeTree(path);
  await flushDirectory(dirname(path));
}

async function requireRealDirectory(local: LocalNode, scratchOf: string, path: string): Promise<void> {
  const real = await realpath(path);
  if (real !== join(await realpath(scratchOf), relative(scratchOf, path))) {
    throw refused(local, `is redirected by a symbolic link from ${path} to ${real}`);
  }
  if (!(await lstat(real)).isDirectory()) throw refused(local, 'is not a directory');
}

const refused = (local: LocalNode, reason: string) =>
  pathRefused(
    local.node,
    `${local.directory} ${reason} (rollgate's temporary directories must be real directories inside the node's "${stateDirName}" subdirectory)`,
    `Check the node's host.directory setting, and remove any symbolic links from its "${stateDirName}" subdirectory.`,
  );
