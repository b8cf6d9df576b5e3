import type { SeedCheckpoint } from '../kinds/cluster-growth/seed.js';
import type { StorageViews } from '../kinds/storage-change/run.js';
import type { Plan } from '../plan/plan.js';
import type { Joining, GrowthRequest } from '../ports/growth.js';
import type { ChangingNode, StorageComparison, WhichStorage } from '../ports/storage.js';
import type { ClusterGrowthSpec, ClusterSpec, MaintenanceSpec, StorageChangeSpec } from '../spec.js';
import type { NodeId, Position } from '../view.js';
import type { PendingRestarts } from '../ports/restart.js';
import type { SeedProgress } from '../ports/seed.js';
import type { FollowUp } from '../ports/consumers.js';

/*
 * The signatures of the Temporal activities for growth, storage changes and maintenance. The names are stored in workflow histories
 * and cannot change.
 *
 * A cluster growth adds nodes or rebuilds replicas. Each node is cleared, filled with data, started, and
 * admitted as a full member. Its mode file, a record next to its data directory, stores the last checkpoint
 * so that a retry or a later run can resume.
 *
 * A storage change moves a node's data to new storage, such as another directory. The data is exported, the
 * new storage is built and compared with the old, both are fed with changes, and the node cuts over. The old
 * storage remains available for a rollback until it is dropped.
 *
 * Both runs end with final restarts, which verify that the nodes start from their on-disk state.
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
  /** The node's ID, the copy and replication settings, and the original state that a rollback restores. */
  readonly joining: Joining;
  readonly how: 'add' | 'rebuild';
  /** The time limit for stopping the node. */
  readonly stopMs: number;
  readonly resumeHint: string;
}

/** The standalone server that a growth converts into the first member. */
export type SeedTarget = RunTarget & Pick<JoiningNode, 'stopMs' | 'resumeHint'> & { readonly seed: NodeId };

type JoinTarget = RunTarget & JoiningNode;
/** `of` is the node to change, with its target storage. */
type StorageTarget = RunTarget & { readonly of: ChangingNode };

export interface NodeReadingActivities {
  makeGrowthPlan(input: RunTarget & { growth: ClusterGrowthSpec }): Promise<Plan>;
  makeStoragePlan(input: RunTarget & { storageChange: StorageChangeSpec }): Promise<Plan>;
  /** Returns `undefined` if the system cannot report pending restarts. */
  inspectRestarts(input: RunTarget): Promise<PendingRestarts | undefined>;
  /** Waits until none of the nodes in `on` has a pending restart. */
  verifySettingsApplied(input: RunTarget & { on: readonly NodeId[]; timeoutMs: number }): Promise<void>;
  makeMaintenancePlan(input: RunTarget & { maintenance: MaintenanceSpec }): Promise<Plan>;
  /**
   * The three `rehearse…` activities repeat the preflight checks immediately before a step, and throw on a
   * blocker.
   */
  rehearseRestart(input: RunTarget & AcceptedRisks & { node: NodeId; version: string }): Promise<void>;
  rehearseGrowth(input: RunTarget & AcceptedRisks & { wanted: Omit<GrowthRequest, 'begun'> }): Promise<void>;
  rehearseStorage(input: StorageTarget & AcceptedRisks): Promise<void>;
  /** Returns which storage each node uses, and whether it also has an inactive one. */
  observeStorage(input: RunTarget & { nodes: readonly ChangingNode[] }): Promise<StorageViews>;
  /**
   * Returns the identity and protocol settings that the node presents to its peers. A storage change must
   * leave them unchanged.
   */
  readWire(input: RunTarget & { node: NodeId }): Promise<string>;
}

/**
 * Each growth activity resumes from the checkpoint in the mode file next to the node's data, and writes the
 * next one.
 */
export interface NodeChangingActivities {
  /** Does the work that leads to the checkpoint. `content` describes the data after its verification. */
  advanceSeed(
    input: SeedTarget & AcceptedRisks & { checkpoint: SeedCheckpoint },
  ): Promise<SeedProgress & { readonly content?: string }>;
  /** Discards an unfinished conversion, or completes a swap that can no longer be reverted. */
  revertSeed(input: SeedTarget): Promise<SeedProgress>;
  /** Stores the progress of the growth in the seed's mode file. */
  recordExpansion(
    input: SeedTarget & Pick<SeedProgress, 'expansion'> & { checkpoint?: string },
  ): Promise<SeedProgress>;
  /** Stops the node and moves its data aside to `kept`. A new node is only checked to be unused. */
  clearNode(input: JoinTarget): Promise<{ readonly kept?: string }>;
  /** Registers the node with the cluster and provides its initial data. */
  fillNode(input: JoinTarget): Promise<void>;
  /**
   * Starts the node. `hasCaughtUp` means that it caught up in an earlier attempt and may already be a voter.
   */
  startJoiner(input: JoinTarget): Promise<{ readonly hasCaughtUp: boolean }>;
  /** Replaces `startJoiner` if the plan sets `enrolls`. Without learners, it also adds and fills the node. */
  enrollNode(input: JoinTarget): Promise<{ readonly hasCaughtUp: boolean }>;
  /** Restarts the members, so that they connect to the enrolled node. */
  restartMembers(input: JoinTarget): Promise<void>;
  /** Makes a node that has caught up a full member, such as a voter or a synchronous standby. */
  admitNode(input: JoinTarget): Promise<void>;
  /** Removes a node that was fully or partially added. `isOut` means that it is no longer a member. */
  withdrawNode(input: JoinTarget): Promise<{ readonly isOut: boolean; readonly kept?: string }>;
  /** Records that the final restarts succeeded after these nodes joined, except for those in `untested`. */
  noteProven(input: RunTarget & { nodes: readonly NodeId[]; untested?: readonly NodeId[] }): Promise<void>;

  /** Exports the node's durable state and returns its replication position. */
  exportStorage(input: StorageTarget): Promise<Position>;
  /** Builds the new storage from the export taken at position `at`. */
  makeStorage(input: StorageTarget & { at: Position }): Promise<void>;
  /**
   * Compares the old and new storage, which may pause replay on the node. `at` is the position of the export.
   * Without it, both are compared at a current position.
   */
  compareStorage(input: StorageTarget & { at?: Position }): Promise<StorageComparison>;
  /** Starts applying all changes to the inactive storage too, and waits for it to catch up. */
  feedStorage(input: StorageTarget): Promise<void>;
  /** Persistently switches the node to the new storage, or to the old one in a rollback. */
  cutOverStorage(input: StorageTarget & { use: WhichStorage }): Promise<void>;
  /** Deletes the old or new storage. Fails if the node is using it. */
  dropStorage(input: StorageTarget & { which: WhichStorage }): Promise<readonly FollowUp[] | undefined>;
}

export interface AcceptedRisks {
  /** The risks that the operator has acknowledged. See `enforceRisks`. */
  readonly accept?: readonly string[] | undefined;
}
