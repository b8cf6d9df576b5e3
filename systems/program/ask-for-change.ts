import type { ClusterSpec, EffectContext, NodeId } from '../../core/index.js';
import { claimHosts } from '../claim-hosts.js';
import { type AdapterDependencies, askAdapter } from './adapter.js';
import type { Arguments } from './protocol.js';

type Changing = 'transfer' | 'attach' | 'drain' | 'rejoin' | 'raise' | 'lower' | 'add' | 'promote' | 'remove';

/**
 * Ask for what the whole cluster changes by, unless a newer effect has begun.
 * @throws what {@link claimHosts} and {@link askAdapter} throw
 */
export async function askForChange<V extends Changing>(
  deps: AdapterDependencies,
  cluster: ClusterSpec,
  node: NodeId,
  verb: V,
  args: Arguments[V],
  { ctx, timeoutMs }: { readonly ctx: EffectContext; readonly timeoutMs: number },
): Promise<void> {
  await claimHosts(deps.host, cluster, ctx);
  await askAdapter(deps, cluster, node, verb, args, { signal: ctx.signal, timeoutMs, endsAlone: true });
}
