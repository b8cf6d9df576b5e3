import type { NodeId, ScratchFacet } from '../../core/index.js';
import { groupsIn, messageOf, nodeSpec } from '../../core/index.js';
import { waitUntil } from '../../util/poll.js';
import { type AdapterDependencies, callAdapter } from './adapter.js';
import type { Describe } from './describe.js';
import { nodesIn, onAny, ownKeys } from './groups.js';

/** Keys below `keyPrefix`. Where the adapter cannot erase them they stay. */
export const createScratch = (deps: AdapterDependencies, describe: Describe): ScratchFacet => ({
  // A key needs nothing that has to be made before.
  create: () => Promise.resolve(),

  async drop(cluster, ctx) {
    if (!(await describe(cluster, ctx)).verbs.includes('erase')) return;
    const adapter = { ...deps, cluster, ctx };
    const erase = (group: string) =>
      onAny(nodesIn(cluster, group), ctx, (node) =>
        callAdapter(adapter, node, 'erase', { prefix: ownKeys(cluster, group) }, { timeoutMs: 30_000 }),
      );
    // A group that is dark does not keep the others from it.
    const erased = await Promise.allSettled(groupsIn(cluster).map(erase));
    for (const one of erased) if (one.status === 'rejected') throw one.reason;
  },

  async kept(cluster, ctx) {
    if ((await describe(cluster, ctx)).verbs.includes('erase')) return undefined;
    const prefixes = groupsIn(cluster).map((group) => ownKeys(cluster, group));
    return `the test keys under ${prefixes.join(', ')} were not deleted because the adapter does not implement "erase"`;
  },

  async prove(cluster, { token, from, on, timeoutMs, pollMs }, ctx) {
    const adapter = { ...deps, cluster, ctx };
    const began = performance.now();
    const key = `${ownKeys(cluster, nodeSpec(cluster, from).group)}canary`;
    const value = token.replaceAll(/[^A-Za-z0-9._/:-]/g, '-');
    await callAdapter(adapter, from, 'write', { entries: [[key, value]] });
    const errors = new Map<NodeId, string>();
    const shows = async (node: NodeId): Promise<boolean> => {
      try {
        const { entries } = await callAdapter(adapter, node, 'read', { prefix: key, stale: true });
        errors.delete(node);
        return entries.some(([found, content]) => found === key && content === value);
      } catch (error) {
        ctx.signal.throwIfAborted();
        errors.set(node, messageOf(error));
        return false;
      }
    };
    const seen = await Promise.all(
      on.map(async (node) =>
        (await waitUntil(() => shows(node), { timeoutMs, pollMs }, ctx)) ? [node] : [],
      ),
    );
    const why = [...errors.values()].join('; ');
    return { seenOn: seen.flat(), ms: Math.round(performance.now() - began), ...(why !== '' && { why }) };
  },
});
