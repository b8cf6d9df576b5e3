import type { ClusterSpec } from '../spec.js';
import type { NodeId } from '../view.js';
import type { EffectContext } from './context.js';

/** Something other than a replica that depends on the primary, and must continue after a switchover. */
export type Consumer =
  | { readonly kind: 'archive' }
  | { readonly kind: 'subscriber'; readonly slot: string }
  | { readonly kind: 'virtual-ip' }
  /** `daemons`: the nodes on which its daemon runs. */
  | { readonly kind: 'failover-manager'; readonly daemons: readonly NodeId[] };

/** A task that remains for the operator after a run. It does not affect the outcome. */
export interface FollowUp {
  readonly what: string;
  readonly command: string;
}

export interface ConsumersFacet {
  /** What consumers have left on the previous primaries `nodes`. Changes nothing. */
  findAbandoned?(
    cluster: ClusterSpec,
    options: { readonly nodes: readonly NodeId[]; readonly accept: readonly string[] },
    ctx: EffectContext,
  ): Promise<readonly FollowUp[]>;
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
