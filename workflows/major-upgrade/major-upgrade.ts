import {
  cutoverCut,
  countCutovers,
  cutoverValidation,
  fenceCut,
} from '../../core/kinds/major-upgrade/phases.js';
import { scheduleCutover } from '../../core/kinds/major-upgrade/undo.js';
import type { MigrationInput } from '../../core/run/input.js';
import type { MigrationRunState, RunState } from '../../core/run/state.js';
import { currentFailure } from '../../core/run/status.js';
import { actLong, actToPlan } from '../engine/activities.js';
import { type StepResult, awaitStepApproval, attempt } from '../engine/attempt.js';
import { installControls } from '../engine/controls.js';
import { toRunFailure, now } from '../engine/failure.js';
import { finish } from '../engine/finish.js';
import { pinIdentities } from '../engine/identities.js';
import { loop } from '../engine/loop.js';
import { workflowResult } from '../engine/outcome.js';
import { acceptPlan, initialProgress, createScratch, ensurePlan, startProbe } from '../engine/prepare.js';
import { reactivate } from '../engine/suspend.js';
import { interruptible } from '../engine/run.js';
import { awaitApproval } from '../engine/safe-point.js';
import { trackChange, isInLedger } from '../engine/saga.js';
import type { Stage } from '../engine/stage.js';
import { setFailure } from '../engine/status.js';
import { awaitWindow, isProceeding } from '../engine/windows.js';
import { continueOnSurvivor, requireBothClusters } from './lost-cluster.js';
import { requireFenceIntact, unlessFenceBypassed, whileAuditing } from './audit-fence.js';
import { compareAtNewCut } from './compare.js';
import { copyInitialData, compareExport, replicateChanges, exportSource } from './copy.js';
import { lockClusters } from './locks.js';
import type { MigrationRun } from './migration-run.js';
import {
  bookkeepingEntry,
  createMigrationRun,
  enterPhase,
  newMigration,
  migrationParts,
  streamId,
} from './migration-run.js';
import { endStream, isSenderFenced, moveWrites, releaseFenceCut, resolveCutover } from './move-writes.js';
import {
  finalizeUpgrade,
  awaitCutoverWindow,
  validateRollback,
  compareAtFence,
  awaitObservationPeriod,
} from './observe.js';
import { migrationProcedure } from './procedure.js';
import { type Step, nextStandbyStep } from './standby-start.js';
import { discard, discardStep } from './undo.js';
import { requireFullyReplicable, withCommitMonitor, withClusterMonitors } from './monitor-clusters.js';

/*
 * The engine calls `iterate` in a loop. Each call runs one step through `attempt`, which undoes the step's
 * tracked changes if it fails. The stored phase selects the step, so entering an earlier phase before
 * throwing makes a retry resume there.
 *
 * A rollback after the cutover passes through these states:
 *
 *   direction  phase      authority    step
 *   back       observing  destination  fence the target against clients, and return writes to the source
 *   back       cut-back   source       stop reverse replication, which removes it from the ledger of changes
 *   forward    cut-back   source       validate, then prepare another cutover unless `course.discard` is set
 *   back       cut-back   source       discard the upgrade
 *
 * A rollback before the cutover only discards. `isSenderFenced` tells whether the source (`forward`) or
 * target (`back`) may be fenced. If that cluster is still the `authority`, a move of the writes is
 * unfinished, and the other cluster may already accept them.
 *
 * Validations compare a cut, a pair of matching snapshots. A background audit detects writes that bypass the
 * fence, and `withCommitMonitor` makes reverse replication asynchronous if it blocks commits.
 */

/**
 * Performs a major upgrade by migrating a live source cluster to a target cluster (`destination`). The run
 * copies the data, starts logical replication (`dual-writing`), validates both clusters, cuts over, monitors
 * the target with reverse replication (`observing`), and finalizes (`accept`). Until finalization, a rollback
 * returns writes to the source (`cut-back`). `authority` names the cluster that accepts writes. See R-MIG in
 * test/RULES.md.
 */
export async function storageMigration(input: MigrationInput): Promise<RunState> {
  const run = createMigrationRun(input, migrationProcedure);
  await runMigration(run, input.expectPlan);
  return workflowResult(run.state);
}

/** Executes a major upgrade, either as its own workflow or as a pipeline stage. */
async function runMigration(run: MigrationRun, expectedHash?: string): Promise<void> {
  installControls(run);
  const ending = await ensurePlan(run, () => planRun(run, expectedHash));
  await finish(run, ending ?? (await whileAuditing(run, () => loop(run, 'migrating', iterate))));
}

async function planRun(run: MigrationRun, expectedHash: string | undefined): Promise<void> {
  const { spec, pair, target } = migrationParts(run);
  const summary = `Plan the major upgrade from ${pair.source.name} to ${pair.destination.name}`;
  const result = await actToPlan('makeMigrationPlan', summary, { ...target, migration: spec });
  run.state.nodes = result.nodes.map((n) => ({ ...initialProgress(n), version: n.from }));
  acceptPlan(run, result, expectedHash, 'plan');
}

/** Executes the step for the current phase. */
function iterate(run: MigrationRun): Promise<StepResult | 'complete'> {
  const { state } = migrationParts(run);
  if (run.state.direction === 'back') return stepBack(run);
  // A target that is built from a physical standby with pg_upgrade has its own steps for the early phases.
  const fromStandby = nextStandbyStep(run);
  if (fromStandby) return step(run, ...fromStandby);
  switch (state.phase) {
    case 'preflight':
      return step(run, 'prepare', 'Prepare the cluster', prepare);
    case 'exporting':
      return step(run, 'export', 'Take a snapshot of the source and copy its schema', exportSource);
    case 'bootstrapping':
      return step(run, 'bootstrap', 'Copy the data to the target', copyInitialData);
    case 'validating-export':
      return step(run, 'validate/export', 'Validate the copy against the snapshot', compareExport);
    case 'dual-writing':
      return step(run, 'dual-write', 'Start forward replication', replicateChanges);
    case 'cut-back': {
      const id = nth('validate/cut-back', lastCutover(run));
      return step(run, id, 'Validate both clusters after the rollback', concludeRollback);
    }
    case 'validating-cutover': {
      const id = nth('validate/cutover', nextCutover(run));
      return step(run, id, 'Validate both clusters before cutover', validate);
    }
    case 'awaiting-approval':
    case 'cutting-over':
      return attempt(run, nth('cutover', nextCutover(run)), cutoverTitle, undefined, () => cutOver(run));
    case 'observing':
      // `observedUntil` is set when the monitoring period is over.
      return state.observedUntil === undefined
        ? monitorTarget(run)
        : attempt(run, 'accept', 'Finalize the upgrade', undefined, async () => {
            await withClusterMonitors(run, async () => {
              await unlessFenceBypassed(run, () => awaitStepApproval(run, 'accept', 'Finalize the upgrade'));
              // Finalization checks again, but by then a rollback is no longer possible.
              await requireFenceIntact(run);
            });
            await finalizeUpgrade(run);
          });
    case 'accepted':
    case 'discarded':
      return Promise.resolve('complete');
  }
}

/** Numbers the ID of a step that repeats after a rollback: `cutover`, then `cutover/2`. */
const nth = (id: string, count: number): string => (count === 1 ? id : `${id}/${count}`);
/** Returns the number of the upcoming or retried cutover. */
const nextCutover = (run: MigrationRun): number => countCutovers(migrationParts(run).state) + 1;
/** Returns the number of the last completed cutover. */
const lastCutover = (run: MigrationRun): number => countCutovers(migrationParts(run).state);

const step = (run: MigrationRun, ...[id, title, body]: Step): Promise<StepResult> =>
  attempt(run, id, title, undefined, async () => {
    await awaitStepApproval(run, id, title);
    await body(run);
  });

async function prepare(run: MigrationRun): Promise<void> {
  // Record each node's host and server identity, so that later activities detect a replaced node.
  await pinIdentities(run, run.state.spec.cluster);
  await pinIdentities(run, run.state.spec.destination);
  const { target } = migrationParts(run);
  await lockClusters(run);
  // Create the test tables before DDL is blocked, so that they are copied to the target.
  await createScratch(run);
  trackChange(run, bookkeepingEntry(), { kind: 'discard-migration' });
  await actLong(
    'prepareMigration',
    "Create rollgate's progress tables and DDL-blocking event triggers",
    target,
  );
  // The write probe connects as an ordinary client, with a role that was just created.
  await startProbe(run);
  enterPhase(run, 'exporting');
}

async function validate(run: MigrationRun): Promise<void> {
  const { state } = migrationParts(run);
  await requireFenceIntact(run);
  await requireFullyReplicable(run, 'forward');
  // A recent validation, such as the one after a rollback, is reused. After a failure it is repeated, because
  // data may have been repaired.
  const isRecent = scheduleCutover(cutoverValidation(state), undefined, now()).kind === 'now';
  if (!isRecent || currentFailure(run.state) !== undefined) {
    // Validation pauses writes, so it needs a maintenance window. An operator's `proceed` request for the
    // cutover waives that too, and `reactivate` then only restores the write probe after the wait.
    await (isProceeding(run.state, 'cutover') ? reactivate(run) : awaitWindow(run));
    await compareAtNewCut(run, cutoverCut(state), 'forward');
  }
  enterPhase(run, 'awaiting-approval');
}

/** Validates a rolled-back cutover, then either discards the upgrade or prepares for another cutover. */
async function concludeRollback(run: MigrationRun): Promise<void> {
  const { state } = migrationParts(run);
  await validateRollback(run);
  if (state.course.kind === 'back' && state.course.discard) {
    // An automatic rollback sets `discard`. The source is active again, so this second rollback discards the
    // upgrade.
    run.procedure.rollBack(run, 'failure');
    return;
  }
  state.course = { kind: 'forward' };
  enterPhase(run, 'validating-cutover');
}

const cutoverTitle = 'Cut over to the target';

async function cutOver(run: MigrationRun): Promise<void> {
  const { state } = migrationParts(run);
  const count = nextCutover(run);
  const whileFenced = (wait: () => Promise<void>): Promise<void> =>
    unlessFenceBypassed(run, wait).catch((error: unknown) => {
      // A retry must compare the repaired clusters first.
      if (toRunFailure(error).code === 'FENCE_BYPASSED') enterPhase(run, 'validating-cutover');
      throw error;
    });
  await whileFenced(async () => {
    await awaitStepApproval(run, nth('cutover', count), cutoverTitle);
    // After a failback, the next cutover always needs an approval.
    if (count > 1) await awaitApproval(run, nth('cutover', count), 'Cut over to the target again');
  });
  // If a failed attempt left the source fenced, clients are waiting, so skip the windows and these checks.
  if (!isSenderFenced(run, 'forward')) {
    await awaitWindow(run);
    await whileFenced(() => awaitCutoverWindow(run));
    try {
      await requireFenceIntact(run);
      await requireFullyReplicable(run, 'forward');
    } catch (error) {
      // A retry must validate any repair before the cutover.
      enterPhase(run, 'validating-cutover');
      throw error;
    }
  }
  if (state.phase === 'awaiting-approval') enterPhase(run, 'cutting-over');
  await moveWrites(run, 'forward');
  state.observedSince = state.observedUntil = undefined;
  enterPhase(run, 'observing');
}

function monitorTarget(run: MigrationRun): Promise<StepResult> {
  const id = nth('observe', lastCutover(run));
  const title = 'Monitor the target';
  return attempt(run, id, title, undefined, async () => {
    // Stop forward replication here, because a failure within the cutover step would undo reverse
    // replication.
    await endStream(run, 'forward');
    await unlessFenceBypassed(run, () => awaitStepApproval(run, id, title));
    // A rollback request does not wait for this validation.
    await withCommitMonitor(run, () =>
      unlessFenceBypassed(run, () =>
        interruptible(run, () => compareAtFence(run, fenceCut(migrationParts(run).state), 'back')),
      ),
    );
    await awaitObservationPeriod(run);
  });
}

/**
 * Executes the next rollback step. If the target accepts writes, they return to the source. Otherwise, the
 * run resolves an unfinished cutover, stops reverse replication, or discards the upgrade.
 */
async function stepBack(run: MigrationRun): Promise<StepResult | 'complete'> {
  const { state } = migrationParts(run);
  if (state.phase === 'discarded') return 'complete';
  const { course } = state;
  // `alone` means that an operator has declared one of the clusters lost.
  if (course.kind === 'alone') {
    return attempt(run, 'alone', 'Continue without the lost cluster', undefined, () =>
      continueOnSurvivor(run, course),
    );
  }
  if (state.authority === 'destination') {
    return attempt(run, nth('cut-back', lastCutover(run)), 'Roll back to the source', undefined, async () => {
      await requireBothClusters(run);
      // Clients write to the target until it is fenced, and their commits must not hang if the source fails.
      await withCommitMonitor(run, async () => {
        // If the source may already accept writes, keep forward replication, which carries them to the
        // target.
        if (!isSenderFenced(run, 'back')) await endStream(run, 'forward');
        await releaseFenceCut(run);
        await moveWrites(run, 'back');
        enterPhase(run, 'cut-back');
      });
    });
  }
  if (isSenderFenced(run, 'forward')) {
    const title = 'Determine which cluster is accepting writes';
    return attempt(run, 'cutover/settle', title, undefined, async () => {
      if ((await resolveCutover(run)) === 'done') enterPhase(run, 'observing');
    });
  }
  if (isInLedger(run, streamId('back'))) {
    const id = nth('cut-back/end', lastCutover(run));
    return attempt(run, id, 'Stop reverse replication', undefined, async () => {
      await endStream(run, 'back');
      // The forward loop validates the source in phase `cut-back`. Only then can the upgrade be discarded.
      run.state.direction = 'forward';
      setFailure(run.state, undefined);
    });
  }
  return attempt(run, discardStep, 'Discard the major upgrade', undefined, async () => {
    await discard(run);
    enterPhase(run, 'discarded');
  });
}

export const migrationStage: Stage<MigrationRunState> = {
  procedure: migrationProcedure,
  initialState: newMigration,
  run: runMigration,
};
