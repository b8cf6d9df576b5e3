import { z } from 'zod';
import { type ScratchFacet, valueOf } from '../../../core/index.js';
import { poll } from '../../util/poll.js';
import { call, slowRequest, type Vault } from './client.js';
import { canaryKey, findKv, listKeys, probeKeyPrefix, secretBody } from './kv.js';
import { observe } from './observe.js';
import { findActive, readLeader } from './status.js';
import { unsealNodes } from './unseal.js';

/** Returns a Raft index that includes the write. */
export async function writeCanary(v: Vault, value: string): Promise<number> {
  const active = await findActive(v);
  const { data } = await findKv(v, active);
  await call(v, active, data + canaryKey, z.unknown(), { ...slowRequest, body: secretBody(value) });
  return (await readLeader(v, active)).raft_applied_index;
}

/** Standbys serve no reads, so a standby counts as having the canary once it has applied its Raft index. */
export async function proveReplication(
  v: Vault,
  canary: Parameters<ScratchFacet['prove']>[1],
): ReturnType<ScratchFacet['prove']> {
  const startedAt = performance.now();
  const index = await writeCanary(v, canary.token);
  const check = async () => {
    const [{ nodes }] = (await observe(v)).groups;
    if (nodes.some((n) => n.needsUnseal)) await unsealNodes(v);
    const current = nodes.filter(
      (n) => n.lag.kind === 'known' && (valueOf(n.position)?.offset ?? -1) >= index,
    );
    const [why] = nodes.flatMap(({ lag }) => (lag.kind === 'unknown' ? lag.reason : []));
    return { seenOn: canary.on.filter((id) => current.some((n) => n.id === id)), why };
  };
  const result = await poll(check, ({ seenOn }) => seenOn.length === canary.on.length, canary, v.ctx);
  return { ...result, ms: Math.round(performance.now() - startedAt), byPosition: true };
}

/** Deletes only the secrets with rollgate's names, because applications may use the same path. */
export async function deleteTestSecrets(v: Vault): Promise<void> {
  const active = await findActive(v);
  const kv = await findKv(v, active);
  const keys = (await listKeys(v, active, kv)).filter(
    (key) => key === canaryKey || key.startsWith(probeKeyPrefix),
  );
  for (const key of keys)
    await call(v, active, kv.metadata + encodeURIComponent(key), z.unknown(), {
      ...slowRequest,
      method: 'DELETE',
    });
}
