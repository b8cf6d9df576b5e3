import { condition } from '@temporalio/workflow';
import { counted, listed } from '../../core/format.js';
import { type Direction, passedFrom } from '../../core/kinds/major-upgrade/migration.js';
import { cutBackCut, cutoverValidation, validationOf } from '../../core/kinds/major-upgrade/phases.js';
import { scheduleCutover } from '../../core/kinds/major-upgrade/undo.js';
import { actLong } from '../engine/activities.js';
import { failStep, toRunFailure, now, StepObsolete } from '../engine/failure.js';
import { addEvent } from '../engine/record.js';
import { checkInterrupt, interruptible, shielded } from '../engine/run.js';
import { restoreSettings, forgetChange } from '../engine/saga.js';
import { unlessFenceBypassed } from './audit-fence.js';
import { awaitStream, compareAtNewCut, compareCut } from './compare.js';
import {
  enterPhase,
  fenceId,
  migrationId,
  type MigrationRun,
  migrationParts,
  streamId,
} from './migration-run.js';
import { releaseFenceCut, requireReplicas } from './move-writes.js';
import { requireFullyReplicable, withClusterMonitors } from './monitor-clusters.js';

/*
 * The steps around the cutover of a major upgrade: waiting for the cutover window, validating afterward,
 * monitoring the target, and finalizing. Validations compare a cut, which is a pair of matching snapshots of
 * both clusters.
 *
 * A cutover or rollback fences the previously active cluster against clients, and leaves the cut of that
 * moment in `state.fenceCut`. After a cutover, replication runs `back` from the target (`destination`), and
 * the phase `observing` advances as follows:
 *
 *   state              meaning
 *   fenceCut set       the cutover has not been validated
 *   observedSince set  the monitoring period has started; a retry does not restart it
 *   observedUntil set  monitoring is over, and finalization is next
 *   course `retiring`  finalization has started, and ends in phase `accepted`
 *
 * `run.interrupt` is a pending rollback or abort request, and `StepObsolete` ends a step without failing it.
 */

/**
 * Waits for the cutover window. Returns to the validation phase if the last validation would be too old by
 * then. A rollback does not use this wait.
 */
export async function awaitCutoverWindow(run: MigrationRun): Promise<void> {
  const { spec, state } = migrationParts(run);
  for (;;) {
    const moment = scheduleCutover(cutoverValidation(state), spec.cutover.window, now());
    if (moment.kind === 'now') return;
    if (moment.kind === 'compare') {
      enterPhase(run, 'validating-cutover');
      throw new StepObsolete(
        'repeating the validation, because the last result would be too old at the cutover',
      );
    }
    addEvent(
      run,
      'migration',
      `Waiting ${counted(Math.ceil(moment.ms / 60_000), 'minute')} for the cutover window`,
    );
    await condition(() => run.interrupt !== undefined, moment.ms);
    checkInterrupt(run);
  }
}

/**
 * Compares the snapshots taken at the fence, while the active cluster accepts writes. Takes a new cut if they
 * are no longer readable.
 * @param name The name under which the result is recorded.
 * @param direction The current direction of replication.
 */
export async function compareAtFence(run: MigrationRun, name: string, direction: Direction): Promise<void> {
  const { state } = migrationParts(run);
  if (state.fenceCut) {
    let unread: readonly string[];
    try {
      unread = await compareCut(run, state.fenceCut, name, direction);
    } catch (error) {
      // A server no longer has its snapshot. Forget the cut, so that a retry takes a new one.
      if (toRunFailure(error).code === 'CUT_LOST') await releaseFenceCut(run);
      throw error;
    }
    await releaseFenceCut(run);
    if (unread.length === 0) return;
    addEvent(
      run,
      'migration',
      `Restarting validation, because tables were truncated or rewritten after the cutover: ${listed(unread)}`,
    );
  }
  // A retry may find the cut released because this validation has already passed.
  const validation = validationOf(state, name);
  if (!validation || !passedFrom(validation)) await compareAtNewCut(run, name, direction);
}

/**
 * Verifies after a rollback that the source received all of the target's data, and reports changes that
 * replication does not cover. The target's data is deleted only after this check passes or on an operator's
 * request.
 */
export async function validateRollback(run: MigrationRun): Promise<void> {
  const { state, pair } = migrationParts(run);
  try {
    await interruptible(run, () => compareAtFence(run, cutBackCut(state), 'forward'));
  } catch (error) {
    const { code, message } = toRunFailure(error);
    if (code !== 'COPIES_DIFFER') throw error;
    // These snapshots will always differ. Release them, so that a retry takes a new cut that includes the
    // repair.
    await releaseFenceCut(run);
    const { source, destination } = pair;
    failStep(
      code,
      `${source.name} is accepting writes again, but its data did not match ${destination.name} at the time of the rollback: ${message}`,
      `List the mismatched rows with rollgate report. Copy any missing rows from ${destination.name}, whose data is still intact, to ${source.name}. Then fix the remaining mismatches and retry, or roll back again. A second rollback deletes the data on ${destination.name}.`,
    );
  }
  await requireFullyReplicable(run, 'back');
}

/**
 * Monitors the target for the period `observe.for`, then waits for reverse replication to catch up. A
 * rollback request interrupts the wait.
 */
export async function awaitObservationPeriod(run: MigrationRun): Promise<void> {
  const { spec, state } = migrationParts(run);
  state.observedSince ??= now();
  const remainingMs = Date.parse(state.observedSince) + spec.observe.for - Date.parse(now());
  if (remainingMs > 0)
    await withClusterMonitors(run, () =>
      unlessFenceBypassed(run, () => condition(() => run.interrupt !== undefined, remainingMs)),
    );
  checkInterrupt(run);
  await awaitStream(run, 'back');
  state.observedUntil = now();
}

/** Finalizes the upgrade and retires the source. This is the point of no return. */
export async function finalizeUpgrade(run: MigrationRun): Promise<void> {
  const { state } = migrationParts(run);
  checkInterrupt(run);
  // The target needs healthy replicas, because the source will no longer receive its data.
  await requireReplicas(run, 'forward');
  // From here on, rollback requests are rejected.
  state.course = { kind: 'retiring' };
  await shielded(run, async () => {
    // Make reverse replication asynchronous before it is stopped, or commits on the target would hang.
    await restoreSettings(run);
    await retireSource(run);
  });
  for (const id of [streamId('back'), streamId('forward'), fenceId('forward'), migrationId])
    forgetChange(run, id);
  enterPhase(run, 'accepted');
}

/** If the source cannot prove that it accepted no write behind the fence, a comparison of both clusters has to pass instead. */
async function retireSource(run: MigrationRun): Promise<void> {
  const { state, target } = migrationParts(run);
  const summary = "Check the fenced source for client writes and remove rollgate's objects";
  try {
    run.state.followUps = await actLong('acceptMigration', summary, target);
    // The WAL audit counts as proof if its latest result is clean and it has never found a client write
    // (`foreignWrites`). Otherwise, finalization succeeded only because an operator waived the comparison.
    if (
      state.fenceAudit?.side === 'source' &&
      state.fenceAudit.kind === 'intact' &&
      !state.foreignWrites?.source
    )
      state.sourceVerifiedBy ??= 'audit';
  } catch (error) {
    const { code, message, remedy } = toRunFailure(error);
    if (code !== 'FENCE_UNVERIFIED') throw error;
    addEvent(run, 'migration', `Comparing both clusters before finalization: ${message}`);
    await compareAtNewCut(run, 'before-accept', 'back').catch((cause: unknown) =>
      failStep(
        code,
        `${message}, and comparing the clusters also failed: ${toRunFailure(cause).message}`,
        remedy,
      ),
    );
    run.state.followUps = await actLong('acceptMigration', summary, { ...target, compared: true });
    state.sourceVerifiedBy = 'comparison';
  }
}
