import type { Direction } from '../kinds/major-upgrade/migration.js';
import type { GroupId, NodeId } from '../view.js';
import type { BorrowedSetting } from './ledger.js';

/** What only a migration has to take back. */
export type MigrationCompensation =
  /** Remove everything that the migration has made, as long as the source takes the writes. */
  | { readonly id: string; readonly kind: 'discard-migration' }
  | { readonly id: string; readonly kind: 'stop-stream'; readonly direction: Direction }
  | { readonly id: string; readonly kind: 'unfence-side'; readonly direction: Direction }
  | { readonly id: string; readonly kind: 'unlock-clusters' }
  | { readonly id: string; readonly kind: 'release-cut'; readonly name: string };

/** What the kind of run takes back that has recorded it. */
export type KindCompensation =
  | MigrationCompensation
  /** A node that has begun to join; a new storage that has not served. */
  | { readonly id: string; readonly kind: 'withdraw-node' | 'drop-storage'; readonly node: NodeId };

/** One entry of the compensation stack: data, so that it survives continue-as-new. */
export type Compensation =
  /** A learner that has no vote yet is taken out of the member list again. */
  | { readonly id: string; readonly kind: 'remove-learner'; readonly node: NodeId }
  | { readonly id: string; readonly kind: 'cancel-downgrade'; readonly group: GroupId }
  /** The feature level that a command has changed is set back, unless it is back already. */
  | { readonly id: string; readonly kind: 'restore-level'; readonly level: string }
  | { readonly id: string; readonly kind: 'restore-routing'; readonly node: NodeId; readonly staysOut?: true }
  | { readonly id: string; readonly kind: 'give-back'; readonly borrowed: BorrowedSetting }
  | KindCompensation
  | { readonly id: string; readonly kind: 'stop-probe' }
  | { readonly id: string; readonly kind: 'drop-scratch' }
  | { readonly id: string; readonly kind: 'release-data' };
