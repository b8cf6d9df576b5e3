import type { ClusterSpec } from '../spec.js';
import type { NodeId } from '../view.js';
import type { EffectContext } from './context.js';
import type { NodeChange } from './node-change.js';

/**
 * Preserves what a stopped node needs to rejoin, such as WAL. A system that implements this interface must set
 * `ClusterView.needsRetention`.
 */
export interface RetentionFacet {
  /**
   * Starts the retention for a node that is about to stop. The retained data must have a size limit that does not
   * depend on a worker. This method is idempotent.
   */
  retain(cluster: ClusterSpec, node: NodeId, ctx: EffectContext): Promise<readonly NodeChange[]>;
  /**
   * Ends all retention, including that of earlier runs. While a node is unreachable, the method changes nothing
   * unless `force` is set. This method is idempotent.
   * @returns The unreachable nodes.
   */
  release(
    cluster: ClusterSpec,
    options: { readonly force: boolean },
    ctx: EffectContext,
  ): Promise<readonly NodeId[]>;
}
