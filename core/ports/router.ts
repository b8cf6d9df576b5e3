import type { ClusterSpec, NodeSpec } from '../spec.js';
import type { Obstacle, WaitingWriter } from '../view.js';
import type { EffectContext } from './context.js';

/** `not-managed`: no router takes this node out of client traffic; clients find their way themselves. */
export type RoutingState = 'routed' | 'drained' | 'not-managed' | 'unknown';

/**
 * How a node is taken out of client traffic and put back. Every method may be called again, by this or another
 * worker, and throws when the router does not answer.
 */
export interface Router {
  /** Send this node no new work; what is in progress there may finish. Other nodes stay as they are. */
  drain(cluster: ClusterSpec, node: NodeSpec, ctx: EffectContext): Promise<void>;
  /** Send work to this node again. It is called only for a node that serves. */
  restore(cluster: ClusterSpec, node: NodeSpec, ctx: EffectContext): Promise<void>;
  /** As the router itself reports it now: others may have changed it. */
  state(cluster: ClusterSpec, node: NodeSpec, ctx: EffectContext): Promise<RoutingState>;
  /**
   * What of the router forbids a run: it does not answer, lacks a name of the cluster file, or refuses a call. Changes nothing.
   * @param migrates clients are to go from some of these nodes, which are one cluster, to the others
   */
  obstacles?(cluster: ClusterSpec, ctx: EffectContext, migrates?: boolean): Promise<readonly Obstacle[]>;
  /**
   * Let everybody who writes wait, between two of their transactions, while the primary moves. The router lets them go by
   * itself after a time that it was told in its settings, also when nobody of ours is left. Absent: it cannot.
   * @param primary whom it sends them to now
   * @throws CLIENTS_NOT_HELD when they do not come to wait in time: nobody is held then. ROUTER_UNREACHABLE
   */
  hold?(cluster: ClusterSpec, primary: NodeSpec, ctx: EffectContext): Promise<void>;
  /** Whom it holds at this moment, whoever has asked for that. Asked every second as long as a run lasts. Absent: nobody looks. */
  waiting?(cluster: ClusterSpec, ctx: EffectContext): Promise<readonly WaitingWriter[]>;
  /** Clients are still held by somebody who lives: the router gives them its whole time once more. */
  prolong?(cluster: ClusterSpec, ctx: EffectContext): Promise<void>;
  /**
   * Send everybody who writes to this node, which takes writes, and let go who was held. It costs little where that is so
   * already. Absent: clients are not told where to write. @throws ROUTER_UNREACHABLE, ROUTER_REFUSED
   */
  release?(cluster: ClusterSpec, primary: NodeSpec, ctx: EffectContext): Promise<void>;
  /**
   * Do of `release` what can be done before clients wait. Nobody is sent anywhere by it.
   * @returns the rest, which is called within two seconds when the node takes writes, or never
   */
  prepareRelease?(cluster: ClusterSpec, heir: NodeSpec, ctx: EffectContext): Promise<() => Promise<void>>;
}
