import type { Verdict } from '../gates/gate.js';
import type { ClusterSpec, WantedStorage } from '../spec.js';
import type { NodeId, Obstacle, Position } from '../view.js';
import type { EffectContext } from './context.js';

/** One of the two storages that a node has during its change. */
export type WhichStorage = 'old' | 'new';

/** A node, and the storage that it is to have; `{node}` in its directory has been replaced. */
export interface ChangingNode {
  readonly node: NodeId;
  readonly to: WantedStorage;
}

/** What lies on the disks of a node. */
export interface StorageView {
  /** What it serves from, or would start on. `new`: what is wanted, whoever has made it so. `neither`: a cutover was cut off. */
  readonly serves: WhichStorage | 'neither';
  /** That storage in a few words, for people. It is in the hash of the plan: no figures of the moment. */
  readonly name: string;
  /** Whether there is anything of the other storage. */
  readonly hasOther: boolean;
  /** It serves from the new storage, and the removal of the old one was cut off: that is not fed, and no way back. */
  readonly isOldPartial?: boolean;
}

/** What a system says of a change of storage, for its plan. */
export interface StorageProspect {
  readonly obstacles: readonly Obstacle[];
  /** Codes of obstacles of an observation that a change which was cut off has caused, and which `drop` ends. */
  readonly cures: readonly string[];
  readonly notes: readonly string[];
  /** Whether a node must be stopped for `cutOver`. */
  readonly stopsNode: boolean;
}

export interface StorageComparison {
  /** `hold`: they differ. */
  readonly verdict: Verdict;
  /** How much was equal, where they differ, or why that is not known. Never the values of a user's data. */
  readonly observed: string;
  /** Of both, where they are equal and the system has one. */
  readonly digest?: string;
  /** Where both stood. */
  readonly position: Position;
}

/**
 * How one node changes its storage while its cluster runs (R-MIG 6): export → make → compare → feed → compare → cutOver → feed, and
 * `drop` of the old one when all nodes are accepted. The way back is feed → cutOver → drop. Until its cutover the node is a replica
 * without clients; afterwards it may be restarted and lead. Each effect is idempotent, may take as long as there is data, and ends
 * soon after it is cancelled.
 */
export interface StorageFacet {
  /** Try what the effects will need, up to where something would change. Asked for the plan, and again before each node. */
  inspect(cluster: ClusterSpec, nodes: readonly ChangingNode[], ctx: EffectContext): Promise<StorageProspect>;
  /** A storage that the node has not and could be given, for `rollgate adapter test`. Absent, or `undefined`: none is offered. */
  another?(cluster: ClusterSpec, node: NodeId, ctx: EffectContext): Promise<WantedStorage | undefined>;
  /** Where `stopsNode` holds, also of a node that is down. Changes nothing. */
  look(cluster: ClusterSpec, of: ChangingNode, ctx: EffectContext): Promise<StorageView>;
  /** What the running node says to its peers, whatever its role: who it is, protocols, formats. Changes nothing. */
  wire(cluster: ClusterSpec, node: NodeId, ctx: EffectContext): Promise<string>;
  /** Export its durable state. @returns the position of that state */
  export(cluster: ClusterSpec, of: ChangingNode, ctx: EffectContext): Promise<Position>;
  /** Make the new storage of the export. Nobody can start the node on it yet. */
  make(cluster: ClusterSpec, of: ChangingNode, at: Position, ctx: EffectContext): Promise<void>;
  /**
   * Read both storages whole, at exactly one position.
   * @param at that of the export; `undefined`: one of now, while both are fed, which they are afterwards too
   */
  compare(
    cluster: ClusterSpec,
    of: ChangingNode,
    at: Position | undefined,
    ctx: EffectContext,
  ): Promise<StorageComparison>;
  /** From now on the storage that does not serve gets all that the node gets, also after a restart. Returns when it has caught up. */
  feed(cluster: ClusterSpec, of: ChangingNode, ctx: EffectContext): Promise<void>;
  /** The node serves from `use`, whoever starts it, and has there everything that it has ever confirmed to its peers. */
  cutOver(cluster: ClusterSpec, of: ChangingNode, use: WhichStorage, ctx: EffectContext): Promise<void>;
  /**
   * Remove this storage, however far it was made, and all that the change has left on the node.
   * @throws SYSTEM_REFUSED when the node serves from it
   */
  drop(cluster: ClusterSpec, of: ChangingNode, which: WhichStorage, ctx: EffectContext): Promise<void>;
}
