import { whyUnreachable } from '../../gates/facts.js';
import type { StorageView } from '../../ports/storage.js';
import { type ClusterView, type NodeId, nodesOf, type NodeView, valueOf } from '../../view.js';
import type { StorageViews } from './run.js';

/** A node that has not the storage of this direction yet, or not that alone. */
export interface OpenNode {
  readonly node: NodeView;
  readonly storage: StorageView;
  /** Whether it has to be cut over, which no primary is. */
  readonly cutsOver: boolean;
}

/**
 * The nodes that are left, in order: one that is down, one that was begun, replicas, those that stand aside, the primary.
 * @param changed nodes whose old storage is known to be fed
 */
export function openNodes(
  view: ClusterView,
  storages: StorageViews,
  direction: 'forward' | 'back',
  changed: readonly NodeId[],
): OpenNode[] {
  const open = nodesOf(view).flatMap((node): OpenNode[] => {
    const seen = storages[node.id];
    const storage = seen && valueOf(seen);
    if (!storage) return [];
    const { serves, hasOther } = storage;
    const cutsOver = serves !== (direction === 'forward' ? 'new' : 'old');
    const isOpen =
      direction === 'forward'
        ? cutsOver || (hasOther && !changed.includes(node.id))
        : (hasOther && !storage.isOldPartial) || serves === 'neither';
    return isOpen ? [{ node, storage, cutsOver }] : [];
  });
  const rank = ({ node, storage, cutsOver }: OpenNode): number =>
    [
      whyUnreachable(node) !== undefined,
      storage.serves === 'old' && storage.hasOther,
      !cutsOver,
      valueOf(node.role) !== 'primary' && !node.aside,
      valueOf(node.role) !== 'primary',
      true,
    ].indexOf(true);
  return open.sort((a, b) => rank(a) - rank(b));
}
