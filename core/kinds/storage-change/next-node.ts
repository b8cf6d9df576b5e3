import { whyUnreachable } from '../../gates/checks.js';
import type { StorageView } from '../../ports/storage.js';
import { type ClusterView, type NodeId, nodesOf, type NodeView, valueOf } from '../../view.js';
import type { StorageViews } from './run.js';

/*
 * After a node's cutover, its old storage keeps receiving changes, so that a rollback can switch to it again
 * and delete the new one.
 *
 *   `serves`  `hasOther`  state of the node
 *   old       false       Not started, or rolled back.
 *   old       true        New storage exists, possibly incomplete, but is not in use.
 *   neither   any         The cutover was interrupted.
 *   new       true        Cut over. The old storage allows a rollback, unless `isOldPartial`.
 *   new       false       Finished. No old storage remains.
 */

/** A node on which a storage change, or its rollback, still has work to do. */
export interface PendingNode {
  readonly node: NodeView;
  readonly storage: StorageView;
  /** Whether the node has to switch to its other storage. A primary needs a switchover first. */
  readonly cutsOver: boolean;
}

/**
 * Returns the remaining nodes in processing order: unreachable nodes, nodes with unfinished new storage,
 * nodes that need no cutover, ordinary replicas, special-purpose replicas, and the primary.
 * @param changed The nodes that are known to use the new storage and keep the old storage up to date.
 */
export function pendingStorageNodes(
  view: ClusterView,
  storages: StorageViews,
  direction: 'forward' | 'back',
  changed: readonly NodeId[],
): PendingNode[] {
  const pending = nodesOf(view).flatMap((node): PendingNode[] => {
    const observed = storages[node.id];
    const storage = observed && valueOf(observed);
    if (!storage) return [];
    const { serves, hasOther } = storage;
    const cutsOver = serves !== (direction === 'forward' ? 'new' : 'old');
    // A node that has cut over is pending until its old storage is known to be kept up to date. A rollback
    // skips a node whose old storage is partially deleted (`isOldPartial`), because it cannot return to it.
    const isPending =
      direction === 'forward'
        ? cutsOver || (hasOther && !changed.includes(node.id))
        : (hasOther && !storage.isOldPartial) || serves === 'neither';
    return isPending ? [{ node, storage, cutsOver }] : [];
  });
  // A node's rank is the index of the first condition that it meets.
  const rank = ({ node, storage, cutsOver }: PendingNode): number =>
    [
      whyUnreachable(node) !== undefined,
      storage.serves === 'old' && storage.hasOther,
      !cutsOver,
      valueOf(node.role) !== 'primary' && !node.aside,
      valueOf(node.role) !== 'primary',
      true,
    ].indexOf(true);
  return pending.sort((a, b) => rank(a) - rank(b));
}
