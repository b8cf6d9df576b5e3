import type { StoredBackup } from '../ports/backup-tool.js';
import type { RunState } from './state.js';
import { kindOf } from '../kinds/registry.js';
import { describeBackup } from './wording.js';

/** How the operator's backups cover the new version of a major upgrade. */
export interface BackupCoverage {
  readonly first?: StoredBackup | undefined;
  /** No point in this interval can be restored. It starts with the cutover, whose time a later run does not know. */
  readonly uncovered?:
    { readonly from?: string | undefined; readonly until?: string | undefined } | undefined;
}

/** Returns `undefined` without a backup tool, and while the old version accepts the writes. */
export function backupCoverage(state: RunState): BackupCoverage | undefined {
  const cutover = state.plan?.hasBackupTool && kindOf(state).cutover?.(state);
  if (!cutover) return undefined;
  const first = state.backupRequest?.known;
  const isCovered = first && cutover.at !== undefined && first.finishedAt <= cutover.at;
  return isCovered ? { first } : { first, uncovered: { from: cutover.at, until: first?.finishedAt } };
}

export const describeCoverage = ({ first, uncovered }: BackupCoverage): string[] => [
  first ? describeBackup(first) : 'The new version has no verified backup',
  uncovered
    ? `No backup covers the interval from ${uncovered.from ?? 'the cutover'} until ${uncovered.until ?? 'the next backup finishes'}`
    : 'That backup precedes the cutover, so the upgrade left no interval uncovered',
];
