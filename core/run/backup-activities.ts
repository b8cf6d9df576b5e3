import type { Pair } from '../kinds/major-upgrade/migration.js';
import type { BackupRequest, StoredBackup } from '../ports/backup-tool.js';
import type { FollowUp } from '../ports/consumers.js';
import type { InPlaceTarget } from '../kinds/in-place-upgrade/activities.js';
import type { RunTarget } from './activities.js';
import { type PreflightChecks, inspects } from './changes.js';

export type MajorTarget =
  InPlaceTarget | (Omit<RunTarget, 'cluster'> & { readonly pair: Pair; readonly start?: 'standby' });

export interface BackupReadingActivities {
  verifyOldBackups(input: MajorTarget): Promise<readonly FollowUp[]>;
}

export interface BackupChangingActivities {
  handOverBackups(input: MajorTarget): Promise<void>;
  /** Also completes the handover. */
  ensureBackup(input: MajorTarget & BackupRequest): Promise<StoredBackup | undefined>;
}

export const backupChanges: PreflightChecks<BackupChangingActivities> = {
  handOverBackups: inspects,
  ensureBackup: inspects,
};
