import type { StorageViews } from './run.js';
import type { ChangingNode, StorageComparison, WhichStorage } from '../../ports/storage.js';
import type { NodeId, Position } from '../../view.js';
import type { FollowUp } from '../../ports/consumers.js';
import type { RunTarget, AcceptedRisks } from '../../run/activities.js';
import { type PreflightChecks, inspects, undoes } from '../../run/changes.js';

type StorageTarget = RunTarget & { readonly of: ChangingNode };

export interface StorageReadingActivities {
  rehearseStorage(input: StorageTarget & AcceptedRisks): Promise<void>;
  observeStorage(input: RunTarget & { nodes: readonly ChangingNode[] }): Promise<StorageViews>;
  /**
   * Returns the identity and protocol settings that the node presents to its peers. A storage change must
   * leave them unchanged.
   */
  readWire(input: RunTarget & { node: NodeId }): Promise<string>;
}

export interface StorageChangingActivities {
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

export const storageChanges: PreflightChecks<StorageChangingActivities> = {
  exportStorage: inspects,
  makeStorage: inspects,
  compareStorage: inspects,
  feedStorage: inspects,
  cutOverStorage: inspects,
  dropStorage: undoes,
};
