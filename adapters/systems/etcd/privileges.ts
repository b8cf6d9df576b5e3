import { z } from 'zod';
import type { Obstacle } from '../../../core/index.js';
import { readHash } from './backup/kv-hash.js';
import { settingsOf } from './client.js';
import { type EtcdContext, post } from './context.js';
import { authRemedy, isAuthError } from './errors.js';
import { readStatuses, preferredNodes } from './status.js';

/** etcd checks privileges first and then rejects this revision, so no hash is computed. */
const futureRevision = Number.MAX_SAFE_INTEGER;
const User = z.looseObject({ roles: z.array(z.string()).default([]) });

/**
 * Checks before a run that the etcd user has the root role, which leadership transfers, cluster version
 * changes, membership changes and snapshots require. The role also covers rollgate's test writes. The check
 * requests a hash, because that call needs the same role but changes nothing. See
 * https://etcd.io/docs/v3.6/op-guide/authentication/rbac/.
 */
export async function checkPrivileges(etcd: EtcdContext): Promise<Obstacle[]> {
  const [node] = preferredNodes(await readStatuses(etcd));
  if (node === undefined) return [];
  try {
    await readHash(etcd, node, futureRevision);
    return [];
  } catch (error) {
    etcd.ctx.signal.throwIfAborted();
    // An authorized user gets a revision error, and another check reports unreachable members.
    if (!isAuthError(error)) return [];
    const user = await describeUser(etcd, node);
    if (user === undefined) return [];
    return [
      {
        code: 'RIGHTS_MISSING',
        message: `${user} lacks the root role, which etcd requires to transfer leadership, change membership and save snapshots`,
        remedy: authRemedy,
      },
    ];
  }
}

/** Returns undefined if the member is unavailable, which another check reports. */
async function describeUser(etcd: EtcdContext, node: string): Promise<string | undefined> {
  const { user } = settingsOf(etcd.cluster);
  if (user === undefined) return 'an unauthenticated client';
  try {
    const { roles } = await post(etcd, node, '/v3/auth/user/get', { name: user }, User);
    return `user ${user} (${roles.length === 0 ? 'no roles' : `roles: ${roles.join(', ')}`})`;
  } catch (error) {
    etcd.ctx.signal.throwIfAborted();
    return isAuthError(error) ? `user ${user} (roles unknown)` : undefined;
  }
}
