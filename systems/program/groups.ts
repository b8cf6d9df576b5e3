import type { ClusterSpec, EffectContext, GroupId, NodeId } from '../../core/index.js';
import { groupsIn } from '../../core/index.js';
import { isUnreachable } from '../failures.js';
import { settingsOf } from './adapter.js';

export const nodesIn = (cluster: ClusterSpec, group: GroupId): NodeId[] =>
  cluster.nodes.filter((n) => n.group === group).map((n) => n.id);

/**
 * Below it there is nothing but what a run has written: the prefix of the settings may hold keys of others. Each of several groups
 * has keys of its own, so that what one of them holds is never taken for a write to another.
 */
export function ownKeys(cluster: ClusterSpec, group: GroupId): string {
  const { keyPrefix } = settingsOf(cluster);
  const own = keyPrefix.endsWith('rollgate/') ? keyPrefix : `${keyPrefix}rollgate/`;
  return groupsIn(cluster).length > 1 ? `${own}${group}/` : own;
}

/** Through the first node that does it. @throws what one said whose outcome is unknown, else what the last one said */
export async function onAny<T>(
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
