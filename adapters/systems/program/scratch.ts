import { type NodeId, type ScratchFacet, groupsIn, messageOf, nodeSpec } from '../../../core/index.js';
import { waitUntil } from '../../util/poll.js';
import { type AdapterDependencies, callAdapter } from './adapter.js';
import { canaryByPosition, canaryByRead } from './canary.js';
import { type Describe, lacks } from './describe.js';
import { nodesIn, onAnyNode, testKeyPrefix } from './groups.js';
import { awaitAll } from '../../util/await-all.js';

/** If the adapter does not implement `erase`, the keys remain, and `kept` returns a note about them. */
export const createScratch = (deps: AdapterDependencies, describe: Describe): ScratchFacet => ({
  // Keys require no setup.
  create: () => Promise.resolve(),

  async drop(cluster, ctx) {
    if (!(await describe(cluster, ctx)).verbs.includes('erase')) return;
    const adapter = { ...deps, cluster, ctx };
    const erase = (group: string) =>
      onAnyNode(nodesIn(cluster, group), ctx, (node) =>
        callAdapter(adapter, node, 'erase', { prefix: testKeyPrefix(cluster, group) }, { timeoutMs: 30_000 }),
      );
    // An unreachable group must not prevent the cleanup of the others.
    await awaitAll(groupsIn(cluster).map(erase));
  },

  async kept(cluster, ctx) {
    if ((await describe(cluster, ctx)).verbs.includes('erase')) return undefined;
    const prefixes = groupsIn(cluster).map((group) => testKeyPrefix(cluster, group));
    return `the test keys under ${prefixes.join(', ')} were not deleted because the adapter does not implement "erase"`;
  },

  async prove(cluster, { token, from, on, timeoutMs, pollMs, byRead }, ctx) {
    const adapter = { ...deps, cluster, ctx };
    const startedAt = performance.now();
    const key = `${testKeyPrefix(cluster, nodeSpec(cluster, from).group)}canary`;
    // The adapter protocol allows only these characters in values.
    const value = token.replaceAll(/[^A-Za-z0-9._/:-]/g, '-');
    const byPosition = !byRead && lacks(await describe(cluster, ctx), 'replica-reads');
    const check = await (byPosition ? canaryByPosition : canaryByRead)(adapter, from, [key, value]);
    // The error of each node whose latest check failed. The result reports them as `why`.
    const errors = new Map<NodeId, string>();
    const hasCanary = async (node: NodeId): Promise<boolean> => {
      try {
        const isPresent = await check(node);
        errors.delete(node);
        return isPresent;
      } catch (error) {
        ctx.signal.throwIfAborted();
        errors.set(node, messageOf(error));
        return false;
      }
    };
    const replicated = await Promise.all(
      on.map(async (node) =>
        (await waitUntil(() => hasCanary(node), { timeoutMs, pollMs }, ctx)) ? [node] : [],
      ),
    );
    const why = [...errors.values()].join('; ');
    return {
      seenOn: replicated.flat(),
      ms: Math.round(performance.now() - startedAt),
      ...(why !== '' && { why }),
      ...(byPosition && { byPosition }),
    };
  },
});
