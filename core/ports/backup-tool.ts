import type { ClusterSpec } from '../spec.js';
import type { Obstacle } from '../view.js';
import type { FollowUp } from './consumers.js';
import type { EffectContext } from './context.js';

/** A finished backup in the operator's repository. */
export interface StoredBackup {
  readonly label?: string;
  /** The earliest time to which this backup can be restored, in ISO 8601 format. */
  readonly finishedAt: string;
}

/** The clusters before and after a major upgrade. */
export interface BackupHandover {
  readonly source: ClusterSpec;
  readonly destination: ClusterSpec;
  readonly method: 'in-place' | 'rows' | 'standby';
}

/** Identifies the backup that a run needs, so that a retry takes no second one. */
export interface BackupRequest {
  /** The time at which the run first requested the backup. */
  readonly startedAt: string;
  /** The result of an earlier call. */
  readonly known?: StoredBackup | undefined;
}

export interface BackupFindings {
  readonly obstacles: readonly Obstacle[];
  readonly notes: readonly string[];
}

/** Operates the backup tool that a cluster file names. No method changes how the old version archives while it can return. */
export interface BackupToolFacet {
  /** Whether the cluster file names a tool. The other methods require one, for at least one cluster of a handover. */
  isConfigured(cluster: ClusterSpec): boolean;
  /** Checks the age of the last backup, and whether one is running. Read-only. */
  inspect(cluster: ClusterSpec, ctx: EffectContext): Promise<BackupFindings>;
  /** Checks the prerequisites of `handOver` and `ensureBackup` for the major version `to`. Read-only. */
  inspectHandover(handover: BackupHandover, to: string, ctx: EffectContext): Promise<BackupFindings>;
  /** Makes the tool accept the new version, which must be running. Idempotent. */
  handOver(handover: BackupHandover, ctx: EffectContext): Promise<void>;
  /**
   * Takes a backup of the new version, unless one exists from which it can be recovered up to the present.
   * @returns `undefined` if the tool cannot log in, as on a fenced cluster.
   * @throws `BACKUP_FAILED`
   */
  ensureBackup(
    handover: BackupHandover,
    request: BackupRequest,
    ctx: EffectContext,
  ): Promise<StoredBackup | undefined>;
  /** Archives the latest writes, and returns a task unless they can be recovered. */
  verify(cluster: ClusterSpec, ctx: EffectContext): Promise<readonly FollowUp[]>;
}
