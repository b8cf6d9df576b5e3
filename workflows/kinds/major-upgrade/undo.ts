import { countCutovers } from '../../../core/kinds/major-upgrade/phases.js';
import type { Compensation, MigrationCompensation } from '../../../core/run/compensation.js';
import { currentFailure } from '../../../core/run/status.js';
import { actLong } from '../../engine/activities.js';
import { verifyWritesBeforeDeleting } from '../../engine/proof.js';
import type { Run } from '../../engine/run.js';
import { unlockClusters } from './locks.js';
import { enterPhase, type MigrationRun, migrationParts, stopStream } from './migration-run.js';
import { unfenceSender } from './move-writes.js';
import { addFollowUps } from '../../engine/follow-ups.js';

/** The undo actions that discarding makes unnecessary. The node locks must still be released afterward. */
const migrationUndoKinds: readonly Compensation['kind'][] = [
  'discard-migration',
  'stop-stream',
  'unfence-side',
  'release-cut',
];

export async function undoInMigration(run: MigrationRun, compensation: MigrationCompensation): Promise<void> {
  const { state, pairInput } = migrationParts(run);
  switch (compensation.kind) {
    case 'discard-migration':
      await discard(run);
      // In the preflight phase, only a failed preparation was undone, and it can still be retried.
      if (state.phase !== 'preflight') enterPhase(run, 'discarded');
      return;
    case 'unlock-clusters':
      return unlockClusters(run);
    case 'stop-stream':
      await stopStream(run, compensation.direction);
      return;
    case 'unfence-side':
      return unfenceSender(run, compensation.direction);
    case 'release-cut': {
      const { name } = compensation;
      await actLong('releaseCut', `Release the snapshots for validation ${name}`, { ...pairInput, name });
      return;
    }
  }
}

export const discardStep = 'discard';

/** Removes the copied data from the target and rollgate's objects from both clusters. */
export async function discard(run: MigrationRun): Promise<void> {
  const { spec, state, pairInput } = migrationParts(run);
  const failure = currentFailure(run.state);
  const wasUnreachable = failure?.step === discardStep && failure.code === 'SYSTEM_UNREACHABLE';
  // Before the first cutover, the target has only copies of the source's rows.
  if (countCutovers(state) > 0) await verifyWritesBeforeDeleting(run, "the target's data");
  const kept = await actLong(
    'discardMigration',
    "Remove the copied data from the target and rollgate's objects from both clusters",
    {
      ...pairInput,
      // Do not wait again for a cluster that this step has already reported as unreachable.
      patienceMs: wasUnreachable ? 0 : spec.timeouts.gate,
    },
  );
  addFollowUps(run, kept);
  // Discarding also released the snapshots taken at the fence.
  state.fenceCut = undefined;
  forgetMigration(run);
}

export function forgetMigration({ state }: Run): void {
  state.borrowed = state.borrowed.filter((b) => b.kind !== 'migration' && b.kind !== 'fence');
  state.compensations = state.compensations.filter((c) => !migrationUndoKinds.includes(c.kind));
}
