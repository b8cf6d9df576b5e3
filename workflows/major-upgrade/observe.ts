import { condition } from '@temporalio/workflow';
import { counted, listed } from '../../core/format.js';
import { type Direction, passedFrom } from '../../core/kinds/major-upgrade/migration.js';
import { cutBackCut, cutoverValidation, validationOf } from '../../core/kinds/major-upgrade/phases.js';
import { momentOfCutover } from '../../core/kinds/major-upgrade/undo.js';
import { actLong } from '../engine/activities.js';
import { failStep, failureOf, now, Overtaken } from '../engine/failure.js';
import { addEvent } from '../engine/record.js';
import { checkInterrupt, interruptible, shielded } from '../engine/run.js';
import { giveBackSettings, settle } from '../engine/saga.js';
import { unlessFenceBypassed } from './audit-fence.js';
import { awaitStream, compareAtCut, compareCut } from './compare.js';
import { enter, fenceId, migrationId, type MigrationRun, partsOf, streamId } from './migration-run.js';
import { releaseFenceCut, requireReplicas } from './move-writes.js';
import { requireNothingLeftBehind, whileLooking } from './watch-sides.js';

/**
 * Wait for the moment of an approved cutover: the window is open, and the comparison is not too old. The loop goes
 * back to make an old one again. A rollback asks for none of this.
 */
export async function awaitMoment(run: MigrationRun): Promise<void> {
  const { spec, state } = partsOf(run);
  for (;;) {
    const moment = momentOfCutover(cutoverValidation(state), spec.cutover.window, now());
    if (moment.kind === 'now') return;
    if (moment.kind === 'compare') {
      enter(run, 'validating-cutover');
      throw new Overtaken(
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
 * Compare both copies as they were at the fence, while the side that has opened takes writes. If they can no
 * longer be read there, another cut is made, which has to show the same.
 * @param name under which it is recorded
 * @param direction in which the changes flow now
 */
export async function compareAtFence(run: MigrationRun, name: string, direction: Direction): Promise<void> {
  const { state } = partsOf(run);
  if (state.fenceCut) {
    let unread: readonly string[];
    try {
      unread = await compareCut(run, state.fenceCut, name, direction);
    } catch (error) {
      if (failureOf(error).code === 'CUT_LOST') await releaseFenceCut(run);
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
  const found = validationOf(state, name);
  if (!found || !passedFrom(found)) await compareAtCut(run, name, direction);
}

/**
 * Compare both copies as they were at the fence of the cut-back, while the source takes the writes already:
 * did everything come back? What B alone has, and no stream carries, is reported too. B is removed only after
 * that, or when an operator says so.
 */
export async function compareAtCutBack(run: MigrationRun): Promise<void> {
  const { state, pair } = partsOf(run);
  try {
    await interruptible(run, () => compareAtFence(run, cutBackCut(state), 'forward'));
  } catch (error) {
    const { code, message } = failureOf(error);
    if (code !== 'COPIES_DIFFER') throw error;
    // The copies at this fence will always differ: once the rows are mended, another cut shows that.
    await releaseFenceCut(run);
    const { source, destination } = pair;
    failStep(
      code,
      `${source.name} is accepting writes again, but its data did not match ${destination.name} at the time of the rollback: ${message}`,
      `List the mismatched rows with rollgate report. Copy any missing rows from ${destination.name}, whose data is still intact, to ${source.name}. Then fix the remaining mismatches and retry, or roll back again. A second rollback deletes the data on ${destination.name}.`,
    );
  }
  await requireNothingLeftBehind(run, 'back');
}

/** Wait for the time of observation, or until an operator wants to go back. */
export async function observeFor(run: MigrationRun): Promise<void> {
  const { spec, state } = partsOf(run);
  state.observedSince ??= now();
  const left = Date.parse(state.observedSince) + spec.observe.for - Date.parse(now());
  if (left > 0)
    await whileLooking(run, () =>
      unlessFenceBypassed(run, () => condition(() => run.interrupt !== undefined, left)),
    );
  checkInterrupt(run);
  await awaitStream(run, 'back');
  state.observedUntil = now();
}

/** The source is retired: it cannot be rolled back from here. */
export async function accept(run: MigrationRun): Promise<void> {
  const { state } = partsOf(run);
  checkInterrupt(run);
  // From here on no other cluster has the data of the destination.
  await requireReplicas(run, 'forward');
  state.course = { kind: 'retiring' };
  await shielded(run, async () => {
    await giveBackSettings(run);
    await finalize(run);
  });
  for (const id of [streamId('back'), streamId('forward'), fenceId('forward'), migrationId]) settle(run, id);
  enter(run, 'accepted');
}

/** If the source cannot prove that it accepted no write behind the fence, a comparison of both clusters has to pass instead. */
async function finalize(run: MigrationRun): Promise<void> {
  const { state, target } = partsOf(run);
  const summary = "Check the fenced source for client writes and remove rollgate's objects";
  try {
    run.state.followUps = await actLong('acceptMigration', summary, target);
    // Otherwise an operator has waived the comparison.
    if (
      state.fenceAudit?.side === 'source' &&
      state.fenceAudit.kind === 'intact' &&
      !state.foreignWrites?.source
    )
      state.sourceVerifiedBy ??= 'audit';
  } catch (error) {
    const { code, message, remedy } = failureOf(error);
    if (code !== 'FENCE_UNVERIFIED') throw error;
    addEvent(run, 'migration', `Comparing both clusters before finalization: ${message}`);
    await compareAtCut(run, 'before-accept', 'back').catch((cause: unknown) =>
      failStep(
        code,
        `${message}, and comparing the clusters also failed: ${failureOf(cause).message}`,
        remedy,
      ),
    );
    run.state.followUps = await actLong('acceptMigration', summary, { ...target, compared: true });
    state.sourceVerifiedBy = 'comparison';
  }
}
