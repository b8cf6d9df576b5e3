import { patched } from '@temporalio/workflow';
import { duration, formatMs } from '../../../core/format.js';
import { isOfMajor } from '../../../core/kinds/in-place-upgrade/state.js';
import { act, actLong } from '../../engine/activities.js';
import { requireArchiving, requireBackup } from '../../engine/proof.js';
import { failStep } from '../../engine/failure.js';
import { verifyFinalState } from '../../engine/finish.js';
import { pinIdentities } from '../../engine/identities.js';
import { withProgress } from '../../engine/progress.js';
import { addEvent, recordError, recordView, setNodeStatus } from '../../engine/record.js';
import { interruptible } from '../../engine/run.js';
import { forgetChange } from '../../engine/saga.js';
import {
  addTasks,
  awaitHealthy,
  type InPlaceRun,
  inputOf,
  trackUpgrade,
  upgradeChangeId,
} from './in-place-run.js';
import { handOverBackups } from '../../engine/backups.js';
import { tryReactivate } from '../../engine/suspend.js';

/* The steps of an in-place major upgrade during which the cluster accepts writes. */

export async function install(run: InPlaceRun): Promise<void> {
  trackUpgrade(run);
  run.state.inPlace.stage = 'staged';
  addEvent(run, 'migration', `Installing version ${run.state.spec.inPlace.to} on each host`);
  await actLong('installInPlace', 'Install the new version', inputOf(run));
}

export async function trial(run: InPlaceRun): Promise<void> {
  const { maxWritePause } = run.state.spec.inPlace.cutover;
  addEvent(run, 'migration', 'Upgrading a copy of the schema');
  const { outageMs, notes } = await interruptible(run, () =>
    actLong('tryInPlace', 'Upgrade a copy of the schema', inputOf(run)),
  );
  run.state.inPlace.predictedMs = Math.round(outageMs);
  for (const note of notes) addEvent(run, 'migration', note);
  addEvent(run, 'migration', `The trial predicts a write pause of ${formatMs(outageMs)}`);
  if (outageMs > maxWritePause)
    failStep(
      'PAUSE_TOO_LONG',
      `the predicted write pause of ${formatMs(outageMs)} exceeds the limit of ${duration(maxWritePause)}`,
      'Raise the limit with --max-write-pause or cutover.maxWritePause, or use a blue/green upgrade.',
    );
}

export async function restoreRedundancy(run: InPlaceRun): Promise<void> {
  await handOverBackups(run, inputOf(run));
  addEvent(run, 'migration', 'Restoring redundancy');
  await withProgress(
    run,
    actLong('restoreRedundancy', 'Restore the replicas and automatic failover', inputOf(run)),
  );
  await pinIdentities(run, run.target.cluster);
  for (const { id } of run.target.cluster.nodes) setNodeStatus(run, id, 'complete');
}

export async function refresh(run: InPlaceRun): Promise<void> {
  addEvent(run, 'migration', 'Updating statistics and extensions');
  const tasks = await interruptible(run, () =>
    actLong('refreshInPlace', 'Update statistics and extensions', inputOf(run)),
  );
  recordView(run, await act('observeCluster', 'Check the cluster status', run.target));
  addTasks(run, tasks);
}

export async function backUp(run: InPlaceRun): Promise<void> {
  await requireBackup(run, inputOf(run), 'continue');
  // A skip of this step does not permit deleting the old data.
  run.state.skippedDeletionChecks &&= run.state.skippedDeletionChecks.filter(
    (code) => code !== 'BACKUP_FAILED',
  );
}

export async function verifyBeforeFinalizing(run: InPlaceRun): Promise<void> {
  // A wave's soak period is usually long enough to suspend the run.
  if (run.state.finalizationHold) await tryReactivate(run);
  await verify(run);
  addTasks(run, await requireBackup(run, inputOf(run), 'finalize'));
  if (patched('archiving-is-verified-before-deletion'))
    await requireArchiving(run, () => act('verifyInPlaceArchiving', 'Verify WAL archiving', inputOf(run)));
  if (patched('in-place-tasks-are-checked-again')) await updateTasks(run);
}

export async function finalize(run: InPlaceRun): Promise<void> {
  addEvent(run, 'migration', 'Deleting the data of the previous version');
  const tasks = await withProgress(
    run,
    actLong('finalizeInPlace', 'Delete the data of the previous version', inputOf(run)),
  );
  addTasks(run, tasks);
  forgetChange(run, upgradeChangeId);
  for (const { id } of run.state.nodes) setNodeStatus(run, id, 'complete');
}

/** Runs before the deletion, which removes the hosts' record of the old cluster. A failure keeps the earlier tasks. */
async function updateTasks(run: InPlaceRun): Promise<void> {
  try {
    const tasks = await act('listInPlaceTasks', 'Check the remaining tasks', inputOf(run));
    if (!tasks) return;
    run.state.followUps &&= run.state.followUps.filter(
      ({ code }) => code === undefined || code === 'ARCHIVING_FAILED',
    );
    addTasks(run, tasks);
  } catch (error) {
    recordError(run, 'Could not check the remaining tasks', error);
  }
}

/** Verifies that the targeted nodes are healthy, and run the original version or any release of the new major version. */
export async function verify(run: InPlaceRun): Promise<void> {
  const { state, target } = run;
  if (state.inPlace.stage !== 'opened') return verifyFinalState(run, {}, undefined);
  await awaitHealthy(run);
  const versions = state.nodes.map(
    ({ id, version = '', to }) => [id, isOfMajor(version, to) ? version : to] as const,
  );
  await verifyFinalState(
    run,
    Object.fromEntries(versions),
    undefined,
    target.cluster.nodes.map((n) => n.id),
  );
}
