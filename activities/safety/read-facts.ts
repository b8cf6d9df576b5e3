import type { ClusterSpec, EffectContext, NodeId } from '../../core/index.js';
import type { Unread } from '../../core/ports/safety.js';
import type { Reported } from '../../core/safety/facts.js';
import { type ActivityDependencies, requireFacet } from '../effect.js';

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

/** Returns the entries of the "not verified" list. */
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
