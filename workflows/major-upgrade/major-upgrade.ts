import { cutoverCut, cutovers, cutoverValidation, fenceCut } from '../../core/kinds/major-upgrade/phases.js';
import { momentOfCutover } from '../../core/kinds/major-upgrade/undo.js';
import type { MigrationInput } from '../../core/run/input.js';
import type { MigrationRunState, RunState } from '../../core/run/state.js';
import { failedWith } from '../../core/run/status.js';
import { actLong, actToPlan } from '../engine/activities.js';
import { type Answer, approvalFor, attempt } from '../engine/attempt.js';
import { installControls } from '../engine/controls.js';
import { failureOf, now } from '../engine/failure.js';
import { finish } from '../engine/finish.js';
import { pinIdentities } from '../engine/identities.js';
import { loop } from '../engine/loop.js';
import { outcome } from '../engine/outcome.js';
import { acceptPlan, initialProgress, makeScratch, planned, startProbe } from '../engine/prepare.js';
import { wake } from '../engine/rest.js';
import { interruptible } from '../engine/run.js';
import { awaitApproval } from '../engine/safe-point.js';
import { borrow, isInLedger } from '../engine/saga.js';
import type { Stage } from '../engine/stage.js';
import { setFailure } from '../engine/status.js';
import { awaitWindow, isProceeding } from '../engine/windows.js';
import { goOnAlone, requireBothSides } from './alone.js';
import { requireFenceIntact, unlessFenceBypassed, whileAuditing } from './audit-fence.js';
import { compareAtCut } from './compare.js';
import { bootstrap, compareExport, dualWrite, exportSource } from './copy.js';
import { lockClusters } from './locks.js';
import type { MigrationRun } from './migration-run.js';
import { bookkeeping, createMigrationRun, enter, newMigration, partsOf, streamId } from './migration-run.js';
import { endStream, isHalfMoved, moveWrites, releaseFenceCut, settleCutover } from './move-writes.js';
import { accept, awaitMoment, compareAtCutBack, compareAtFence, observeFor } from './observe.js';
import { migrationProcedure } from './procedure.js';
import { type Step, stepFromStandby } from './standby-start.js';
import { discard, discardStep } from './undo.js';
import { requireNothingLeftBehind, whileCommitsPass, whileLooking } from './watch-sides.js';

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
  return outcome(run.state);
}

/** Executes a major upgrade, either as its own workflow or as a pipeline stage. */
async function runMigration(run: MigrationRun, expectedHash?: string): Promise<void> {
  installControls(run);
  const ending = await planned(run, () => planRun(run, expectedHash));
  await finish(run, ending ?? (await whileAuditing(run, () => loop(run, 'migrating', iterate))));
}

async function planRun(run: MigrationRun, expectedHash: string | undefined): Promise<void> {
  const { spec, pair, target } = partsOf(run);
  const summary = `Plan the major upgrade from ${pair.source.name} to ${pair.destination.name}`;
  const result = await actToPlan('makeMigrationPlan', summary, { ...target, migration: spec });
  run.state.nodes = result.nodes.map((n) => ({ ...initialProgress(n), version: n.from }));
  acceptPlan(run, result, expectedHash, 'plan');
}

/** Executes the step for the current phase. */
function iterate(run: MigrationRun): Promise<Answer | 'complete'> {
  const { state } = partsOf(run);
  if (run.state.direction === 'back') return stepBack(run);
  const fromStandby = stepFromStandby(run);
  if (fromStandby) return step(run, ...fromStandby);
  switch (state.phase) {
    case 'preflight':
      return step(run, 'prepare', 'Prepare the cluster', prepare);
    case 'exporting':
      return step(run, 'export', 'Take a snapshot of the source and copy its schema', exportSource);
    case 'bootstrapping':
      return step(run, 'bootstrap', 'Copy the data to the target', bootstrap);
    case 'validating-export':
      return step(run, 'validate/export', 'Validate the copy against the snapshot', compareExport);
    case 'dual-writing':
      return step(run, 'dual-write', 'Start forward replication', dualWrite);
    case 'cut-back':
      return step(
        run,
        nth('validate/cut-back', lastCutover(run)),
        'Validate both clusters after the rollback',
        async () => {
          await compareAtCutBack(run);
          if (state.course.kind === 'back' && state.course.discard) {
            run.procedure.rollBack(run, 'failure');
            return;
          }
          state.course = { kind: 'forward' };
          enter(run, 'validating-cutover');
        },
      );
    case 'validating-cutover':
      return step(
        run,
        nth('validate/cutover', nextCutover(run)),
        'Validate both clusters before cutover',
        validate,
      );
    case 'awaiting-approval':
    case 'cutting-over':
      return attempt(run, nth('cutover', nextCutover(run)), cutoverTitle, undefined, () => cutOver(run));
    case 'observing':
      return state.observedUntil === undefined
        ? monitorTarget(run)
        : attempt(run, 'accept', 'Finalize the upgrade', undefined, async () => {
            await whileLooking(run, async () => {
              await unlessFenceBypassed(run, () => approvalFor(run, 'accept', 'Finalize the upgrade'));
              // Finalization checks again, but by then a rollback is no longer possible.
              await requireFenceIntact(run);
            });
            await accept(run);
          });
    case 'accepted':
    case 'discarded':
      return Promise.resolve('complete');
  }
}

/** Numbers the ID of a step that repeats after a rollback: `cutover`, then `cutover/2`. */
const nth = (id: string, count: number): string => (count === 1 ? id : `${id}/${count}`);
/** Returns the number of the upcoming or retried cutover. */
const nextCutover = (run: MigrationRun): number => cutovers(partsOf(run).state) + 1;
/** Returns the number of the last completed cutover. */
const lastCutover = (run: MigrationRun): number => cutovers(partsOf(run).state);

const step = (run: MigrationRun, ...[id, title, body]: Step): Promise<Answer> =>
  attempt(run, id, title, undefined, async () => {
    await approvalFor(run, id, title);
    await body(run);
  });

async function prepare(run: MigrationRun): Promise<void> {
  await pinIdentities(run, run.state.spec.cluster);
  await pinIdentities(run, run.state.spec.destination);
  const { target } = partsOf(run);
  await lockClusters(run);
  // Create the test tables before DDL is blocked, so that they are copied to the target.
  await makeScratch(run);
  borrow(run, bookkeeping(), { kind: 'discard-migration' });
  await actLong(
    'prepareMigration',
    "Create rollgate's progress tables and DDL-blocking event triggers",
    target,
  );
  // The write probe connects as an ordinary client, with a role that was just created.
  await startProbe(run);
  enter(run, 'exporting');
}

async function validate(run: MigrationRun): Promise<void> {
  const { state } = partsOf(run);
  await requireFenceIntact(run);
  await requireNothingLeftBehind(run, 'forward');
  // A recent validation, such as the one after a rollback, is reused. After a failure it is repeated, because
  // data may have been repaired.
  const isRecent = momentOfCutover(cutoverValidation(state), undefined, now()).kind === 'now';
  if (!isRecent || failedWith(run.state) !== undefined) {
    // Validation pauses writes, so it needs a maintenance window. A `proceed` request for the cutover covers
    // it too.
    await (isProceeding(run.state, 'cutover') ? wake(run) : awaitWindow(run));
    await compareAtCut(run, cutoverCut(state), 'forward');
  }
  enter(run, 'awaiting-approval');
}

const cutoverTitle = 'Cut over to the target';

async function cutOver(run: MigrationRun): Promise<void> {
  const { state } = partsOf(run);
  const count = nextCutover(run);
  const whileFenced = (wait: () => Promise<void>): Promise<void> =>
    unlessFenceBypassed(run, wait).catch((error: unknown) => {
      // A retry must compare the repaired clusters first.
      if (failureOf(error).code === 'FENCE_BYPASSED') enter(run, 'validating-cutover');
      throw error;
    });
  await whileFenced(async () => {
    await approvalFor(run, nth('cutover', count), cutoverTitle);
    // After a failback, the next cutover always needs an approval.
    if (count > 1) await awaitApproval(run, nth('cutover', count), 'Cut over to the target again');
  });
  if (!isHalfMoved(run, 'forward')) {
    await awaitWindow(run);
    await whileFenced(() => awaitMoment(run));
    try {
      await requireFenceIntact(run);
      await requireNothingLeftBehind(run, 'forward');
    } catch (error) {
      // A retry must validate any repair before the cutover.
      enter(run, 'validating-cutover');
      throw error;
    }
  }
  if (state.phase === 'awaiting-approval') enter(run, 'cutting-over');
  await moveWrites(run, 'forward');
  state.observedSince = state.observedUntil = undefined;
  enter(run, 'observing');
}

function monitorTarget(run: MigrationRun): Promise<Answer> {
  const id = nth('observe', lastCutover(run));
  const title = 'Monitor the target';
  return attempt(run, id, title, undefined, async () => {
    // Stop forward replication here, because a failure within the cutover step would undo reverse
    // replication.
    await endStream(run, 'forward');
    await unlessFenceBypassed(run, () => approvalFor(run, id, title));
    // A rollback request does not wait for this validation.
    await whileCommitsPass(run, () =>
      unlessFenceBypassed(run, () =>
        interruptible(run, () => compareAtFence(run, fenceCut(partsOf(run).state), 'back')),
      ),
    );
    await observeFor(run);
  });
}

/**
 * Executes the next rollback step. If the target accepts writes, they return to the source. Otherwise, the
 * run resolves an unfinished cutover, stops reverse replication, or discards the upgrade.
 */
async function stepBack(run: MigrationRun): Promise<Answer | 'complete'> {
  const { state } = partsOf(run);
  if (state.phase === 'discarded') return 'complete';
  const { course } = state;
  if (course.kind === 'alone') {
    return attempt(run, 'alone', 'Continue without the lost cluster', undefined, () =>
      goOnAlone(run, course),
    );
  }
  if (state.authority === 'destination') {
    return attempt(run, nth('cut-back', lastCutover(run)), 'Roll back to the source', undefined, async () => {
      await requireBothSides(run);
      // Clients write to the target until it is fenced, and their commits must not hang if the source fails.
      await whileCommitsPass(run, async () => {
        // If the source may already accept writes, keep forward replication, which carries them to the
        // target.
        if (!isHalfMoved(run, 'back')) await endStream(run, 'forward');
        await releaseFenceCut(run);
        await moveWrites(run, 'back');
        enter(run, 'cut-back');
      });
    });
  }
  if (isHalfMoved(run, 'forward')) {
    return attempt(
      run,
      'cutover/settle',
      'Determine which cluster is accepting writes',
      undefined,
      async () => {
        if ((await settleCutover(run)) === 'done') enter(run, 'observing');
      },
    );
  }
  if (isInLedger(run, streamId('back'))) {
    return attempt(
      run,
      nth('cut-back/end', lastCutover(run)),
      'Stop reverse replication',
      undefined,
      async () => {
        await endStream(run, 'back');
        // The forward loop validates the source in phase `cut-back`. Only then can the upgrade be discarded.
        run.state.direction = 'forward';
        setFailure(run.state, undefined);
      },
    );
  }
  return attempt(run, discardStep, 'Discard the major upgrade', undefined, async () => {
    await discard(run);
    enter(run, 'discarded');
  });
}

export const migrationStage: Stage<MigrationRunState> = {
  procedure: migrationProcedure,
  initialState: newMigration,
  run: runMigration,
};
