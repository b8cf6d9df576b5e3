import type { ClusterSpec } from '../spec.js';
import type { NodeId, Observed, Obstacle, OverrideRequest } from '../view.js';
import type { EffectContext } from './context.js';

/** The configuration changes that take effect only after a restart. */
export interface PendingRestarts {
  /** The names of the settings that await a restart on each node. */
  readonly pending: Readonly<Record<NodeId, Observed<readonly string[]>>>;
  /**
   * The nodes to restart, in this order, before the ordinary sequence of replicas, switchover and previous
   * primary. A primary in this list is restarted in place, without a switchover.
   */
  readonly first: readonly NodeId[];
  /** The conditions that make a rolling restart unsafe. */
  readonly obstacles: readonly Obstacle[];
  readonly notes: readonly string[];
}

/** Reports the settings that a rolling restart would apply. */
export interface RestartFacet {
  /** Queries every node. This method is read-only, and reports an unreachable node as `unknown`. */
  inspect(cluster: ClusterSpec, ctx: EffectContext): Promise<PendingRestarts>;
  /** Restarts the primary in place. Required if `first` can contain a primary, and only with a fenced switchover. */
  readonly primary?: {
    /** Does the slow work while writes still succeed, and returns the settings to override during the restart. */
    prepare(cluster: ClusterSpec, node: NodeId, ctx: EffectContext): Promise<readonly OverrideRequest[]>;
    /**
     * Stops and starts the primary. If the call is interrupted, the steps of `FencedSwitchover` must be able to
     * restore a primary.
     * @param options.beforeStop Pauses the clients. If it throws, the primary must be left unchanged.
     */
    restart(
      cluster: ClusterSpec,
      node: NodeId,
      options: {
        epoch: number;
        stopMs: number;
        startMs: number;
        pollMs: number;
        beforeStop: () => Promise<void>;
      },
      ctx: EffectContext,
    ): Promise<void>;
  };
}
