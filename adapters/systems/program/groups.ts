import type { ClusterSpec, EffectContext, GroupId, NodeId } from '../../../core/index.js';
import { groupsIn } from '../../../core/index.js';
import { isUnreachable } from '../failures.js';
import { settingsOf } from './adapter.js';

export const nodesIn = (cluster: ClusterSpec, group: GroupId): NodeId[] =>
  cluster.nodes.filter((n) => n.group === group).map((n) => n.id);

/**
 * The prefix always includes `rollgate/`, because `settings.keyPrefix` may contain application keys. Each
 * group has its own prefix, so that a key in one group is never counted as a write to another.
 */
export function testKeyPrefix(cluster: ClusterSpec, group: GroupId): string {
  const { keyPrefix } = settingsOf(cluster);
  const prefix = keyPrefix.endsWith('rollgate/') ? keyPrefix : `${keyPrefix}rollgate/`;
  return groupsIn(cluster).length > 1 ? `${prefix}${group}/` : prefix;
}

/**
 * @throws The first error with an unknown outcome, because that request may have taken effect, or else the
 * last error.
 */
export async function onAnyNode<T>(
  nodes: readonly NodeId[],
  { signal }: Pick<EffectContext, 'signal'>,
  act: (node: NodeId) => Promise<T>,
): Promise<T> {
  let failure: unknown = new RangeError('a group must have at least one node');
  for (const id of nodes) {
    try {
      return await act(id);
    } catch (error) {
      signal.throwIfAborted();
      if (!isUnreachable(failure)) failure = error;
    }
  }
  throw failure;
}
