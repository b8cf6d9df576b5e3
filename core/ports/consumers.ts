import type { Code } from '../codes.js';
import type { ClusterSpec } from '../spec.js';
import type { NodeId } from '../view.js';
import type { EffectContext } from './context.js';

/** A component other than a replica that depends on the primary and must keep working after a switchover. */
export type Consumer =
  | { readonly kind: 'archive' }
  | { readonly kind: 'subscriber'; readonly slot: string }
  | { readonly kind: 'virtual-ip' }
  /** `daemons` lists the nodes on which the manager's daemon runs. */
  | { readonly kind: 'failover-manager'; readonly daemons: readonly NodeId[] };

/** A task that remains for the operator after a run. It does not affect the outcome. */
export interface FollowUp {
  readonly what: string;
  readonly command: string;
  /** The check that reported the task. If it passes later in the run, the task is removed. */
  readonly code?: Code;
}

/** The part of a `DataSystem` that verifies that consumers survive a switchover. */
export interface ConsumersFacet {
  /** Returns cleanup tasks for objects that consumers left on the previous primaries (`nodes`). Read-only. */
  findAbandoned?(
    cluster: ClusterSpec,
    options: { readonly nodes: readonly NodeId[]; readonly accept: readonly string[] },
    ctx: EffectContext,
  ): Promise<readonly FollowUp[]>;
  /** Returns the consumers that are currently active on `primary`. Read-only. */
  list(cluster: ClusterSpec, primary: NodeId, ctx: EffectContext): Promise<readonly Consumer[]>;
  /**
   * Waits until each consumer makes progress on the current primary.
   * @param options.accept The acknowledged risks. A consumer whose loss was acknowledged is skipped.
   * @returns The state of each consumer that has not made progress within the time limit.
   */
  findStalled(
    cluster: ClusterSpec,
    consumers: readonly Consumer[],
    options: { readonly timeoutMs: number; readonly accept: readonly string[] },
    ctx: EffectContext,
  ): Promise<readonly string[]>;
}
