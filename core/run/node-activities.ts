import type { StorageViews } from '../kinds/storage-change/run.js';
import type { Plan } from '../plan/plan.js';
import type { Joining, GrowthRequest } from '../ports/growth.js';
import type { ChangingNode, StorageComparison, WhichStorage } from '../ports/storage.js';
import type { ClusterGrowthSpec, ClusterSpec, StorageChangeSpec } from '../spec.js';
import type { NodeId, Position } from '../view.js';

/*
 * The signatures of the Temporal activities for cluster growth and storage changes. `GrowthFacet` and
 * `StorageFacet` document the underlying operations. The names are stored in workflow histories and cannot
 * change.
 */

export interface RunTarget {
  readonly cluster: ClusterSpec;
  readonly runId: string;
}

/**
 * A node to add or rebuild. `resumeHint` is the command that resumes the run, and is saved in the node's mode
 * file.
 */
export interface JoiningNode {
  readonly joining: Joining;
  readonly how: 'add' | 'rebuild';
  readonly stopMs: number;
  readonly resumeHint: string;
}

type JoinTarget = RunTarget & JoiningNode;
type StorageTarget = RunTarget & { readonly of: ChangingNode };

export interface NodeReadingActivities {
  makeGrowthPlan(input: RunTarget & { growth: ClusterGrowthSpec }): Promise<Plan>;
  makeStoragePlan(input: RunTarget & { storageChange: StorageChangeSpec }): Promise<Plan>;
  /**
   * The three `rehearse…` activities repeat the preflight checks immediately before a step, and throw on a
   * blocker.
   */
  rehearseRestart(input: RunTarget & { node: NodeId; version: string }): Promise<void>;
  rehearseGrowth(input: RunTarget & { wanted: Omit<GrowthRequest, 'begun'> }): Promise<void>;
  rehearseStorage(input: StorageTarget): Promise<void>;
  observeStorage(input: RunTarget & { nodes: readonly ChangingNode[] }): Promise<StorageViews>;
  /** Returns the identity and protocol settings that the node presents to its peers. */
  readWire(input: RunTarget & { node: NodeId }): Promise<string>;
}

/**
 * Each growth activity resumes from the checkpoint in the mode file next to the node's data, and writes the
 * next one.
 */
export interface NodeChangingActivities {
  /** Stops the node and moves its data aside. `kept` is the new location of the data. */
  clearNode(input: JoinTarget): Promise<{ readonly kept?: string }>;
  fillNode(input: JoinTarget): Promise<void>;
  /**
   * Starts the node. `hasCaughtUp` means that it caught up in an earlier attempt and may already be a voter.
   */
  startJoiner(input: JoinTarget): Promise<{ readonly hasCaughtUp: boolean }>;
  admitNode(input: JoinTarget): Promise<void>;
  /** Removes a node that was fully or partially added. `isOut` means that it is no longer a member. */
  withdrawNode(input: JoinTarget): Promise<{ readonly isOut: boolean; readonly kept?: string }>;
  /** Records that the final restarts succeeded after these nodes joined. */
  noteProven(input: RunTarget & { nodes: readonly NodeId[] }): Promise<void>;

  exportStorage(input: StorageTarget): Promise<Position>;
  makeStorage(input: StorageTarget & { at: Position }): Promise<void>;
  /** Compares the old and new storage, which may pause replay on the node. */
  compareStorage(input: StorageTarget & { at?: Position }): Promise<StorageComparison>;
  feedStorage(input: StorageTarget): Promise<void>;
  cutOverStorage(input: StorageTarget & { use: WhichStorage }): Promise<void>;
  dropStorage(input: StorageTarget & { which: WhichStorage }): Promise<void>;
}
