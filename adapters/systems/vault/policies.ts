import { z } from 'zod';
import type { NodeId } from '../../../core/index.js';
import type { Unread } from '../../../core/ports/safety.js';
import { call, hasStatus, slowRequest, type Vault } from './client.js';

const Names = z.object({ data: z.object({ keys: z.array(z.string()) }) });
const Policy = z.object({ data: z.object({ policy: z.string() }) });

export const unreadPolicies: Unread = {
  what: 'the ACL policies',
  reason: 'the token lacks "list" and "read" on sys/policies/acl/*',
};

/**
 * Returns the text of each ACL policy, which is `undefined` if the active node cannot parse it. Returns `undefined` if
 * the token may not read the policies.
 */
export async function readPolicies(
  v: Vault,
  active: NodeId,
): Promise<Map<string, string | undefined> | undefined> {
  const policies = new Map<string, string | undefined>();
  const read = async (name: string): Promise<void> => {
    try {
      policies.set(
        name,
        (await call(v, active, `sys/policies/acl/${encodeURIComponent(name)}`, Policy, slowRequest)).data
          .policy,
      );
    } catch (error) {
      if (hasStatus(error, 400)) policies.set(name, undefined);
      // The policy may have been deleted since it was listed.
      else if (!hasStatus(error, 404)) throw error;
    }
  };
  try {
    const { data } = await call(v, active, 'sys/policies/acl/?list=true', Names, slowRequest);
    for (const name of data.keys) await read(name);
    return policies;
  } catch (error) {
    if (hasStatus(error, 403)) return undefined;
    throw error;
  }
}
