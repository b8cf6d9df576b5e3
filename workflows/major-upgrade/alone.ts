import type { Side } from '../../core/kinds/major-upgrade/migration.js';
import type { Course } from '../../core/kinds/major-upgrade/state.js';
import { act, actLong } from '../engine/activities.js';
import { failStep } from '../engine/failure.js';
import { addEvent } from '../engine/record.js';
import { shielded, targetOf } from '../engine/run.js';
import { giveBackSettings } from '../engine/saga.js';
import { setFailure } from '../engine/status.js';
import { enter, type MigrationRun, partsOf } from './migration-run.js';
import { tellOfClients } from './move-writes.js';
import { forget } from './undo.js';

/** A cut-back needs both sides. Whether a silent side is lost for good is for an operator to say. */
export async function requireBothSides(run: MigrationRun): Promise<void> {
  const { state, pair, target } = partsOf(run);
  const seen = await act('observeSides', 'Check that both clusters are reachable', target);
  const silent = (['destination', 'source'] as const).find((side) => seen[side].kind === 'unknown');
  const { course } = state;
  const discard = course.kind === 'back' && course.discard;
  state.course = { kind: 'back', discard, silent };
  if (silent === undefined) return;
  const [gone, other] = [pair[silent].name, pair[silent === 'source' ? 'destination' : 'source'].name];
  const { reason } = seen[silent].kind === 'unknown' ? seen[silent] : { reason: '' };
  failStep(
    'SYSTEM_UNREACHABLE',
    `could not query cluster ${gone}: ${reason}`,
    `Bring ${gone} back online, then retry. If it is permanently lost, make sure that all of its servers are stopped, then run rollgate skip ${pair.source.name} to continue with ${other} only.`,
  );
}

/** One side is declared lost: the other one takes the writes, and nothing of ours is left there. */
export async function goOnAlone(
  run: MigrationRun,
  { lost, discard }: Extract<Course, { kind: 'alone' }>,
): Promise<void> {
  const { state } = partsOf(run);
  try {
    if (lost === 'destination') await openSource(run);
    else await keepDestination(run);
  } catch (error) {
    // The lost side may have come back: both sides are asked again, and then the operator.
    state.course = { kind: 'back', discard, silent: lost };
    throw error;
  }
}

async function openSource(run: MigrationRun): Promise<void> {
  const { spec, state, pair, target } = partsOf(run);
  const { source, destination } = pair;
  const survival = await actLong(
    'openSurvivor',
    `Enable writes on ${source.name} without the target cluster`,
    target,
  );
  state.authority = 'source';
  state.fenceCut = undefined;
  forget(run);
  forgetSettingsOf(run, 'destination');
  addEvent(
    run,
    'migration',
    `${source.name} is accepting writes again after ${destination.name} was declared lost`,
    undefined,
    survival.at,
  );
  tellOfClients(run, survival);
  if (!spec.observe.synchronousReverse) {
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
  enter(run, 'cut-back');
  enter(run, 'discarded');
}

/** Commits on the destination may wait for the source: that wait is ended first. */
async function keepDestination(run: MigrationRun): Promise<void> {
  const { state, pair, target } = partsOf(run);
  await shielded(run, async () => {
    await giveBackSettings(run);
    await actLong('acceptMigration', `Stop reverse replication to the lost cluster ${pair.source.name}`, {
      ...target,
      without: 'source',
    });
  });
  state.fenceCut = undefined;
  forget(run);
  run.state.direction = 'forward';
  setFailure(run.state, undefined);
  addEvent(
    run,
    'migration',
    `Finalized the upgrade on ${pair.destination.name} after ${pair.source.name} was declared lost`,
  );
  enter(run, 'accepted');
}

/** Settings that were borrowed on a lost side are gone with it. */
function forgetSettingsOf(run: MigrationRun, side: Side): void {
  const { pair } = partsOf(run);
  const isLost = (node: string | undefined): boolean => targetOf(run, node).cluster.name === pair[side].name;
  const { state } = run;
  state.borrowed = state.borrowed.filter((b) => b.kind !== 'setting' || !isLost(b.node));
  state.compensations = state.compensations.filter((c) => c.kind !== 'give-back' || !isLost(c.borrowed.node));
}
