import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { type EffectContext, messageOf, RollgateError } from '../../core/index.js';
import type { Layout } from './layout.js';

const run = promisify(execFile);

export interface ProcessOwner {
  readonly uid: number;
  readonly gid: number;
}

/**
 * The user as whom the node's process is to be started; `undefined`: as rollgate's own user.
 * @throws HOST_USER_UNKNOWN when there is no such user, or when rollgate may not start processes as that user
 */
export async function ownerOf(layout: Layout): Promise<ProcessOwner | undefined> {
  const { runAs, node } = layout;
  if (runAs === undefined) return undefined;
  const owner = await lookUp(runAs, node);
  const own = process.getuid?.();
  if (owner.uid === own) return undefined;
  if (own !== 0) {
    throw new RollgateError(
      'HOST_USER_UNKNOWN',
      `node ${node} is configured to run as ${runAs} (UID ${owner.uid}), but the worker runs as UID ${String(own)} and cannot start processes as another user`,
      `Run the worker as ${runAs} or as root, or remove runAs from the node's host settings.`,
    );
  }
  return owner;
}

/** Asked of `id`, so that users of a directory service are found as well as those of /etc/passwd. */
async function lookUp(user: string, node: string): Promise<ProcessOwner> {
  const ask = async (flag: '-u' | '-g') => Number((await run('id', [flag, user])).stdout.trim());
  try {
    return { uid: await ask('-u'), gid: await ask('-g') };
  } catch (error) {
    throw new RollgateError(
      'HOST_USER_UNKNOWN',
      `node ${node} is configured to run as ${user}, but that user was not found on the host: ${messageOf(error).trim()}`,
      `Create user ${user}, or set the node's host.runAs to an existing user.`,
      { cause: error },
    );
  }
}

const everyMs = 250;

/** Heartbeat while the effect waits for something that cannot do so itself, such as one large file. */
export async function heartbeating<T>(
  ctx: EffectContext,
  details: () => unknown,
  act: () => Promise<T>,
): Promise<T> {
  const timer = setInterval(() => ctx.heartbeat(details()), everyMs);
  try {
    return await act();
  } finally {
    clearInterval(timer);
  }
}
