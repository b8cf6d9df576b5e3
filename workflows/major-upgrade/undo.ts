import type { Compensation, MigrationCompensation } from '../../core/run/compensation.js';
import { failedWith } from '../../core/run/status.js';
import { actLong, actPatiently } from '../engine/activities.js';
import type { Run } from '../engine/run.js';
import { unlockClusters } from './locks.js';
import { enter, type MigrationRun, partsOf, stopStream } from './migration-run.js';
import { tellOfClients } from './move-writes.js';

const kinds: readonly Compensation['kind'][] = [
  'discard-migration',
  'stop-stream',
  'unfence-side',
  'release-cut',
];

/** Undo one entry of the stack that only a migration has. */
export async function undoInMigration(run: MigrationRun, compensation: MigrationCompensation): Promise<void> {
  const { state, target } = partsOf(run);
  switch (compensation.kind) {
    case 'discard-migration':
      await discard(run);
      // In preflight only a preparation that failed was undone: it may be tried again.
      if (state.phase !== 'preflight') enter(run, 'discarded');
      return;
    case 'unlock-clusters':
      return unlockClusters(run);
    case 'stop-stream':
      await stopStream(run, compensation.direction);
      return;
    case 'unfence-side': {
      const { direction } = compensation;
      const what = `Unfence the ${direction === 'forward' ? 'source' : 'target'} cluster`;
      tellOfClients(run, await actPatiently('unfenceSide', what, { ...target, direction }));
      return;
    }
    case 'release-cut': {
      const { name } = compensation;
      await actLong('releaseCut', `Release the snapshots for validation ${name}`, { ...target, name });
      return;
    }
  }
}

/** The step of a rollback that does nothing but discard. */
export const discardStep = 'discard';

/** Remove everything of the migration from both sides, from the ledger and from the stack. */
export async function discard(run: MigrationRun): Promise<void> {
  const { spec, state, target } = partsOf(run);
  const failure = failedWith(run.state);
  const known = failure?.step === discardStep && failure.code === 'SYSTEM_UNREACHABLE';
  await actLong(
    'discardMigration',
    "Remove the copied data from the target and rollgate's objects from both clusters",
    {
      ...target,
      // An operator who aborts or retries after that failure has had the answer already.
      patienceMs: known ? 0 : spec.timeouts.gate,
    },
  );
  // The cut of the fence is gone with all others.
  state.fenceCut = undefined;
  forget(run);
}

/** Forget what of the migration is borrowed or to be undone. */
export function forget({ state }: Run): void {
  state.borrowed = state.borrowed.filter((b) => b.kind !== 'migration' && b.kind !== 'fence');
  state.compensations = state.compensations.filter((c) => !kinds.includes(c.kind));
}
