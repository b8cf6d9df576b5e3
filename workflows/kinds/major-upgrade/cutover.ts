import { patched } from '@temporalio/workflow';
import { counted } from '../../../core/format.js';
import {
  preCutoverValidationName,
  countCutovers,
  cutoverValidation,
} from '../../../core/kinds/major-upgrade/phases.js';
import { scheduleCutover } from '../../../core/kinds/major-upgrade/undo.js';
import { currentFailure } from '../../../core/run/status.js';
import { toRunFailure, now, StepObsolete } from '../../engine/failure.js';
import { reactivate } from '../../engine/suspend.js';
import { addEvent } from '../../engine/record.js';
import { checkInterrupt } from '../../engine/run.js';
import { awaitApproval, sleepInStep } from '../../engine/waits.js';
import { awaitWindow, isProceeding } from '../../engine/windows.js';
import { requireFenceIntact, withFenceAudit } from './audit-fence.js';
import { compareNewSnapshots } from './compare.js';
import {
  enterPhase,
  type MigrationRun,
  numberedStep,
  migrationParts,
  mayBeFenced,
  toTarget,
} from './migration-run.js';
import { moveWrites } from './move-writes.js';
import { requireFullyReplicable } from './monitor-clusters.js';
import type { FollowUp } from '../../../core/ports/consumers.js';
import { act } from '../../engine/activities.js';
import { requireArchiving, requireBackup } from '../../engine/proof.js';

/*
 * The stored phase selects the step, so entering `validating-cutover` before throwing makes the run resume
 * with the validation.
 */

export async function requireTargetArchiving(
  run: MigrationRun,
  action: string,
): Promise<readonly FollowUp[]> {
  if (!patched('target-archiving-is-verified')) return [];
  const { pairInput, spec } = migrationParts(run);
  return requireArchiving(
    run,
    () =>
      act('verifyTargetArchiving', 'Verify WAL archiving on the target', {
        ...pairInput,
        accept: spec.accept,
      }),
    action,
  );
}

export async function validateBeforeCutover(run: MigrationRun): Promise<void> {
  const { state, pairInput } = migrationParts(run);
  await requireFenceIntact(run);
  await requireFullyReplicable(run, toTarget);
  await requireBackup(run, pairInput, 'cut over');
  await requireTargetArchiving(run, 'cut over');
  // A recent validation, such as the one after a rollback, is reused. After a failure it is repeated, because
  // data may have been repaired.
  const isRecent = scheduleCutover(cutoverValidation(state), undefined, now()).kind === 'now';
  if (!isRecent || currentFailure(run.state) !== undefined) {
    // Validation pauses writes, so it needs a maintenance window. An operator's `proceed` request for the
    // cutover waives that too, and `reactivate` then only restores the write probe after the wait.
    await (isProceeding(run.state, 'cutover') ? reactivate(run) : awaitWindow(run));
    await compareNewSnapshots(run, preCutoverValidationName(state), toTarget);
  }
  enterPhase(run, 'awaiting-approval');
}

export async function cutOver(run: MigrationRun, approval: () => Promise<void>): Promise<void> {
  const { state } = migrationParts(run);
  const count = countCutovers(state) + 1;
  const whileTargetIsFenced = (wait: () => Promise<void>): Promise<void> =>
    withFenceAudit(run, wait).catch((error: unknown) => {
      // A retry must compare the repaired clusters first.
      if (toRunFailure(error).code === 'FENCE_BYPASSED') enterPhase(run, 'validating-cutover');
      throw error;
    });
  await whileTargetIsFenced(async () => {
    await approval();
    // After a failback, the next cutover always needs an approval.
    if (count > 1) await awaitApproval(run, numberedStep('cutover', count), 'Cut over to the target again');
  });
  // If a failed attempt left the source fenced, clients are waiting, so skip the windows and these checks.
  if (!mayBeFenced(run, 'source')) {
    await awaitWindow(run);
    await whileTargetIsFenced(() => awaitCutoverWindow(run));
    try {
      await requireFenceIntact(run);
      await requireFullyReplicable(run, toTarget);
    } catch (error) {
      // A retry must validate any repair before the cutover.
      enterPhase(run, 'validating-cutover');
      throw error;
    }
  }
  if (state.phase === 'awaiting-approval') enterPhase(run, 'cutting-over');
  await moveWrites(run, toTarget);
  // A check that an operator skipped for the cutover applies again at finalization.
  run.state.skippedDeletionChecks = undefined;
  state.observedSince = state.observedUntil = undefined;
  enterPhase(run, 'observing');
}

/** A rollback does not use this wait. */
async function awaitCutoverWindow(run: MigrationRun): Promise<void> {
  const { spec, state } = migrationParts(run);
  for (;;) {
    const action = scheduleCutover(cutoverValidation(state), spec.cutover.window, now());
    if (action.kind === 'now') return;
    if (action.kind === 'compare') {
      enterPhase(run, 'validating-cutover');
      throw new StepObsolete(
        'repeating the validation, because the last result would be too old at the cutover',
      );
    }
    addEvent(
      run,
      'migration',
      `Waiting ${counted(Math.ceil(action.ms / 60_000), 'minute')} for the cutover window`,
    );
    await sleepInStep(run, action.ms);
    checkInterrupt(run);
  }
}
