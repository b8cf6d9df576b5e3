import { type Identities, identityKey } from '../core/identity.js';
import { type EffectContext, messageOf } from '../core/index.js';
import type { ActivityDependencies } from './effect.js';
import type { Activities } from '../core/run/all-activities.js';

/** Only missing identities are read, so one that the run has pinned is never replaced. */
export async function identifyNodes(
  deps: Pick<ActivityDependencies, 'host' | 'system'>,
  { cluster, accessibleOnly }: Parameters<Activities['identifyNodes']>[0],
  ctx: EffectContext,
): Promise<Identities> {
  const entries = cluster.nodes.map(async (node) => {
    const key = identityKey(node);
    const pinned = ctx.identities?.[key];
    let host = pinned?.host;
    try {
      host ??= await deps.host(node).lifecycle.identify?.(ctx);
    } catch (error) {
      if (!accessibleOnly || ctx.signal.aborted) throw error;
      ctx.warn?.(`could not record the host identity of ${node.id}: ${messageOf(error)}`);
    }
    const server = pinned?.server ?? (await deps.system(cluster).identify?.(cluster, node.id, ctx));
    return host === undefined && !server ? [] : [[key, { host, server }] as const];
  });
  return { ...ctx.identities, ...Object.fromEntries((await Promise.all(entries)).flat()) };
}
