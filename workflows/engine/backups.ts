import { patched } from '@temporalio/workflow';
import type { MajorTarget } from '../../core/run/backup-activities.js';
import { describeBackup } from '../../core/run/wording.js';
import { act, actLong, callerWith } from './activities.js';
import { Interrupted, now, toRunFailure } from './failure.js';
import { addFollowUps, addUnverified } from './follow-ups.js';
import { addEvent, recordError } from './record.js';
import { interruptible, type Run } from './run.js';

/*
 * Operates the backup tool during a major upgrade. Only `requireBackup` in proof.ts blocks a run, and it repeats any
 * work that failed here.
 */

export const hasBackupTool = ({ state }: Run): boolean =>
  state.plan?.hasBackupTool === true && patched('backups-continue');

/** An in-place upgrade restores automatic failover only afterward, so an unreachable repository must not delay it for long. */
const actBriefly = callerWith({
  scheduleToCloseTimeout: '1m',
  heartbeatTimeout: '5s',
  retry: { maximumAttempts: 2 },
});

/** Call this as soon as the new version runs, because its WAL accumulates until the tool accepts it. */
export async function handOverBackups(run: Run, target: MajorTarget): Promise<void> {
  if (!hasBackupTool(run)) return;
  try {
    await actBriefly('handOverBackups', 'Prepare the backup tool for the new version', target);
    addEvent(run, 'migration', 'Prepared the backup tool for the new version');
  } catch (error) {
    recordError(
      run,
      'Could not prepare the backup tool yet, so WAL may accumulate on the new primary',
      error,
    );
  }
}

/** Takes a backup of the new version unless it has one. Returns false if the tool cannot log in. */
export async function ensureBackup(run: Run, target: MajorTarget): Promise<boolean> {
  const request = run.state.backupRequest ?? { startedAt: now() };
  if (!request.known) addEvent(run, 'migration', 'Taking a backup of the new version');
  run.state.backupRequest = request;
  const known = await interruptible(run, () =>
    actLong('ensureBackup', 'Make sure that the new version has a backup', { ...target, ...request }),
  );
  run.state.backupRequest = { ...request, known };
  if (!known) addEvent(run, 'migration', 'The backup tool cannot log in to the new version yet');
  else if (known.finishedAt !== request.known?.finishedAt) addEvent(run, 'migration', describeBackup(known));
  return known !== undefined;
}

/** Takes the backup that could not be taken before a cutover. */
export async function tryBackup(run: Run, target: MajorTarget): Promise<void> {
  try {
    await ensureBackup(run, target);
  } catch (error) {
    if (error instanceof Interrupted) throw error;
    recordError(run, 'Could not take a backup of the new version yet', error);
  }
}

/** Archives the last writes of the old version, and adds a task if its backups do not cover them. */
export async function verifyOldBackups(run: Run, target: MajorTarget): Promise<void> {
  if (!hasBackupTool(run)) return;
  try {
    addFollowUps(run, await act('verifyOldBackups', 'Verify the backups of the previous version', target));
  } catch (error) {
    addUnverified(run, [`the backups of the previous version: ${toRunFailure(error).message}`]);
  }
}
