import type { ClusterSpec, EffectContext, NodeId } from '../../core/index.js';
import type { Unread } from '../../core/ports/safety.js';
import type { Reported } from '../../core/safety/facts.js';
import { type ActivityDependencies, requireFacet } from '../effect.js';
import { observed } from '../observed.js';

export type SafetyDependencies = Pick<ActivityDependencies, 'system' | 'secrets'>;

export const readFacts = async (
  deps: SafetyDependencies,
  cluster: ClusterSpec,
  id: NodeId,
  ctx: EffectContext,
): Promise<Reported> => ({
  ...(await requireFacet(deps.system(cluster), 'safety').readNode(cluster, id, ctx)),
  id,
});

/** Reports a failed read as unread state, for a check that must continue without the node. */
export async function tryReadFacts(
  deps: SafetyDependencies,
  cluster: ClusterSpec,
  id: NodeId,
  ctx: EffectContext,
): Promise<Reported> {
  const result = await observed(() => readFacts(deps, cluster, id, ctx), ctx);
  if (result.kind === 'known') return result.value;
  return { id, facts: {}, unread: [{ what: `the settings of ${id}`, reason: result.reason }] };
}

export const describeUnread = (
  { secrets }: SafetyDependencies,
  sources: readonly { readonly unread?: readonly Unread[] }[],
): string[] => [
  ...new Set(
    sources.flatMap(({ unread = [] }) =>
      unread.map(({ what, reason }) => secrets.redact(`${what}: ${reason}`)),
    ),
  ),
];
