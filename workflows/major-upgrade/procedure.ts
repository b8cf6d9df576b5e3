import { ApplicationFailure, patched, workflowInfo } from '@temporalio/workflow';
import type { Side, Validation } from '../../core/kinds/major-upgrade/migration.js';
import { validationOf } from '../../core/kinds/major-upgrade/phases.js';
import { isRetiring, lostSide, silentSide } from '../../core/kinds/major-upgrade/state.js';
import type { MigrationInput, ValidationInput } from '../../core/run/input.js';
import type { MigrationRunState } from '../../core/run/state.js';
import { failedWith } from '../../core/run/status.js';
import type { Observed } from '../../core/view.js';
import { act, actLong } from '../engine/activities.js';
import { failureOf, now } from '../engine/failure.js';
import { addEvent, startRollback } from '../engine/record.js';
import type { Procedure } from '../engine/run.js';
import { compensate } from '../engine/saga.js';
import { compareAtCut } from './compare.js';
import { createMigrationRun, type MigrationRun, pairTarget, partsOf } from './migration-run.js';
import { isHalfMoved } from './move-writes.js';
import { undoInMigration } from './undo.js';
import { whileCommitsPass } from './watch-sides.js';

/**
 * Whether an observation waits for a source that has not become current since the fence, where both copies
 * were equal: after a failover of the destination it never will.
 */
function isObservedInVain(run: MigrationRun): boolean {
  const { state } = partsOf(run);
  return (
    run.state.direction === 'forward' &&
    state.phase === 'observing' &&
    state.observedSince !== undefined &&
    state.observedUntil === undefined
  );
}

/** Whether a cut-back is held by a gate, with nothing closed yet, because the source is not current: it may never be. */
const isCutBackHeld = (run: MigrationRun): boolean =>
  run.state.direction === 'back' &&
  partsOf(run).state.authority === 'destination' &&
  failedWith(run.state)?.code === 'GATE_HELD' &&
  !isHalfMoved(run, 'back');

/** Whether the failure concerns rows that exist only on the fenced cluster, which an automatic rollback could discard. */
function mayHaveOnlyCopy(run: MigrationRun): boolean {
  const code = failedWith(run.state)?.code;
  const hasExtraRows = partsOf(run)
    .state.validations.at(-1)
    ?.differing.some(
      ({ rows, mismatches }) => rows.destination > rows.source || mismatches.some((m) => m.kind === 'extra'),
    );
  return (
    code === 'FENCE_BYPASSED' ||
    (code === 'COPIES_DIFFER' && hasExtraRows === true && patched('extra-rows-block'))
  );
}

/** How a storage migration turns back, and where it cannot. */
export const migrationProcedure: Procedure<MigrationRunState> = {
  goBack(run, cause) {
    const { state } = partsOf(run);
    // An operator goes back one rung at a time; a spec that says rollback means all the way.
    state.course = { kind: 'back', discard: cause === 'failure' || state.authority === 'source' };
    startRollback(
      run,
      state.authority === 'destination'
        ? 'Rolling back to the source cluster'
        : 'Discarding the major upgrade',
    );
  },

  remainingWork(run) {
    const { state, pair } = partsOf(run);
    const what = `the major upgrade stopped in phase ${state.phase}, with ${pair[state.authority].name} as the active cluster`;
    const command = 'fix the cause, then run rollgate major discard';
    return [{ what, command }];
  },

  // A failure must not end the run where that would take the reverse replication away, or break off an acceptance. Nor
  // before somebody has seen that everything came back with the writes: B has what may be missing on A.
  mustWait(run) {
    const { state } = partsOf(run);
    const back = run.state.direction === 'back';
    return (
      isRetiring(state) ||
      mayHaveOnlyCopy(run) ||
      (back && (state.authority === 'destination' || isHalfMoved(run, 'forward'))) ||
      (!back && state.phase === 'cut-back')
    );
  },

  // The comparison after a cut-back belongs to it.
  isHalfDone: (run) => isHalfMoved(run, 'forward') || run.state.migration.phase === 'cut-back',

  meanwhile: whileCommitsPass,

  undo: undoInMigration,

  clusterOf({ state: { spec } }, node) {
    return spec.destination.nodes.some((n) => n.id === node) ? spec.destination : undefined;
  },
  writable: ({ state: { migration, spec } }) =>
    migration.authority === 'destination' ? spec.destination : undefined,
  // Scratch objects were copied like everything else.
  scratchOn: ({ state: { migration, spec } }) => [
    ...(lostSide(migration) === 'source' ? [] : [{ what: 'the temporary test data' }]),
    ...(migration.phase === 'accepted'
      ? [{ what: 'the temporary test data on the target cluster', cluster: spec.destination }]
      : []),
  ],
  probed: ({ state }) => ({ also: state.spec.destination }),

  leave: {
    objection(run) {
      return silentSide(partsOf(run).state) === undefined && !isObservedInVain(run) && !isCutBackHeld(run)
        ? 'during a major upgrade, skip is only available when reverse replication cannot catch up, or when a rollback cannot reach one of the clusters'
        : undefined;
    },
    take(run) {
      const { state, pair } = partsOf(run);
      const { course } = state;
      if (isObservedInVain(run)) {
        state.observedUntil = now();
        addEvent(
          run,
          'migration',
          `Continuing although ${pair.source.name} has not caught up; a rollback is not possible until it catches up`,
        );
      }
      if (isCutBackHeld(run)) {
        run.state.direction = 'forward';
        state.course = { kind: 'forward' };
        addEvent(
          run,
          'migration',
          `Abandoned the rollback, so ${pair.destination.name} remains the active cluster`,
        );
        return;
      }
      if (course.kind !== 'back' || course.silent === undefined) return;
      state.course = { kind: 'alone', lost: course.silent, discard: course.discard };
    },
  },

  objectionTo(run, request) {
    const { migration: state } = run.state;
    if (isRetiring(state)) return 'the upgrade is being finalized and can no longer be rolled back';
    if (request === 'rollback') return undefined;
    if (state.authority === 'destination') {
      return 'the target cluster is already accepting writes, so either roll back to the source or approve the finalize step';
    }
    return run.shielded ? 'a cutover is in progress, so wait for it to finish and then roll back' : undefined;
  },
};

/**
 * One comparison at a cut of its own, beside the run of the migration or without one: what it finds is its result,
 * also where copies differ. Nothing of it stays afterwards.
 */
export async function validateMigration(input: ValidationInput): Promise<Validation> {
  const run = createMigrationRun(input, migrationProcedure);
  let failure: unknown;
  try {
    await compareAtCut(run, input.name, input.direction);
  } catch (error) {
    failure = error;
  }
  await compensate(run);
  const found = validationOf(partsOf(run).state, input.name);
  if (found) return found;
  const { code, message, remedy } = failureOf(failure);
  throw ApplicationFailure.nonRetryable(message, code, { remedy });
}

/**
 * Remove what a migration has left that nobody goes on with. Refused by the system where the writes have moved, unless they
 * have for good.
 * @returns which side lets clients in afterwards
 */
export async function discardMigration(
  input: MigrationInput,
): Promise<Readonly<Record<Side, Observed<boolean>>>> {
  const target = pairTarget(input, workflowInfo().runId);
  await actLong('discardMigration', `Discard the major upgrade to ${input.destination.name}`, {
    ...target,
    // An operator waits for the answer.
    patienceMs: 0,
  });
  return act('observeSides', 'Check which cluster is accepting writes', target);
}
