import type { NodeId } from '../../../core/index.js';
import { claimHosts } from '../claim-hosts.js';
import { type AdapterContext, callAdapter } from './adapter.js';
import type { Arguments } from './protocol.js';

type ChangeVerb =
  'transfer' | 'attach' | 'drain' | 'rejoin' | 'raise' | 'lower' | 'add' | 'fill' | 'promote' | 'remove';

/** The fencing token is checked on the hosts first, so that a superseded attempt changes nothing. */
export async function requestChange<V extends ChangeVerb>(
  adapter: AdapterContext,
  node: NodeId,
  verb: V,
  args: Arguments[V],
  timeoutMs: number,
): Promise<void> {
  await claimHosts(adapter.host, adapter.cluster, adapter.ctx);
  await callAdapter(adapter, node, verb, args, { timeoutMs, killOnDeadline: true });
}
