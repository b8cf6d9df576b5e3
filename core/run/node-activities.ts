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

/* The names are stored in workflow histories and cannot change. */

export interface RunTarget {
  readonly cluster: ClusterSpec;
  readonly runId: string;
}

/** `resumeHint` is the command that resumes the run, and is saved in the node's mode file. */
export interface JoiningNode {
  readonly joining: Joining;
  readonly how: 'add' | 'rebuild';
  readonly stopMs: number;
  readonly resumeHint: string;
}

/** The standalone server that a growth converts into the first member. */
export type SeedTarget = RunTarget & Pick<JoiningNode, 'stopMs' | 'resumeHint'> & { readonly seed: NodeId };

type JoinTarget = RunTarget & JoiningNode;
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
  fillNode(input: JoinTarget): Promise<void>;
  /**
   * Starts the node. `hasCaughtUp` means that it caught up in an earlier attempt and may already be a voter.
   */
  startJoiner(input: JoinTarget): Promise<{ readonly hasCaughtUp: boolean }>;
  /** Replaces `startJoiner` if the plan sets `enrolls`. Without learners, it also adds and fills the node. */
  enrollNode(input: JoinTarget): Promise<{ readonly hasCaughtUp: boolean }>;
  /** Restarts the members, so that they connect to the enrolled node. */
  restartMembers(input: JoinTarget): Promise<void>;
  admitNode(input: JoinTarget): Promise<void>;
  /** Removes a node that was fully or partially added. `isOut` means that it is no longer a member. */
  withdrawNode(input: JoinTarget): Promise<{ readonly isOut: boolean; readonly kept?: string }>;
  /** Records that the final restarts succeeded after these nodes joined, except for those in `untested`. */
  noteProven(input: RunTarget & { nodes: readonly NodeId[]; untested?: readonly NodeId[] }): Promise<void>;

  exportStorage(input: StorageTarget): Promise<Position>;
  makeStorage(input: StorageTarget & { at: Position }): Promise<void>;
  /**
   * Compares the old and new storage, which may pause replay on the node. `at` is the position of the export.
   * Without it, both are compared at a current position.
   */
  compareStorage(input: StorageTarget & { at?: Position }): Promise<StorageComparison>;
  feedStorage(input: StorageTarget): Promise<void>;
  cutOverStorage(input: StorageTarget & { use: WhichStorage }): Promise<void>;
  /** Deletes the old or new storage. Fails if the node is using it. */
  dropStorage(input: StorageTarget & { which: WhichStorage }): Promise<readonly FollowUp[] | undefined>;
}

export interface AcceptedRisks {
  /** The risks that the operator has acknowledged. See `enforceRisks`. */
  readonly accept?: readonly string[] | undefined;
}
