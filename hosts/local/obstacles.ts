import { constants } from 'node:fs';
import { access, lstat, stat, statfs } from 'node:fs/promises';
import { dirname } from 'node:path';
import { type LaunchSpec, messageOf, type Obstacle } from '../../core/index.js';
import { ifExists } from '../../util/errors.js';
import type { Layout } from './layout.js';
import { maySignal } from './process-facts.js';
import { locateProcess } from './running-process.js';

/** What a server needs to start, and more than anything of ours, bytes. */
const leastFree = 32 * 1024 * 1024;

interface Found {
  readonly path: string;
  readonly seen: string;
  readonly remedy: string;
}

/** What would keep a run from writing where it has to. Changes nothing. */
export async function placeObstacles(layout: Layout): Promise<Obstacle[]> {
  const { directory, dataDir, versions, record, log, journal, token, holder } = layout;
  const directories = [directory, dirname(dataDir), dataDir, versions, record, dirname(log)];
  const found = await Promise.all([
    ...[...new Set(directories)].map((path) => wrongDirectory(path)),
    ...[log, journal, token, holder].map((path) => wrongFile(path)),
    ...[directory, dataDir].map((path) => full(path)),
  ]);
  const places = new Map(found.flatMap((one) => (one ? [[one.path, one]] : [])));
  return [...places.values()].map(({ path, seen, remedy }) => ({
    code: 'HOST_FILES',
    node: layout.node,
    remedy,
    message: `${path} on the host of ${layout.node} ${seen}`,
  }));
}

/** A server that others have started may belong to another user. */
export async function signalObstacles(layout: Layout, launch: LaunchSpec): Promise<Obstacle[]> {
  // The status of the node reports a process that cannot be located.
  const server = await locateProcess(layout, launch).catch(() => undefined);
  if (!server || maySignal(server.pid)) return [];
  const { node } = layout;
  return [
    {
      code: 'HOST_RIGHTS',
      node,
      remedy: 'Run the worker as root or as the user that owns the server process.',
      message: `the worker (UID ${String(process.getuid?.())}) lacks permission to stop ${node} (process ${server.pid})`,
    },
  ];
}

/** What is not there yet is made. */
async function wrongDirectory(path: string): Promise<Found | undefined> {
  const found = await ifExists(stat(path));
  if (found && !found.isDirectory()) {
    return {
      path,
      seen: 'is a file but must be a directory',
      remedy: `Rename the file: mv ${path} ${path}.file`,
    };
  }
  return found && closed(path, constants.W_OK | constants.X_OK);
}

async function wrongFile(path: string): Promise<Found | undefined> {
  // What it is in may be a file itself.
  const found = await lstat(path).catch(() => undefined);
  if (found && !found.isFile()) {
    const seen = `is a ${found.isDirectory() ? 'directory' : 'link'} but must be a regular file`;
    return { path, seen, remedy: `Rename the existing entry: mv ${path} ${path}.other` };
  }
  return found && closed(path, constants.W_OK);
}

const closed = (path: string, mode: number): Promise<Found | undefined> =>
  access(path, mode).then(
    () => undefined,
    (error: unknown) => ({
      path,
      seen: `is not writable by the worker (UID ${String(process.getuid?.())}): ${messageOf(error)}`,
      remedy: `Make the worker's user the owner of ${path}, or run the worker as the current owner or as root. If the file system is read-only, remount it: mount -o remount,rw $(df --output=target ${path} | tail -n 1)`,
    }),
  );

async function full(path: string): Promise<Found | undefined> {
  const disk = await ifExists(statfs(path));
  const free = disk ? disk.bavail * disk.bsize : leastFree;
  if (free >= leastFree) return undefined;
  const seen = `has only ${free} bytes of free disk space, but ${leastFree} bytes are required to start the server`;
  return { path, seen, remedy: 'Free up disk space on the host.' };
}
