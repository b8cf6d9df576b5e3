import { whyUnhealthy } from '../core/gates/facts.js';
import { type ClusterView, findNode, type NodeView, valueOf } from '../core/index.js';
import { fails, type Finding } from './check.js';

export const asBefore = { name: 'as-before', claim: 'the cluster is back in its original state' };

/**
 * What the checks have left otherwise than they found it; `undefined`: nothing.
 * @param kept what of ours stays in the cluster, in words
 */
export function notPutBack(
  before: ClusterView,
  after: ClusterView,
  kept: string | undefined,
): Finding | undefined {
  const [broken, moved] = [[] as string[], [] as string[]];
  for (const { id, primaries, nodes } of before.groups) {
    const now = after.groups.find((g) => g.id === id)?.primaries ?? [];
    const of = before.groups.length > 1 ? ` of ${id}` : '';
    const change = `the primary${of} changed from ${primaries.join(' and ') || 'none'} to ${now.join(' and ') || 'none'}`;
    if (now.join() !== primaries.join()) (now.length === 1 ? moved : broken).push(change);
    broken.push(...nodes.flatMap((was) => worse(was, findNode(after, was.id), primaries, now) ?? []));
  }
  const all = [...broken, ...moved, ...(kept === undefined ? [] : [kept])].join('; ');
  if (broken.length > 0)
    return fails(
      `the cluster was not restored to its state before the test: ${all}`,
      'In each group, keep the node that clients wrote to as the only primary, and configure the other nodes to replicate from it.',
    );
  return all === '' ? undefined : { kind: 'not-put-back', seen: all };
}

function worse(
  was: NodeView,
  is: NodeView | undefined,
  led: readonly string[],
  leads: readonly string[],
): string | undefined {
  if (!is || whyUnhealthy(was)) return undefined;
  const unwell = whyUnhealthy(is)?.observed;
  if (unwell !== undefined) return unwell;
  const levels = [was, is].map((n) => n.featureLevel && valueOf(n.featureLevel));
  if (levels[0] !== levels[1])
    return `the feature level of ${is.id} changed from ${levels.map((level) => level ?? 'unknown').join(' to ')}`;
  const upstream = valueOf(is.upstream);
  const hasFollowed = led.includes(valueOf(was.upstream) ?? was.id);
  const isAstray = leads.length === 1 && !leads.includes(upstream ?? is.id);
  return hasFollowed && isAstray
    ? `${is.id} is not replicating from ${leads.join()} (upstream: ${upstream ?? 'none'})`
    : undefined;
}
