import type { ClusterSpec, EffectContext, HostLookup } from '../core/index.js';
import { RollgateError } from '../core/index.js';

/**
 * For what a service changes as a whole: it compares no tokens (EffectContext.token), so the hosts of its nodes do. A worker
 * that was frozen after its look would ask for it when others have gone on, or back.
 * @throws EFFECT_OVERTAKEN, and HOST_UNKNOWN when no host could be asked
 */
export async function claimHosts(host: HostLookup, cluster: ClusterSpec, ctx: EffectContext): Promise<void> {
  const claims = cluster.nodes.map((node) => host(node).lock.claim(ctx));
  const failures = (await Promise.allSettled(claims)).flatMap((c) =>
    c.status === 'rejected' && c.reason instanceof Error ? [c.reason] : [],
  );
  ctx.signal.throwIfAborted();
  // One that is down has seen nothing newer than the others.
  const isOver = (e: Error): boolean => e instanceof RollgateError && e.code === 'EFFECT_OVERTAKEN';
  const failure = failures.find(isOver) ?? (failures.length === claims.length ? failures[0] : undefined);
  if (failure !== undefined) throw failure;
}
