import { counted } from '../../core/format.js';
import type { ClusterSpec, EffectContext, LeadershipFacet, NodeId } from '../../core/index.js';
import { messageOf, RollgateError } from '../../core/index.js';
import { waitUntil } from '../../util/poll.js';
import { orUnknown } from '../failures.js';
import { type AdapterDependencies, callAdapter } from './adapter.js';
import { askForChange } from './ask-for-change.js';
import type { Describe } from './describe.js';

const rejoinMs = 30_000;
const pollMs = 200;

/** The adapter asks for it, and `leads` shows what has come of it. */
export function createLeadership(deps: AdapterDependencies, describe: Describe): LeadershipFacet {
  const offers = async (cluster: ClusterSpec, verb: 'drain' | 'rejoin', ctx: EffectContext) =>
    (await describe(cluster, ctx)).verbs.includes(verb);
  /** @returns why not, where the node does not say it */
  const leads = async (cluster: ClusterSpec, node: NodeId, ctx: EffectContext): Promise<number | string> => {
    const state = await orUnknown(callAdapter({ ...deps, cluster, ctx }, node, 'observe', {}), ctx);
    if (state.kind === 'unknown') return state.reason;
    return state.value.leads ?? 'the adapter does not report "leads"';
  };
  return {
    async handOver(cluster, node, timeoutMs, ctx) {
      if (!(await offers(cluster, 'drain', ctx))) return;
      let seen = await leads(cluster, node, ctx);
      // A release that does not start has to be stopped all the same.
      if (typeof seen === 'string') return;
      const end = performance.now() + timeoutMs;
      let said = '';
      // Also of a node that leads nothing now: it shall not be elected until it stops.
      const isFree = async (): Promise<boolean> => {
        const remainingMs = Math.max(1000, end - performance.now());
        try {
          await askForChange({ ...deps, cluster, ctx }, node, 'drain', {}, remainingMs);
        } catch (error) {
          ctx.signal.throwIfAborted();
          if (error instanceof RollgateError && error.code === 'EFFECT_OVERTAKEN') throw error;
          said = `; ${messageOf(error)}`;
          return false;
        }
        seen = await leads(cluster, node, ctx);
        return seen === 0;
      };
      if (await waitUntil(isFree, { timeoutMs, pollMs }, ctx)) return;
      const left =
        typeof seen === 'string'
          ? `the number of groups that the node still leads is unknown (${String(seen)})`
          : `the node still leads ${counted(seen, 'group')}`;
      throw new RollgateError(
        'GATE_HELD',
        `${node} did not transfer leadership of all its Raft groups or partitions within ${timeoutMs} ms: ${left}${said}`,
        'The node was not stopped. Check that other nodes can take over leadership, then retry. If the transfers need more time, increase timeouts.drain.',
      );
    },

    async allow(cluster, node, ctx) {
      if (await offers(cluster, 'rejoin', ctx))
        await askForChange({ ...deps, cluster, ctx }, node, 'rejoin', {}, rejoinMs);
    },
  };
}
