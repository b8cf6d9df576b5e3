import type { Side } from '../../core/kinds/major-upgrade/migration.js';
import type { Course } from '../../core/kinds/major-upgrade/state.js';
import { act, actLong } from '../engine/activities.js';
import { failStep } from '../engine/failure.js';
import { addEvent } from '../engine/record.js';
import { shielded, targetOf } from '../engine/run.js';
import { restoreSettings } from '../engine/saga.js';
import { setFailure } from '../engine/status.js';
import { enterPhase, type MigrationRun, migrationParts } from './migration-run.js';
import { recordClientRouting } from './move-writes.js';
import { forgetMigration } from './undo.js';

/*
 * Handles the loss of a cluster during the rollback of a major upgrade. The rollback blocks until the cluster
 * returns or an operator declares it lost with `rollgate skip`. The run then finishes on the surviving
 * cluster. `destination` is the stored name of the target cluster.
 *
 * The rollback starts in phase `observing`, with the target accepting writes (`authority`):
 *
 *   event                     course                    outcome
 *   a cluster is unreachable  back, silent: cluster     the step fails and waits for an operator
 *   skip, target unreachable  alone, lost: destination  writes return to the source; phase `discarded`
 *   skip, source unreachable  alone, lost: source       writes stay on the target; phase `accepted`
 *   either of these fails     back, silent: cluster     the operator must retry or skip again
 *
 * `course.discard` is only preserved, in case the ordinary rollback resumes. Both final activities clean up
 * the survivor, so the run then forgets its validation snapshots (`fenceCut`), temporary changes (`borrowed`)
 * and undo actions (`compensations`).
 */

/**
 * Fails the step if a cluster is unreachable, and records that cluster in `course.silent`. Only an operator
 * can declare it lost.
 */
export async function requireBothClusters(run: MigrationRun): Promise<void> {
  const { state, pair, target } = migrationParts(run);
  const clusters = await act('observeSides', 'Check that both clusters are reachable', target);
  const unreachable = (['destination', 'source'] as const).find((side) => clusters[side].kind === 'unknown');
  const { course } = state;
  const discard = course.kind === 'back' && course.discard;
  state.course = { kind: 'back', discard, silent: unreachable };
  if (unreachable === undefined) return;
  const missing = pair[unreachable].name;
  const other = pair[unreachable === 'source' ? 'destination' : 'source'].name;
  const { reason } = clusters[unreachable].kind === 'unknown' ? clusters[unreachable] : { reason: '' };
  failStep(
    'SYSTEM_UNREACHABLE',
    `could not query cluster ${missing}: ${reason}`,
    `Bring ${missing} back online, then retry. If it is permanently lost, make sure that all of its servers are stopped, then run rollgate skip ${pair.source.name} to continue with ${other} only.`,
  );
}

/** Makes the surviving cluster the active one and removes rollgate's objects from it. */
export async function continueOnSurvivor(
  run: MigrationRun,
  { lost, discard }: Extract<Course, { kind: 'alone' }>,
): Promise<void> {
  const { state } = migrationParts(run);
  try {
    if (lost === 'destination') await reactivateSource(run);
    else await finalizeWithoutSource(run);
  } catch (error) {
    // The lost cluster may have returned. A retry must check both clusters and ask the operator again.
    state.course = { kind: 'back', discard, silent: lost };
    throw error;
  }
}

async function reactivateSource(run: MigrationRun): Promise<void> {
  const { spec, state, pair, target } = migrationParts(run);
  const { source, destination } = pair;
  const survival = await actLong(
    'openSurvivor',
    `Enable writes on ${source.name} without the target cluster`,
    target,
  );
  state.authority = 'source';
  state.fenceCut = undefined;
  forgetMigration(run);
  forgetOverrides(run, 'destination');
  addEvent(
    run,
    'migration',
    `${source.name} is accepting writes again after ${destination.name} was declared lost`,
    undefined,
    survival.at,
  );
  recordClientRouting(run, survival);
  if (!spec.observe.synchronousReverse || state.asynchronousSince !== undefined) {
    addEvent(
      run,
      'migration',
      `Any commits on ${destination.name} that were not yet replicated to ${source.name} are lost`,
    );
  }
  for (const name of survival.uncertain) {
    run.state.leftUndone.push({
      what: `sequence ${name} was not advanced because no column owns it, so it may repeat values that ${destination.name} already issued`,
      command: `SELECT setval('${name}', <a value beyond the last one issued>)`,
      error: `${destination.name} was declared lost`,
    });
  }
  // The one activity has both returned the writes (`cut-back`) and removed the upgrade.
  enterPhase(run, 'cut-back');
  enterPhase(run, 'discarded');
}

/**
 * Finalizes the upgrade without the source. Settings are restored first, because synchronous commits on the
 * target may be waiting for the source.
 */
async function finalizeWithoutSource(run: MigrationRun): Promise<void> {
  const { state, pair, target } = migrationParts(run);
  await shielded(run, async () => {
    await restoreSettings(run);
    await actLong('acceptMigration', `Stop reverse replication to the lost cluster ${pair.source.name}`, {
      ...target,
      without: 'source',
    });
  });
  state.fenceCut = undefined;
  forgetMigration(run);
  // The rollback is abandoned, so the run ends as a finalized (`accepted`) upgrade.
  run.state.direction = 'forward';
  setFailure(run.state, undefined);
  addEvent(
    run,
    'migration',
    `Finalized the upgrade on ${pair.destination.name} after ${pair.source.name} was declared lost`,
  );
  enterPhase(run, 'accepted');
}

/** Forgets the temporary overrides on a lost cluster, which cannot be restored. */
function forgetOverrides(run: MigrationRun, side: Side): void {
  const { pair } = migrationParts(run);
  const isLost = (node: string | undefined): boolean => targetOf(run, node).cluster.name === pair[side].name;
  const { state } = run;
  state.borrowed = state.borrowed.filter((b) => b.kind !== 'setting' || !isLost(b.node));
  state.compensations = state.compensations.filter((c) => c.kind !== 'give-back' || !isLost(c.borrowed.node));
}
