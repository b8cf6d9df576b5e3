import type { ClusterGrowthSpec, ClusterSpec } from '../spec.js';
import type { NodeId, Obstacle } from '../view.js';
import type { EffectContext } from './context.js';

/** What the document of a growth says to the system. */
export type GrowthOptions = Pick<ClusterGrowthSpec, 'synchronous' | 'maxRate'>;

/** Each node of the cluster file is in one of the three lists. */
export interface WantedGrowth extends GrowthOptions {
  /** They serve, and keep their data. */
  readonly members: readonly NodeId[];
  /** They are made anew, before any node is added. They may be down, or serve. */
  readonly rebuild: readonly NodeId[];
  readonly add: readonly NodeId[];
  /** Those of the last two lists that a run has begun with: what lies and runs there is ours. */
  readonly begun: readonly NodeId[];
  /** What the primary runs. A node that has another version gets this one before it is filled. */
  readonly version: string;
}

/** What a system says of a growth, for its plan. */
export interface GrowthProspect {
  /** Also what would keep the grown cluster from restarting each node, and from moving its primary there and back. */
  readonly obstacles: readonly Obstacle[];
  /** Codes of obstacles of an observation that the growth itself ends. Those that name a joining node are passed over anyway. */
  readonly cures: readonly string[];
  readonly notes: readonly string[];
  /** The role of a node between `start` and `admit`. */
  readonly joinsAs: 'learner' | 'replica';
  /** What these effects do to a node, called "it". They are in the hash of the plan: no figures of the moment. */
  readonly effects: Readonly<Record<'fill' | 'admit', readonly string[]>>;
  /** Whatever `retire` needs to leave the cluster as it was. It is kept in the history of the run: no secrets. */
  readonly before: Readonly<Record<string, string>>;
}

export interface Joining extends GrowthOptions, Pick<GrowthProspect, 'before'> {
  readonly node: NodeId;
}

/**
 * How a node comes into a running cluster (R-FORM 5). Effects get a `cluster` of the members and the one node that joins. Each is
 * idempotent, may take as long as there is data, and ends soon after it is cancelled. The mode beside the data is the caller's:
 * `preparing` during `retire` and `fill`, `seeded` during `start` and `admit`.
 */
export interface GrowthFacet {
  /**
   * Try what the effects will need, up to where something would change. Asked for the plan, and again before each node. That a node
   * to be added is stopped and has no data is the caller's to ask.
   */
  inspect(cluster: ClusterSpec, wanted: WantedGrowth, ctx: EffectContext): Promise<GrowthProspect>;
  /**
   * Leave the node stopped, without data, and so that the cluster neither waits nor keeps anything for it, whatever state it is in.
   * Data is set aside under a name that ends in `suffix`; only a copy that `fill` has not finished is removed.
   * @param options.forGood it does not come back: what `admit` has changed on the members is taken back as well
   * @returns where its data is kept; absent: it had none
   * @throws PRIMARY_MOVED when it takes writes, GATE_HELD when writes could not go on without it
   */
  retire(
    cluster: ClusterSpec,
    joining: Joining,
    options: { readonly suffix: string; readonly forGood: boolean; readonly stopMs: number },
    ctx: EffectContext,
  ): Promise<{ readonly kept?: string }>;
  /** Make the node known to the cluster, and give it what it starts from. Nobody can start what is half made, nor can its service. */
  fill(cluster: ClusterSpec, joining: Joining, ctx: EffectContext): Promise<void>;
  /** Start it by its service. Where the node fetches its data by itself, this returns when it has. @throws HOST_START_FAILED */
  start(cluster: ClusterSpec, joining: Joining, ctx: EffectContext): Promise<void>;
  /** It has caught up: let it count, with a vote or as one that confirms commits. */
  admit(cluster: ClusterSpec, joining: Joining, ctx: EffectContext): Promise<void>;
}
