import type { Verdict } from '../gates/gate.js';
import type { ClusterSpec } from '../spec.js';
import type { WantedStorage } from '../kinds/storage-change/spec.js';
import type { NodeId, Obstacle, Position } from '../view.js';
import type { EffectContext } from './context.js';
import type { FollowUp } from './consumers.js';

/** One of the two copies of a node's data during a storage change. */
export type WhichStorage = 'old' | 'new';

/** A node and its target storage, with `{node}` in the directory already expanded. */
export interface ChangingNode {
  readonly node: NodeId;
  readonly to: WantedStorage;
}

export interface StorageView {
  /**
   * The storage that the node uses, or would use at its next start. `new` is any storage that matches the
   * target, even if rollgate did not create it. `neither` indicates an interrupted cutover.
   */
  readonly serves: WhichStorage | 'neither';
  /** A short description of the active storage, for display. */
  readonly name: string;
  /** Whether any part of the inactive storage exists. */
  readonly hasOther: boolean;
  /**
   * Whether deleting the old storage was interrupted. It then receives no changes and cannot be used for a
   * rollback.
   */
  readonly isOldPartial?: boolean;
}

export interface StoragePreflight {
  readonly obstacles: readonly Obstacle[];
  /** The codes of observed blockers that an interrupted storage change caused and that `drop` resolves. */
  readonly cures: readonly string[];
  readonly notes: readonly string[];
  /** Whether a node must be stopped for `cutOver`. */
  readonly stopsNode: boolean;
  /** The first version that supports the target storage, if earlier versions are known to lack it. */
  readonly minVersion?: string;
}

export interface StorageComparison {
  /** `hold` means that the two copies differ. */
  readonly verdict: Verdict;
  /** A description of the matching data, the difference or the error. It must not contain user data. */
  readonly observed: string;
  /** The digest of both copies, if they are equal and the system provides one. */
  readonly digest?: string;
  /** The replication position at which the copies were compared. */
  readonly position: Position;
}

/**
 * Moves one node to new storage while the cluster runs. See R-MIG 6 in test/RULES.md.
 *
 * 1. Export the node's data (`export`), build a second copy from it (`make`), and validate it (`compare`).
 * 2. Apply all changes to the new copy too (`feed`), and validate it again.
 * 3. Switch the node to the new copy (`cutOver`), and keep the old copy up to date (`feed`).
 * 4. Remove the old copy at finalization (`drop`). A rollback instead switches back and removes the new copy.
 *
 * Until its cutover, the node is a drained replica. Afterward, it may be restarted or promoted. Each method
 * is idempotent, may take time proportional to the data size, and must stop promptly when canceled.
 */
export interface StorageFacet {
  /** Runs read-only preflight checks during planning and again before each node. */
  inspect(
    cluster: ClusterSpec,
    nodes: readonly ChangingNode[],
    ctx: EffectContext,
  ): Promise<StoragePreflight>;
  /** Suggests a different storage for `rollgate adapter test` to move the node to, or returns `undefined`. */
  another?(cluster: ClusterSpec, node: NodeId, ctx: EffectContext): Promise<WantedStorage | undefined>;
  /**
   * Observes the node's storage. If `stopsNode` is set, this must also work while the node is stopped.
   * Read-only.
   */
  look(cluster: ClusterSpec, target: ChangingNode, ctx: EffectContext): Promise<StorageView>;
  /**
   * Returns the identity, protocols and formats that the running node presents to its peers. The result must
   * not depend on the node's role. Read-only.
   */
  wire(cluster: ClusterSpec, node: NodeId, ctx: EffectContext): Promise<string>;
  /** Exports the node's durable state and returns its replication position. */
  export(cluster: ClusterSpec, target: ChangingNode, ctx: EffectContext): Promise<Position>;
  /** Creates the new storage from the export. The node must not be startable on it yet. */
  make(cluster: ClusterSpec, target: ChangingNode, position: Position, ctx: EffectContext): Promise<void>;
  /**
   * Compares both copies in full at the same replication position.
   * @param position The position of the export, or `undefined` to choose a current one while both copies
   * receive changes. They continue to receive changes afterward.
   */
  compare(
    cluster: ClusterSpec,
    target: ChangingNode,
    position: Position | undefined,
    ctx: EffectContext,
  ): Promise<StorageComparison>;
  /**
   * Starts applying all changes to the inactive storage too, including after restarts, and waits for it to
   * catch up.
   */
  feed(cluster: ClusterSpec, target: ChangingNode, ctx: EffectContext): Promise<void>;
  /**
   * Persistently switches the node to the storage `use`, which must contain everything that the node has
   * acknowledged to its peers.
   */
  cutOver(cluster: ClusterSpec, target: ChangingNode, use: WhichStorage, ctx: EffectContext): Promise<void>;
  /**
   * Removes one copy, even an incomplete one, and everything else that the change left on the node.
   * @throws `SYSTEM_REFUSED` if the node is using that copy.
   */
  drop(cluster: ClusterSpec, target: ChangingNode, which: WhichStorage, ctx: EffectContext): Promise<void>;
  /** Returns tasks for the operator's files that were found in a removed copy and kept. Read-only. */
  listKept?(cluster: ClusterSpec, node: NodeId, ctx: EffectContext): Promise<readonly FollowUp[]>;
}
