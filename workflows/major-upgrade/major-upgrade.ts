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
 * A live copy A becomes B on other storage (R-MIG): one phase after the other, each entered only when the one before
 * has shown what it must. Until it is accepted, a rollback leads back to A.
 */
export async function storageMigration(input: MigrationInput): Promise<RunState> {
  const run = createMigrationRun(input, migrationProcedure);
  await runMigration(run, input.expectPlan);
  return outcome(run.state);
}

/** The whole of one migration, alone or as a stage of a pipeline. */
async function runMigration(run: MigrationRun, expected?: string): Promise<void> {
  installControls(run);
  const ended = await planned(run, () => plan(run, expected));
  await finish(run, ended ?? (await whileAuditing(run, () => loop(run, 'migrating', turnOnce))));
}

async function plan(run: MigrationRun, expected: string | undefined): Promise<void> {
  const { spec, pair, target } = partsOf(run);
  const what = `Plan the major upgrade from ${pair.source.name} to ${pair.destination.name}`;
  const made = await actToPlan('makeMigrationPlan', what, { ...target, migration: spec });
  run.state.nodes = made.nodes.map((n) => ({ ...initialProgress(n), version: n.from }));
  acceptPlan(run, made, expected, 'plan');
}

/** One phase. */
function turnOnce(run: MigrationRun): Promise<Answer | 'complete'> {
  const { state } = partsOf(run);
  if (run.state.direction === 'back') return goOnBack(run);
  const fromStandby = stepFromStandby(run);
  if (fromStandby) return step(run, ...fromStandby);
  switch (state.phase) {
    case 'preflight':
      return step(run, 'prepare', 'Prepare the cluster', begin);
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
        nth('validate/cut-back', latest(run)),
        'Validate both clusters after the rollback',
        async () => {
          await compareAtCutBack(run);
          if (state.course.kind === 'back' && state.course.discard) {
            run.procedure.goBack(run, 'failure');
            return;
          }
          state.course = { kind: 'forward' };
          enter(run, 'validating-cutover');
        },
      );
    case 'validating-cutover':
      return step(run, nth('validate/cutover', next(run)), 'Validate both clusters before cutover', validate);
    case 'awaiting-approval':
    case 'cutting-over':
      return attempt(run, nth('cutover', next(run)), cutoverTitle, undefined, () => cutOver(run));
    case 'observing':
      return state.observedUntil === undefined
        ? observe(run)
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

/** The name of a step that is taken again after a cut-back: `cutover`, then `cutover/2`. */
const nth = (id: string, time: number): string => (time === 1 ? id : `${id}/${time}`);
/** The cutover that comes next, or is done again. */
const next = (run: MigrationRun): number => cutovers(partsOf(run).state) + 1;
/** The cutover that is observed, or taken back. */
const latest = (run: MigrationRun): number => cutovers(partsOf(run).state);

const step = (run: MigrationRun, ...[id, title, body]: Step): Promise<Answer> =>
  attempt(run, id, title, undefined, async () => {
    await approvalFor(run, id, title);
    await body(run);
  });

async function begin(run: MigrationRun): Promise<void> {
  await pinIdentities(run, run.state.spec.cluster);
  await pinIdentities(run, run.state.spec.destination);
  const { target } = partsOf(run);
  await lockClusters(run);
  // Scratch objects come before definitions are guarded, so that the copy has them too.
  await makeScratch(run);
  borrow(run, bookkeeping(), { kind: 'discard-migration' });
  await actLong(
    'prepareMigration',
    "Create rollgate's progress tables and DDL-blocking event triggers",
    target,
  );
  // The probe is an ordinary client, whose role is part of what has just been made.
  await startProbe(run);
  enter(run, 'exporting');
}

async function validate(run: MigrationRun): Promise<void> {
  const { state } = partsOf(run);
  await requireFenceIntact(run);
  await requireNothingLeftBehind(run, 'forward');
  // After a cut-back the comparison is new. After a failure it is made again: something may have been mended.
  const fresh = momentOfCutover(cutoverValidation(state), undefined, now()).kind === 'now';
  if (!fresh || failedWith(run.state) !== undefined) {
    // Writes wait for a cut. A cutover that is to proceed does so with the comparison that it needs.
    await (isProceeding(run.state, 'cutover') ? wake(run) : awaitWindow(run));
    await compareAtCut(run, cutoverCut(state), 'forward');
  }
  enter(run, 'awaiting-approval');
}

const cutoverTitle = 'Cut over to the target';

async function cutOver(run: MigrationRun): Promise<void> {
  const { state } = partsOf(run);
  const time = next(run);
  const whileFenced = (wait: () => Promise<void>): Promise<void> =>
    unlessFenceBypassed(run, wait).catch((error: unknown) => {
      // A retry must compare the repaired clusters first.
      if (failureOf(error).code === 'FENCE_BYPASSED') enter(run, 'validating-cutover');
      throw error;
    });
  await whileFenced(async () => {
    await approvalFor(run, nth('cutover', time), cutoverTitle);
    // After a failback, the next cutover always needs an approval.
    if (time > 1) await awaitApproval(run, nth('cutover', time), 'Cut over to the target again');
  });
  if (!isHalfMoved(run, 'forward')) {
    await awaitWindow(run);
    await whileFenced(() => awaitMoment(run));
    try {
      await requireFenceIntact(run);
      await requireNothingLeftBehind(run, 'forward');
    } catch (error) {
      // A repair is compared before the writes move: a retry begins with that.
      enter(run, 'validating-cutover');
      throw error;
    }
  }
  if (state.phase === 'awaiting-approval') enter(run, 'cutting-over');
  await moveWrites(run, 'forward');
  state.observedSince = state.observedUntil = undefined;
  enter(run, 'observing');
}

function observe(run: MigrationRun): Promise<Answer> {
  const id = nth('observe', latest(run));
  const title = 'Monitor the target';
  return attempt(run, id, title, undefined, async () => {
    // The stream ends here, and not in the cutover, whose failure would undo the reverse replication.
    await endStream(run, 'forward');
    await unlessFenceBypassed(run, () => approvalFor(run, id, title));
    // The comparison is not worth waiting for when an operator wants to go back.
    await whileCommitsPass(run, () =>
      unlessFenceBypassed(run, () =>
        interruptible(run, () => compareAtFence(run, fenceCut(partsOf(run).state), 'back')),
      ),
    );
    await observeFor(run);
  });
}

/** With the writes on the destination: the cut-back. With the writes on the source: everything of ours is removed. */
async function goOnBack(run: MigrationRun): Promise<Answer | 'complete'> {
  const { state } = partsOf(run);
  if (state.phase === 'discarded') return 'complete';
  const { course } = state;
  if (course.kind === 'alone') {
    return attempt(run, 'alone', 'Continue without the lost cluster', undefined, () =>
      goOnAlone(run, course),
    );
  }
  if (state.authority === 'destination') {
    return attempt(run, nth('cut-back', latest(run)), 'Roll back to the source', undefined, async () => {
      await requireBothSides(run);
      // Clients write to B until it is closed, and A may be lost during any of these steps.
      await whileCommitsPass(run, async () => {
        // If the source may be open already, the forward stream stays: it is the way back from there.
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
    return attempt(run, nth('cut-back/end', latest(run)), 'Stop reverse replication', undefined, async () => {
      await endStream(run, 'back');
      // The next step compares what came back; only then the migration may be discarded.
      run.state.direction = 'forward';
      setFailure(run.state, undefined);
    });
  }
  return attempt(run, discardStep, 'Discard the major upgrade', undefined, async () => {
    await discard(run);
    enter(run, 'discarded');
  });
}

export const migrationStage: Stage<MigrationRunState> = {
  procedure: migrationProcedure,
  begin: newMigration,
  run: runMigration,
};
