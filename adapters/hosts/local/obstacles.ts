import { constants } from 'node:fs';
import { access, lstat, stat, statfs } from 'node:fs/promises';
import { dirname } from 'node:path';
import { type LaunchSpec, messageOf, type Obstacle } from '../../../core/index.js';
import { ifExists } from '../../util/errors.js';
import type { Layout } from './layout.js';
import { maySignal } from './process-facts.js';
import { locateProcess } from './running-process.js';

/** This is enough disk space for a server to start and for rollgate's state files. */
const minFreeBytes = 32 * 1024 * 1024;

interface PathProblem {
  readonly path: string;
  readonly problem: string;
  readonly remedy: string;
}

export async function pathObstacles(layout: Layout): Promise<Obstacle[]> {
  const { directory, dataDir, versions, record, log, journal, token, holder } = layout;
  const directories = [directory, dirname(dataDir), dataDir, versions, record, dirname(log)];
  const results = await Promise.all([
    ...[...new Set(directories)].map((path) => checkDirectory(path)),
    ...[log, journal, token, holder].map((path) => checkFile(path)),
    ...[directory, dataDir].map((path) => checkFreeSpace(path)),
  ]);
  const byPath = new Map(results.flatMap((result) => (result ? [[result.path, result]] : [])));
  return [...byPath.values()].map(({ path, problem, remedy }) => ({
    code: 'HOST_FILES',
    node: layout.node,
    remedy,
    message: `${path} on the host of ${layout.node} ${problem}`,
  }));
}

/** Checks that the worker can signal the server, which may have been started by another user. */
export async function signalObstacles(layout: Layout, launch: LaunchSpec): Promise<Obstacle[]> {
  // The status of the node reports a process that cannot be located.
  const server = await locateProcess(layout, launch).catch(() => undefined);
  if (!server || maySignal(server.pid)) return [];
  const { node } = layout;
  const message = `the worker (UID ${String(process.getuid?.())}) lacks permission to stop ${node} (process ${server.pid})`;
  const remedy = 'Run the worker as root or as the user that owns the server process.';
  return [{ code: 'HOST_RIGHTS', node, remedy, message }];
}

/** A missing directory passes, because it is created on demand. */
async function checkDirectory(path: string): Promise<PathProblem | undefined> {
  const stats = await ifExists(stat(path));
  if (stats && !stats.isDirectory()) {
    const problem = 'is a file but must be a directory';
    return { path, problem, remedy: `Rename the file: mv ${path} ${path}.file` };
  }
  return stats && checkAccess(path, constants.W_OK | constants.X_OK);
}

async function checkFile(path: string): Promise<PathProblem | undefined> {
  // `lstat` also fails if the parent is a file, which `checkDirectory` reports.
  const stats = await lstat(path).catch(() => undefined);
  if (stats && !stats.isFile()) {
    const problem = `is a ${stats.isDirectory() ? 'directory' : 'link'} but must be a regular file`;
    return { path, problem, remedy: `Rename the existing entry: mv ${path} ${path}.other` };
  }
  return stats && checkAccess(path, constants.W_OK);
}

const checkAccess = (path: string, mode: number): Promise<PathProblem | undefined> =>
  access(path, mode).then(
    () => undefined,
    (error: unknown) => ({
      path,
      problem: `is not writable by the worker (UID ${String(process.getuid?.())}): ${messageOf(error)}`,
      remedy: `Make the worker's user the owner of ${path}, or run the worker as the current owner or as root. If the file system is read-only, remount it: mount -o remount,rw $(df --output=target ${path} | tail -n 1)`,
    }),
  );

async function checkFreeSpace(path: string): Promise<PathProblem | undefined> {
  const disk = await ifExists(statfs(path));
  const free = disk ? disk.bavail * disk.bsize : minFreeBytes;
  if (free >= minFreeBytes) return undefined;
  const problem = `has only ${free} bytes of free disk space, but ${minFreeBytes} bytes are required to start the server`;
  return { path, problem, remedy: 'Free up disk space on the host.' };
}
