import type { NodeId } from '../../core/index.js';
import { claimHosts } from '../claim-hosts.js';
import { type AdapterContext, callAdapter } from './adapter.js';
import type { Arguments } from './protocol.js';

type Changing = 'transfer' | 'attach' | 'drain' | 'rejoin' | 'raise' | 'lower' | 'add' | 'promote' | 'remove';

/**
 * Ask for what the whole cluster changes by, unless a newer effect has begun.
 * @throws what {@link claimHosts} and {@link askAdapter} throw
 */
export async function askForChange<V extends Changing>(
  adapter: AdapterContext,
  node: NodeId,
  verb: V,
  args: Arguments[V],
  timeoutMs: number,
): Promise<void> {
  await claimHosts(adapter.host, adapter.cluster, adapter.ctx);
  await callAdapter(adapter, node, verb, args, { timeoutMs, endsAlone: true });
}
