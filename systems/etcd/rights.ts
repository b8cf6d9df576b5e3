import { z } from 'zod';
import type { Obstacle } from '../../core/index.js';
import { readHash } from './backup/kv-hash.js';
import { settingsOf } from './client.js';
import { type EtcdContext, post } from './context.js';
import { authRemedy, isAuthRefusal } from './refusal.js';
import { askStatuses, byUsefulness } from './status.js';

/** There is none: who may ask is told so, and nothing is computed. */
const laterThanAll = Number.MAX_SAFE_INTEGER;
const User = z.looseObject({ roles: z.array(z.string()).default([]) });

/**
 * Whether this user may do what a run does: move the leader, change the cluster version and the member list, save a backup,
 * and write its keys. All but the last need the role root, which may do everything:
 * https://etcd.io/docs/v3.6/op-guide/authentication/rbac/. So a call is tried that needs it as well, and changes nothing.
 */
export async function missingRights(etcd: EtcdContext): Promise<Obstacle[]> {
  const [node] = byUsefulness(await askStatuses(etcd));
  if (node === undefined) return [];
  try {
    await readHash(etcd, node, laterThanAll);
    return [];
  } catch (error) {
    etcd.ctx.signal.throwIfAborted();
    // A member that is silent is refused for that.
    if (!isAuthRefusal(error)) return [];
    const who = await whoAsks(etcd, node);
    if (who === undefined) return [];
    return [
      {
        code: 'RIGHTS_MISSING',
        message: `${who} lacks the root role, which etcd requires to transfer leadership, change membership and save snapshots`,
        remedy: authRemedy,
      },
    ];
  }
}

/** `undefined`: nobody could log in there, and that is refused by its own name. */
async function whoAsks(etcd: EtcdContext, node: string): Promise<string | undefined> {
  const { user } = settingsOf(etcd.cluster);
  if (user === undefined) return 'an unauthenticated client';
  try {
    const { roles } = await post(etcd, node, '/v3/auth/user/get', { name: user }, User);
    return `user ${user} (${roles.length === 0 ? 'no roles' : `roles: ${roles.join(', ')}`})`;
  } catch (error) {
    etcd.ctx.signal.throwIfAborted();
    return isAuthRefusal(error) ? `user ${user} (roles unknown)` : undefined;
  }
}
