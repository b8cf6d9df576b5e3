import type { ClusterSpec } from '../spec.js';
import type { NodeId } from '../view.js';
import type { EffectContext } from './context.js';

/** Something other than a replica that receives the primary's changes, and must continue after a switchover. */
export type Consumer = { readonly kind: 'archive' } | { readonly kind: 'subscriber'; readonly slot: string };

export interface ConsumersFacet {
  /** The consumers that work on `primary` now. Changes nothing. */
  list(cluster: ClusterSpec, primary: NodeId, ctx: EffectContext): Promise<readonly Consumer[]>;
  /**
   * Wait until each consumer makes progress on the current primary.
   * @param options.accept the acknowledged risks; a consumer whose loss is among them is skipped
   * @returns the state of each consumer that has not made progress within the time limit
   */
  findStalled(
    cluster: ClusterSpec,
    consumers: readonly Consumer[],
    options: { readonly timeoutMs: number; readonly accept: readonly string[] },
    ctx: EffectContext,
  ): Promise<readonly string[]>;
}
