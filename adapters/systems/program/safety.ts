import type { ClusterSpec, EffectContext, NodeId } from '../../../core/index.js';
import type { Fact, SafetyFacet, Unread } from '../../../core/ports/safety.js';
import { type AdapterDependencies, invokeAdapter } from './adapter.js';
import type { Describe } from './describe.js';
import type { AdapterResponse } from './protocol.js';

const unread: Unread[] = [
  { what: 'settings, users and signs of damage', reason: 'the adapter does not implement "facts"' },
];
const reported = { covers: 'what the optional `facts` operation reports' };

export function createSafety(deps: AdapterDependencies, describe: Describe): SafetyFacet {
  const read = async (
    cluster: ClusterSpec,
    node: NodeId,
    ctx: EffectContext,
  ): Promise<AdapterResponse<'facts'> | undefined> =>
    (await describe(cluster, ctx)).verbs.includes('facts')
      ? invokeAdapter(deps, cluster, node, 'facts', {}, { signal: ctx.signal })
      : undefined;
  return {
    rules: {
      restart: reported,
      candidate: reported,
      attempt: { declined: 'an adapter does not report whether a failed transfer interrupted clients' },
      health: reported,
      proof: { covers: "the probe's writes" },
    },
    howToChange: {},
    async readNode(cluster, node, ctx) {
      const response = await read(cluster, node, ctx);
      if (!response) return { facts: {}, unread };
      const facts = Object.entries(response.facts).map(([name, fact]): [string, Fact] => [
        name,
        {
          value: fact.value,
          treatment: fact.treatment,
          isPublic: fact.public,
          isDefault: fact.default,
          ...(fact.next !== undefined &&
            fact.next !== fact.value && {
              next: { value: fact.next ?? undefined, cause: fact.edited ? 'edit' : 'runtime' },
            }),
        },
      ]);
      return {
        facts: Object.fromEntries(facts),
        version: response.version,
        startFailure: response.startFailure,
      };
    },
    async readHealth(cluster, ctx) {
      const responses = await Promise.all(cluster.nodes.map(({ id }) => read(cluster, id, ctx)));
      const all = responses.flatMap((response) => Object.entries(response?.health ?? {}));
      const checks = [...new Set(all.map(([name]) => name))].map((name) => {
        const [message] = all.flatMap(([other, result]) => (other === name && result !== true ? result : []));
        return {
          name,
          ...(message !== undefined && { problem: { message, remedy: `make sure that ${name}` } }),
        };
      });
      return { checks };
    },
  };
}
