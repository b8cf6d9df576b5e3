import type { ClusterGrowthSpec } from '../kinds/cluster-growth/spec.js';
import type { ClusterSpec } from '../spec.js';
import type { NodeId, Obstacle } from '../view.js';
import type { EffectContext } from './context.js';

/**
 * The settings of a ClusterGrowth document that the system applies. `synchronous` enables synchronous
 * replication, and `maxRate` limits the copy in bytes per second.
 */
export type GrowthOptions = Pick<ClusterGrowthSpec, 'synchronous' | 'maxRate'>;

/**
 * The requested change. Every node in the cluster file is in exactly one of `members`, `rebuild` and `add`.
 */
export interface GrowthRequest extends GrowthOptions {
  /** The existing members, which keep their data. */
  readonly members: readonly NodeId[];
  /** The nodes to rebuild before any node is added. They may be running or stopped. */
  readonly rebuild: readonly NodeId[];
  readonly add: readonly NodeId[];
  /** The joining nodes that a run has already started to work on. rollgate owns their data and processes. */
  readonly begun: readonly NodeId[];
  /** The primary's version, which is installed on a joining node before it receives data. */
  readonly version: string;
}

export interface GrowthPreflight {
  /** The blockers, including any that would prevent restarts and switchovers in the enlarged cluster. */
  readonly obstacles: readonly Obstacle[];
  /**
   * The codes of observed blockers that the growth resolves. Blockers on joining nodes are always ignored.
   */
  readonly cures: readonly string[];
  readonly notes: readonly string[];
  /** The role of a node between `start` and `admit`. */
  readonly joinsAs: 'learner' | 'replica' | 'voter';
  /** Set if `prepareRemoval` moves the leadership away from a node, so that a rollback needs no switchover. */
  readonly removesPrimary?: true;
  /** Descriptions for the plan. `enroll` and `restartMembers` are called only if `enroll` is present. */
  readonly effects: Readonly<Record<'fill' | 'admit', readonly string[]>> & {
    readonly enroll?: readonly string[];
  };
  /**
   * The original state that `retire` needs for a rollback. It is stored in the workflow history, so it must
   * not contain secrets.
   */
  readonly before: Readonly<Record<string, string>>;
}

/** The one node that is being added or rebuilt, with the settings and original state that apply to it. */
export interface Joining extends GrowthOptions, Pick<GrowthPreflight, 'before'> {
  readonly node: NodeId;
  /** Present if the preflight result sets `removesPrimary`. */
  readonly limits?: MemberLimits;
}

/** The time limits for a member to stop, and to be healthy again after its start. */
export interface MemberLimits {
  readonly stopMs: number;
  readonly startMs: number;
}

/**
 * Adds one node by calling `fill`, `start` and `admit` in order. A rebuild or rollback also calls `retire`.
 * These methods receive a `cluster` that contains the members and the one joining node. Each is idempotent,
 * may take time proportional to the data size, and must stop promptly when canceled. The caller maintains the
 * node's `DataMode`, which is `preparing` during `retire` and `fill`, and `seeded` during `start` and
 * `admit`. See R-FORM 5 in test/RULES.md.
 */
export interface GrowthFacet {
  /**
   * Runs read-only preflight checks during planning and again before each node. The caller checks that a new
   * node is stopped and empty.
   */
  inspect(cluster: ClusterSpec, request: GrowthRequest, ctx: EffectContext): Promise<GrowthPreflight>;
  /**
   * Stops the node in any state, moves its data to a name that ends in `suffix`, and ensures that the cluster
   * neither waits for the node nor retains anything for it. Only an incomplete copy from `fill` is deleted.
   * @param options.forGood Whether the removal is permanent, which also reverts the changes that `admit`
   * made.
   * @returns The new location of the data, if the node had any.
   * @throws `PRIMARY_MOVED` if the node accepts writes, or `GATE_HELD` if removing it would block writes.
   */
  retire(
    cluster: ClusterSpec,
    joining: Joining,
    options: { readonly suffix: string; readonly forGood: boolean; readonly stopMs: number },
    ctx: EffectContext,
  ): Promise<{ readonly kept?: string }>;
  /**
   * Registers the node with the cluster and provides its initial data. An incomplete copy must not be
   * startable, even by the node's service.
   */
  fill(cluster: ClusterSpec, joining: Joining, ctx: EffectContext): Promise<void>;
  /**
   * Starts the node's service. If the node fetches its own data, the method waits for that to finish.
   * @throws `HOST_START_FAILED`.
   */
  start(cluster: ClusterSpec, joining: Joining, ctx: EffectContext): Promise<void>;
  /** After `start`, adds the node as a voter and copies the data to it. The cluster may have no quorum. */
  enroll?(cluster: ClusterSpec, joining: Joining, ctx: EffectContext): Promise<void>;
  /** After `enroll` or `retire`, restarts the members if they need that to apply the change. */
  restartMembers?(
    cluster: ClusterSpec,
    joining: Joining,
    change: 'added' | 'removed',
    ctx: EffectContext,
  ): Promise<void>;
  /** Before a join is reverted with `retire`, ensures that the cluster has a quorum and another primary. */
  prepareRemoval?(cluster: ClusterSpec, joining: Joining, ctx: EffectContext): Promise<void>;
  /** Makes a node that has caught up a full member, such as a voter or a synchronous standby. */
  admit(cluster: ClusterSpec, joining: Joining, ctx: EffectContext): Promise<void>;
}
