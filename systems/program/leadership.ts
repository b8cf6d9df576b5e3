import { counted } from '../../core/format.js';
import type { ClusterSpec, EffectContext, LeadershipFacet, NodeId } from '../../core/index.js';
import { messageOf, RollgateError } from '../../core/index.js';
import { waitUntil } from '../../util/poll.js';
import { orUnknown } from '../failures.js';
import { type AdapterDependencies, callAdapter } from './adapter.js';
import { requestChange } from './request-change.js';
import type { Describe } from './describe.js';

const rejoinMs = 30_000;
const pollMs = 200;

/**
 * Supports custom services whose nodes lead many Raft groups or partitions. Before a node stops, `handOver`
 * calls the adapter's `drain` operation until the node reports that it leads none. Afterward, `allow` makes
 * the node electable again.
 */
export function createLeadership(deps: AdapterDependencies, describe: Describe): LeadershipFacet {
  const supports = async (cluster: ClusterSpec, verb: 'drain' | 'rejoin', ctx: EffectContext) =>
    (await describe(cluster, ctx)).verbs.includes(verb);
  /** Returns the number of groups that the node leads, or the reason why that is unknown. */
  const countLed = async (
    cluster: ClusterSpec,
    node: NodeId,
    ctx: EffectContext,
  ): Promise<number | string> => {
    const state = await orUnknown(callAdapter({ ...deps, cluster, ctx }, node, 'observe', {}), ctx);
    if (state.kind === 'unknown') return state.reason;
    return state.value.leads ?? 'the adapter does not report "leads"';
  };
  return {
    async handOver(cluster, node, timeoutMs, ctx) {
      if (!(await supports(cluster, 'drain', ctx))) return;
      let led = await countLed(cluster, node, ctx);
      // Skip the drain if the count is unknown, so that a node whose new version fails to start can still be
      // stopped.
      if (typeof led === 'string') return;
      const deadline = performance.now() + timeoutMs;
      let lastError = '';
      // Drain even a node that currently leads nothing, so that it is not elected before it stops.
      const tryDrain = async (): Promise<boolean> => {
        const remainingMs = Math.max(1000, deadline - performance.now());
        try {
          await requestChange({ ...deps, cluster, ctx }, node, 'drain', {}, remainingMs);
        } catch (error) {
          ctx.signal.throwIfAborted();
          if (error instanceof RollgateError && error.code === 'EFFECT_OVERTAKEN') throw error;
          lastError = `; ${messageOf(error)}`;
          return false;
        }
        led = await countLed(cluster, node, ctx);
        return led === 0;
      };
      if (await waitUntil(tryDrain, { timeoutMs, pollMs }, ctx)) return;
      const remaining =
        typeof led === 'string'
          ? `the number of groups that the node still leads is unknown (${String(led)})`
          : `the node still leads ${counted(led, 'group')}`;
      throw new RollgateError(
        'GATE_HELD',
        `${node} did not transfer leadership of all its Raft groups or partitions within ${timeoutMs} ms: ${remaining}${lastError}`,
        'The node was not stopped. Check that other nodes can take over leadership, then retry. If the transfers need more time, increase timeouts.drain.',
      );
    },

    async allow(cluster, node, ctx) {
      if (await supports(cluster, 'rejoin', ctx))
        await requestChange({ ...deps, cluster, ctx }, node, 'rejoin', {}, rejoinMs);
    },
  };
}
