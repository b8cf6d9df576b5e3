import type { ClusterSpec } from '../spec.js';
import type { NodeId } from '../view.js';
import type { EffectContext } from './context.js';

/**
 * Accesses the distributed configuration store (DCS) of a cluster manager, whose members may share hosts with the
 * nodes. The methods must not depend on the node `without`, which may be stopped.
 */
export interface DcsFacet {
  /**
   * Returns the voting members, which is an empty list for a cluster without a DCS, or `unsupported` if this kind of
   * DCS cannot be inspected.
   * @throws `SYSTEM_UNREACHABLE`.
   */
  members(
    cluster: ClusterSpec,
    without: NodeId,
    ctx: EffectContext,
  ): Promise<readonly DcsMember[] | 'unsupported'>;
  /**
   * Makes the member named `to` the leader.
   * @throws `SYSTEM_UNREACHABLE`.
   */
  transferLeadership(cluster: ClusterSpec, without: NodeId, to: string, ctx: EffectContext): Promise<void>;
}

export interface DcsMember {
  readonly name: string;
  /** The IP addresses at which the other members reach this one. */
  readonly addresses: readonly string[];
  readonly isHealthy: boolean;
  readonly isLeader: boolean;
}
