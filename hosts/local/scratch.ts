import { constants } from 'node:fs';
import { chmod, lstat, realpath, rename, stat } from 'node:fs/promises';
import { basename, dirname, join, relative } from 'node:path';
import type { NodeSpec } from '../../core/index.js';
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
import { layoutOf, type LocalNode, recordName, scratchName } from './layout.js';
import { heartbeating, ownerOf, type ProcessOwner } from './run-as.js';
import { requireNoneRecorded } from './running-process.js';
import { requireNoTools } from './tool.js';

/** As long as an id may be, see `Name` of the contracts. */
const longestId = 63;

/** @throws HOST_PATH_REFUSED when `name` is not a plain word */
export function scratchNode(node: NodeSpec, name: string): NodeSpec {
  const { directory, record, runAs } = layoutOf(node);
  const own = `scratch-${name}`;
  if (!scratchName.test(own)) {
    throw pathRefused(
      node.id,
      `${JSON.stringify(name)} is not a valid name for a temporary directory in ${directory}`,
      'Use a name of at most 32 lowercase letters, digits and hyphens.',
    );
  }
  const host = { kind: node.host.kind, directory: join(record, own), ...(runAs !== undefined && { runAs }) };
  return { ...node, id: idWith(node.id, name), host };
}

/** A cut id ends in a part of its digest, so that two long ones do not become the same. */
function idWith(id: string, name: string): string {
  if (id.length + 1 + name.length <= longestId) return `${id}-${name}`;
  const digest = sha256Hex(id).slice(0, 8);
  const room = longestId - name.length - digest.length - 2;
  return `${id.slice(0, room).replace(/[.-]+$/, '')}-${digest}-${name}`;
}

/**
 * Make the directory of a scratch node; any other node's must be there already, because its absence may be a disk
 * that is not mounted. The node's user may make files in it, and not replace ours: it is sticky, and our own
 * directories are in it before that user may write.
 */
export async function makeScratchDirectory(local: LocalNode): Promise<void> {
  if (local.scratchOf === undefined) return;
  const record = dirname(local.directory);
  await realpath(local.scratchOf);
  await ensureDirectory(record);
  await requireInPlace(local, local.scratchOf, record);
  await ensureDirectory(local.directory);
  await requireInPlace(local, local.scratchOf, local.directory);
  for (const path of [local.record, local.versions, dirname(local.log)]) await ensureDirectory(path);
  const owner = await ownerOf(local);
  if (!owner) return;
  const { mode } = await stat(record);
  if ((mode & 0o011) !== 0o011) await chmod(record, (mode & 0o777) | 0o011);
  await share(local.directory, owner);
}

async function share(directory: string, owner: ProcessOwner): Promise<void> {
  const shared = 0o1775;
  await withFile(openNoFollow(directory, constants.O_DIRECTORY), async (handle) => {
    const found = await handle.stat();
    if (found.gid !== owner.gid) await handle.chown(found.uid, owner.gid);
    if ((found.mode & 0o7777) !== shared) await handle.chmod(shared);
  });
}

/**
 * Remove the directory of a scratch node with all that is in it. It is renamed first, so that it is there as a
 * whole or not at all.
 */
export async function removeScratch(local: LocalNode): Promise<void> {
  const { scratchOf, directory } = local;
  if (scratchOf === undefined) {
    throw refused(local, 'is not a temporary directory created by rollgate');
  }
  await realpath(scratchOf);
  const record = dirname(directory);
  const removing = join(record, `.removing-${basename(directory)}`);
  const found = await pathExists(directory);
  const left = await pathExists(removing);
  if (!found && !left) return;
  await requireInPlace(local, scratchOf, record);
  if (found) {
    await requireInPlace(local, scratchOf, directory);
    await requireNoneRecorded(local, `remove ${directory}`);
    await requireNoTools([local.tools, join(record, 'tools')], local);
    local.ctx.signal.throwIfAborted();
  }
  await heartbeating(
    local.ctx,
    () => ({ node: local.node, removing: directory }),
    async () => {
      await removeWhole(removing);
      if (!found) return;
      await rename(directory, removing);
      await flushDirectory(record);
      await removeWhole(removing);
    },
  );
  const journal = join(record, basename(local.journal));
  const detail = { directory };
  await appendToJournal({ ...local, record, journal }, { action: 'remove-scratch', detail });
}

async function removeWhole(path: string): Promise<void> {
  await removeTree(path);
  await flushDirectory(dirname(path));
}

/** Neither the scratch directory nor the record that it is in may be a link to somewhere else. */
async function requireInPlace(local: LocalNode, scratchOf: string, path: string): Promise<void> {
  const real = await realpath(path);
  if (real !== join(await realpath(scratchOf), relative(scratchOf, path))) {
    throw refused(local, `is redirected by a symbolic link from ${path} to ${real}`);
  }
  if (!(await lstat(real)).isDirectory()) throw refused(local, 'is not a directory');
}

const refused = (local: LocalNode, why: string) =>
  pathRefused(
    local.node,
    `${local.directory} ${why} (rollgate's temporary directories must be real directories inside the node's "${recordName}" subdirectory)`,
    `Check the node's host.directory setting, and remove any symbolic links from its "${recordName}" subdirectory.`,
  );
