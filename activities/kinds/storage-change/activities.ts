import type { StoragePlanInput } from '../../../core/kinds/storage-change/plan.js';
import { changingNodes, type StorageViews } from '../../../core/kinds/storage-change/run.js';
import type { EffectContext } from '../../../core/ports/context.js';
import type { ChangingNode, StorageFacet } from '../../../core/ports/storage.js';
import type { StorageRunSpec } from '../../../core/kinds/storage-change/types.js';
import { type ClusterSpec, nodeSpec } from '../../../core/spec.js';
import { type ActivityDependencies, changing, reading, requireFacet } from '../../effect.js';
import { observed } from '../../observed.js';
import { requireNoBlockers } from '../../preflight.js';
import { enforceRisks } from '../../../core/plan/enforce-risks.js';

/**
 * The activities of a storage change. See R-MIG 6 in test/RULES.md.
 *
 *   after                              node uses  inactive copy
 *   exportStorage, makeStorage         old        new, at the export position
 *   feedStorage                        old        new, kept up to date
 *   cutOverStorage (new), feedStorage  new        old, kept up to date for a rollback
 *   dropStorage (old)                  new        none
 */
export function createStorageActivities(deps: ActivityDependencies) {
  const facetOf = (cluster: ClusterSpec): StorageFacet => requireFacet(deps.system(cluster), 'storage');

  /**
   * Registers the fencing token on the host, which rejects a superseded attempt, and returns the storage
   * facet.
   */
  const claim = async (
    cluster: ClusterSpec,
    { node }: ChangingNode,
    ctx: EffectContext,
  ): Promise<StorageFacet> => {
    await deps.host(nodeSpec(cluster, node)).lock.claim(ctx);
    return facetOf(cluster);
  };

  return {
    ...reading(deps, {
      // Repeats the plan's preflight checks before each node.
      rehearseStorage: ({ cluster, of, accept }, ctx) =>
        requireNoBlockers(
          async () => enforceRisks((await facetOf(cluster).inspect(cluster, [of], ctx)).obstacles, accept),
          ctx,
        ),
      observeStorage: ({ cluster, nodes }, ctx) => observe(deps, cluster, nodes, ctx),
      readWire: ({ cluster, node }, ctx) => facetOf(cluster).wire(cluster, node, ctx),
    }),
    ...changing(deps, {
      exportStorage: async ({ cluster, of }, ctx) => (await claim(cluster, of, ctx)).export(cluster, of, ctx),
      makeStorage: async ({ cluster, of, at }, ctx) =>
        (await claim(cluster, of, ctx)).make(cluster, of, at, ctx),
      // Compares both copies at `at`, or at a current position if it is undefined.
      compareStorage: async ({ cluster, of, at }, ctx) =>
        (await claim(cluster, of, ctx)).compare(cluster, of, at, ctx),
      feedStorage: async ({ cluster, of }, ctx) => (await claim(cluster, of, ctx)).feed(cluster, of, ctx),
      // `use` and `which` select the `old` or the `new` copy, so these two activities also serve a rollback.
      cutOverStorage: async ({ cluster, of, use }, ctx) =>
        (await claim(cluster, of, ctx)).cutOver(cluster, of, use, ctx),
      dropStorage: async ({ cluster, of, which }, ctx) => {
        const facet = await claim(cluster, of, ctx);
        await facet.drop(cluster, of, which, ctx);
        return facet.listKept?.(cluster, of.node, ctx);
      },
    }),
  };
}

export async function inspectStorageChange(
  deps: ActivityDependencies,
  spec: StorageRunSpec,
  ctx: EffectContext,
): Promise<Pick<StoragePlanInput, 'prospect' | 'storages'>> {
  const { cluster } = spec;
  const nodes = changingNodes(spec);
  const [prospect, storages] = await Promise.all([
    deps.system(cluster).storage?.inspect(cluster, nodes, ctx),
    observe(deps, cluster, nodes, ctx),
  ]);
  return { prospect, storages };
}

async function observe(
  deps: ActivityDependencies,
  cluster: ClusterSpec,
  nodes: readonly ChangingNode[],
  ctx: EffectContext,
): Promise<StorageViews> {
  const look = (node: ChangingNode) => requireFacet(deps.system(cluster), 'storage').look(cluster, node, ctx);
  const entries = nodes.map(async (node) => [node.node, await observed(() => look(node), ctx)] as const);
  return Object.fromEntries(await Promise.all(entries));
}
