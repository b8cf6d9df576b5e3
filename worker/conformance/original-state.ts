import { whyUnhealthy } from '../../core/gates/checks.js';
import { type ClusterView, findNode, type NodeView, valueOf } from '../../core/index.js';
import { fails, type Finding } from './check.js';

/**
 * Identifies the final result of `rollgate adapter test`, which is reported only if cleanup was incomplete.
 */
export const restoredCheck = { name: 'as-before', claim: 'the cluster is back in its original state' };

/**
 * Compares the cluster before and after the conformance checks, and returns `undefined` if nothing changed. A
 * degraded node or a group without a single primary is a failure. A different primary or leftover test data
 * is only reported.
 * @param leftovers Describes the test data that could not be removed.
 */
export function compareWithOriginal(
  before: ClusterView,
  after: ClusterView,
  leftovers: string | undefined,
): Finding | undefined {
  const [broken, moved] = [[] as string[], [] as string[]];
  for (const { id, primaries, nodes } of before.groups) {
    const now = after.groups.find((g) => g.id === id)?.primaries ?? [];
    const groupSuffix = before.groups.length > 1 ? ` of ${id}` : '';
    const change = `the primary${groupSuffix} changed from ${primaries.join(' and ') || 'none'} to ${now.join(' and ') || 'none'}`;
    if (now.join() !== primaries.join()) (now.length === 1 ? moved : broken).push(change);
    broken.push(
      ...nodes.flatMap(
        (previous) => describeRegression(previous, findNode(after, previous.id), primaries, now) ?? [],
      ),
    );
  }
  const differences = [...broken, ...moved, ...(leftovers === undefined ? [] : [leftovers])].join('; ');
  if (broken.length > 0)
    return fails(
      `the cluster was not restored to its state before the test: ${differences}`,
      'In each group, keep the node that clients wrote to as the only primary, and configure the other nodes to replicate from it.',
    );
  return differences === '' ? undefined : { kind: 'not-put-back', seen: differences };
}

/** Describes how a previously healthy node has degraded, or returns `undefined` if it has not. */
function describeRegression(
  previous: NodeView,
  current: NodeView | undefined,
  oldPrimaries: readonly string[],
  primaries: readonly string[],
): string | undefined {
  if (!current || whyUnhealthy(previous)) return undefined;
  const problem = whyUnhealthy(current)?.observed;
  if (problem !== undefined) return problem;
  const levels = [previous, current].map((n) => n.featureLevel && valueOf(n.featureLevel));
  if (levels[0] !== levels[1])
    return `the feature level of ${current.id} changed from ${levels.map((level) => level ?? 'unknown').join(' to ')}`;
  const upstream = valueOf(current.upstream);
  // A primary has no upstream, so its own ID is used and it counts as attached.
  const wasAttached = oldPrimaries.includes(valueOf(previous.upstream) ?? previous.id);
  const isDetached = primaries.length === 1 && !primaries.includes(upstream ?? current.id);
  return wasAttached && isDetached
    ? `${current.id} is not replicating from ${primaries.join()} (upstream: ${upstream ?? 'none'})`
    : undefined;
}
