import type { MigrationState } from '../../../core/kinds/major-upgrade/state.js';
import { isInLedger } from '../../engine/saga.js';
import { mayBeFenced, type MigrationRun, streamId, toSource } from './migration-run.js';

/*
 * Reduces the stored fields of a major upgrade to one named state, its situation, which selects the next step
 * and the permitted operator requests.
 */

export type Situation = ReturnType<typeof situationOf>;

export function situationOf(run: MigrationRun) {
  const { direction, migration } = run.state;
  if (direction === 'back' && migration.phase !== 'discarded') return duringRollback(run);
  return migration.phase === 'observing' ? afterCutover(migration) : byStoredPhase[migration.phase];
}

const byStoredPhase = {
  preflight: 'preparing',
  exporting: 'exporting',
  bootstrapping: 'copying',
  'validating-export': 'validating-copy',
  'dual-writing': 'starting-replication',
  'validating-cutover': 'validating-before-cutover',
  'awaiting-approval': 'cutting-over',
  'cutting-over': 'cutting-over',
  accepted: 'finalized',
  // This validation is not part of the engine's rollback, because another cutover can follow.
  'cut-back': 'validating-failback',
  discarded: 'discarded',
} as const;

function afterCutover({ observedSince, observedUntil }: MigrationState) {
  if (observedUntil !== undefined) return 'finalizing';
  return observedSince === undefined ? 'validating-after-cutover' : 'monitoring-target';
}

function duringRollback(run: MigrationRun) {
  const { course, authority: activeCluster } = run.state.migration;
  if (course.kind === 'alone') return course.lost === 'source' ? 'source-lost' : 'target-lost';
  // If the cluster that is recorded as active is fenced, the other one may already accept writes.
  const isUnfinished = mayBeFenced(run, activeCluster);
  if (activeCluster === 'destination') return isUnfinished ? 'completing-failback' : 'starting-failback';
  if (isUnfinished) return 'resolving-cutover';
  return isInLedger(run, streamId(toSource)) ? 'stopping-reverse-replication' : 'discarding';
}

/** Ends the engine's rollback, so that the stored phase selects the next step again. */
export function leaveRollback(run: MigrationRun): void {
  run.state.direction = 'forward';
}

/** Makes completing the upgrade the goal again, after a failback has been validated or abandoned. */
export function resumeUpgrade(run: MigrationRun): void {
  leaveRollback(run);
  run.state.migration.course = { kind: 'forward' };
}
