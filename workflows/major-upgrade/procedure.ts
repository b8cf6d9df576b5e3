import { ApplicationFailure, patched, workflowInfo } from '@temporalio/workflow';
import type { Side, Validation } from '../../core/kinds/major-upgrade/migration.js';
import { validationOf } from '../../core/kinds/major-upgrade/phases.js';
import { isRetiring, lostSide, unreachableSide } from '../../core/kinds/major-upgrade/state.js';
import type { MigrationInput, ValidationInput } from '../../core/run/input.js';
import type { MigrationRunState } from '../../core/run/state.js';
import { currentFailure } from '../../core/run/status.js';
import type { Observed } from '../../core/view.js';
import { act, actLong } from '../engine/activities.js';
import { toRunFailure, now } from '../engine/failure.js';
import { addEvent, startRollback } from '../engine/record.js';
import type { Procedure } from '../engine/run.js';
import { compensate } from '../engine/saga.js';
import { compareAtNewCut } from './compare.js';
import { createMigrationRun, type MigrationRun, pairTarget, migrationParts } from './migration-run.js';
import { isSenderFenced } from './move-writes.js';
import { undoInMigration } from './undo.js';
import { withCommitMonitor } from './monitor-clusters.js';

/*
 * The rollback, skip and abort rules of a major upgrade, and the workflows behind `rollgate major validate`
 * and `discard`. `direction` selects the engine's forward or rollback steps, `course` is the goal, and
 * `authority` is the cluster that accepts writes (`destination` is the target):
 *
 *   situation                       direction  course    phase                        authority
 *   before the cutover              forward    forward   up to cutting-over           source
 *   after the cutover               forward    forward   observing                    destination
 *   finalizing                      forward    retiring  observing, accepted          destination
 *   returning writes to the source  back       back      observing                    destination
 *   a cluster was declared lost     back       alone     observing                    destination
 *   stopping reverse replication    back       back      cut-back                     source
 *   validating the rollback         forward    back      cut-back                     source
 *   discarding the upgrade          back       back      any but observing, accepted  source
 *
 * The rollback is validated by a forward step, because another cutover can follow unless `course.discard` is
 * set. `isSenderFenced(run, 'forward')` means that the source may reject clients. That is normal after the
 * cutover, but with `authority` still `source`, the cutover is unfinished. `'back'` asks about the target.
 */

/**
 * Returns whether monitoring has started (`observedSince`) but not finished (`observedUntil`). It finishes
 * only when the source has caught up, which is impossible after a failover of the target.
 */
function isAwaitingSource(run: MigrationRun): boolean {
  const { state } = migrationParts(run);
  return (
    run.state.direction === 'forward' &&
    state.phase === 'observing' &&
    state.observedSince !== undefined &&
    state.observedUntil === undefined
  );
}

/**
 * Returns whether a check blocked the rollback before the target was fenced, for example because the source
 * cannot catch up.
 */
const isRollbackBlocked = (run: MigrationRun): boolean =>
  run.state.direction === 'back' &&
  migrationParts(run).state.authority === 'destination' &&
  currentFailure(run.state)?.code === 'GATE_HELD' &&
  !isSenderFenced(run, 'back');

/** Whether the failure concerns rows that exist only on the fenced cluster, which an automatic rollback could discard. */
function mayHaveOnlyCopy(run: MigrationRun): boolean {
  const code = currentFailure(run.state)?.code;
  const hasExtraRows = migrationParts(run)
    .state.validations.at(-1)
    ?.differing.some(
      ({ rows, mismatches }) => rows.destination > rows.source || mismatches.some((m) => m.kind === 'extra'),
    );
  return (
    code === 'FENCE_BYPASSED' ||
    (code === 'COPIES_DIFFER' && hasExtraRows === true && patched('extra-rows-block'))
  );
}

/**
 * The hooks through which the generic run engine handles a major upgrade. Where a hook returns no cluster,
 * the engine uses the one on which the run was started, which is the source.
 */
export const migrationProcedure: Procedure<MigrationRunState> = {
  rollBack(run, cause) {
    const { state } = migrationParts(run);
    // An operator's first rollback reverts the cutover, and a second discards the upgrade. An automatic
    // rollback does both.
    state.course = { kind: 'back', discard: cause === 'failure' || state.authority === 'source' };
    startRollback(
      run,
      state.authority === 'destination'
        ? 'Rolling back to the source cluster'
        : 'Discarding the major upgrade',
    );
  },

  remainingWork(run) {
    const { state, pair } = migrationParts(run);
    const what = `the major upgrade stopped in phase ${state.phase}, with ${pair[state.authority].name} as the active cluster`;
    const command = 'fix the cause, then run rollgate major discard';
    return [{ what, command }];
  },

  // A failure must not end the run if that would remove reverse replication or interrupt finalization. The
  // same applies until a rollback is validated, because the target may have data that the source lacks.
  needsOperator(run) {
    const { state } = migrationParts(run);
    const isRollback = run.state.direction === 'back';
    return (
      isRetiring(state) ||
      mayHaveOnlyCopy(run) ||
      (isRollback && (state.authority === 'destination' || isSenderFenced(run, 'forward'))) ||
      // The rollback's validation failed, and another rollback would delete the target's data.
      (!isRollback && state.phase === 'cut-back')
    );
  },

  // A half-done change must be completed without delay. The validation after a rollback counts as part of the
  // rollback.
  isHalfDone: (run) => isSenderFenced(run, 'forward') || run.state.migration.phase === 'cut-back',

  // While the run waits for an operator, make reverse replication asynchronous if it blocks commits.
  duringWait: withCommitMonitor,

  undo: undoInMigration,

  clusterOf({ state: { spec } }, node) {
    return spec.destination.nodes.some((n) => n.id === node) ? spec.destination : undefined;
  },
  writableCluster: ({ state: { migration, spec } }) =>
    migration.authority === 'destination' ? spec.destination : undefined,
  // The test tables were copied to the target with the other data.
  scratchClusters: ({ state: { migration, spec } }) => [
    ...(lostSide(migration) === 'source' ? [] : [{ what: 'the temporary test data' }]),
    ...(migration.phase === 'accepted'
      ? [{ what: 'the temporary test data on the target cluster', cluster: spec.destination }]
      : []),
  ],
  // The write probe, rollgate's test client, searches both clusters for the writable primary.
  probeTarget: ({ state }) => ({ also: state.spec.destination }),

  skip: {
    whyRejected(run) {
      return unreachableSide(migrationParts(run).state) === undefined &&
        !isAwaitingSource(run) &&
        !isRollbackBlocked(run)
        ? 'during a major upgrade, skip is only available when reverse replication cannot catch up, or when a rollback cannot reach one of the clusters'
        : undefined;
    },
    apply(run) {
      const { state, pair } = migrationParts(run);
      const { course } = state;
      if (isAwaitingSource(run)) {
        state.observedUntil = now();
        addEvent(
          run,
          'migration',
          `Continuing although ${pair.source.name} has not caught up; a rollback is not possible until it catches up`,
        );
      }
      if (isRollbackBlocked(run)) {
        run.state.direction = 'forward';
        state.course = { kind: 'forward' };
        addEvent(
          run,
          'migration',
          `Abandoned the rollback, so ${pair.destination.name} remains the active cluster`,
        );
        return;
      }
      // `silent` names the unreachable cluster. Skipping declares it lost, and the run continues on the
      // other.
      if (course.kind !== 'back' || course.silent === undefined) return;
      state.course = { kind: 'alone', lost: course.silent, discard: course.discard };
    },
  },

  // Returns why a rollback or abort request is rejected. The last two reasons apply only to an abort.
  whyRejected(run, request) {
    const { migration: state } = run.state;
    if (isRetiring(state)) return 'the upgrade is being finalized and can no longer be rolled back';
    if (request === 'rollback') return undefined;
    if (state.authority === 'destination') {
      return 'the target cluster is already accepting writes, so either roll back to the source or approve the finalize step';
    }
    // `shielded` is set during an uninterruptible section, here from fencing until the target accepts writes.
    return run.shielded ? 'a cutover is in progress, so wait for it to finish and then roll back' : undefined;
  },
};

/**
 * Compares both clusters once, independently of any upgrade run, and releases the snapshots afterward.
 * Mismatches are returned as a result instead of an error.
 */
export async function validateMigration(input: ValidationInput): Promise<Validation> {
  const run = createMigrationRun(input, migrationProcedure);
  let failure: unknown;
  try {
    await compareAtNewCut(run, input.name, input.direction);
  } catch (error) {
    failure = error;
  }
  await compensate(run);
  const validation = validationOf(migrationParts(run).state, input.name);
  if (validation) return validation;
  const { code, message, remedy } = toRunFailure(failure);
  throw ApplicationFailure.nonRetryable(message, code, { remedy });
}

/**
 * Removes the objects of an abandoned major upgrade. The system rejects this between cutover and
 * finalization.
 * @returns Whether each cluster accepts clients afterward.
 */
export async function discardMigration(
  input: MigrationInput,
): Promise<Readonly<Record<Side, Observed<boolean>>>> {
  const target = pairTarget(input, workflowInfo().runId);
  await actLong('discardMigration', `Discard the major upgrade to ${input.destination.name}`, {
    ...target,
    // An operator is waiting, so fail immediately if a cluster is unreachable.
    patienceMs: 0,
  });
  return act('observeSides', 'Check which cluster is accepting writes', target);
}
