import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { type EffectContext, messageOf, RollgateError } from '../../../core/index.js';
import type { Layout } from './layout.js';

const run = promisify(execFile);

export interface ProcessOwner {
  readonly uid: number;
  readonly gid: number;
}

/**
 * Returns undefined if the node's processes run as the worker's user.
 * @throws HOST_USER_UNKNOWN if the user does not exist or the worker cannot switch to it.
 */
export async function resolveOwner(layout: Layout): Promise<ProcessOwner | undefined> {
  const { runAs, node } = layout;
  if (runAs === undefined) return undefined;
  const owner = await findUser(runAs, node);
  const workerUid = process.getuid?.();
  if (owner.uid === workerUid) return undefined;
  if (workerUid !== 0) {
    throw new RollgateError(
      'HOST_USER_UNKNOWN',
      `node ${node} is configured to run as ${runAs} (UID ${owner.uid}), but the worker runs as UID ${String(workerUid)} and cannot start processes as another user`,
      `Run the worker as ${runAs} or as root, or remove runAs from the node's host settings.`,
    );
  }
  return owner;
}

/** A lookup starts two processes, and most operations on a node need one. */
const cachedForMs = 60_000;
const knownUsers = new Map<string, { readonly owner: ProcessOwner; readonly at: number }>();

async function findUser(user: string, node: string): Promise<ProcessOwner> {
  const cached = knownUsers.get(user);
  if (cached && performance.now() - cached.at < cachedForMs) return cached.owner;
  const owner = await lookUpUser(user, node);
  knownUsers.set(user, { owner, at: performance.now() });
  return owner;
}

/** Uses `id` instead of /etc/passwd, so that users from a directory service are found too. */
async function lookUpUser(user: string, node: string): Promise<ProcessOwner> {
  const readId = async (flag: '-u' | '-g') => Number((await run('id', [flag, user])).stdout.trim());
  try {
    return { uid: await readId('-u'), gid: await readId('-g') };
  } catch (error) {
    throw new RollgateError(
      'HOST_USER_UNKNOWN',
      `node ${node} is configured to run as ${user}, but that user was not found on the host: ${messageOf(error).trim()}`,
      `Create user ${user}, or set the node's host.runAs to an existing user.`,
      { cause: error },
    );
  }
}

const heartbeatMs = 250;

/** Sends heartbeats during an operation that cannot report progress, such as copying one large file. */
export async function heartbeating<T>(
  ctx: EffectContext,
  details: () => unknown,
  operation: () => Promise<T>,
): Promise<T> {
  const timer = setInterval(() => ctx.heartbeat(details()), heartbeatMs);
  try {
    return await operation();
  } finally {
    clearInterval(timer);
  }
}
