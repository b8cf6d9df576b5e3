import { isCancellation } from '@temporalio/workflow';
import { counted, listed } from '../../core/format.js';
import type { IndexCheck } from '../../core/kinds/major-upgrade/migration.js';
import { cutoverCut } from '../../core/kinds/major-upgrade/phases.js';
import type { FromStandby } from '../../core/kinds/major-upgrade/state.js';
import { actLong, glance } from '../engine/activities.js';
import { backOff, beside } from '../engine/beside.js';
import { failInternal, failStep, failureOf, now } from '../engine/failure.js';
import { pinIdentities, unpinIdentities } from '../engine/identities.js';
import { publish } from '../engine/publish.js';
import { addEvent } from '../engine/record.js';
import { interruptible } from '../engine/run.js';
import { borrow } from '../engine/saga.js';
import { awaitWindow } from '../engine/windows.js';
import { requireFenceIntact } from './audit-fence.js';
import { awaitStream, compareAtCut } from './compare.js';
import { beginAnew, startForward } from './copy.js';
import { enter, type MigrationRun, partsOf, streamOf } from './migration-run.js';
import { requireReplicas } from './move-writes.js';

export type Step = readonly [id: string, title: string, body: (run: MigrationRun) => Promise<void>];

/** What comes next until B is whole, where it is made of a standby of A; `undefined`: what comes in every migration. */
export function stepFromStandby(run: MigrationRun): Step | undefined {
  const { spec, state } = partsOf(run);
  if (spec.copy.from !== 'standby') return undefined;
  if (state.phase === 'exporting') return ['export', 'Clone the source to the target hosts', follow];
  if (state.phase === 'bootstrapping')
    return ['bootstrap', 'Upgrade a clone to become the target primary', upgrade];
  if (state.phase !== 'dual-writing') return undefined;
  switch (standbyOf(run).reached) {
    case 'following':
    case 'upgraded':
      return ['dual-write', 'Start forward replication', dualWrite];
    case 'flowing':
      return ['indexes', 'Check indexes for collation changes', checkIndexes];
    case 'checked':
      return ['validate/first', 'Validate the target against the source', compare];
    case 'compared':
      return ['replicas', 'Create the target replicas', addReplicas];
  }
}

const standbyOf = (run: MigrationRun): FromStandby =>
  run.state.migration.standby ??
  failInternal('the run state does not identify the physical standby to upgrade');

async function follow(run: MigrationRun): Promise<void> {
  // pg_upgrade gives each new copy its own system identifier.
  unpinIdentities(run, run.state.spec.destination, 'server');
  const { spec, state, pair, target } = partsOf(run);
  borrow(run, streamOf('forward'));
  const [node, untouched] = await whileCopying(run, () =>
    actLong('followSource', `Create physical standbys of ${pair.source.name}`, {
      ...target,
      maxRate: spec.copy.maxRate,
    }),
  );
  if (node === undefined) return failInternal('no target node is streaming from the source');
  state.standby = { node, untouched, reached: 'following', indexes: { checked: 0, rebuilt: 0 } };
  addEvent(
    run,
    'migration',
    `${node} is streaming from ${pair.source.name} (${untouched === undefined ? 'no spare standby' : `spare standby: ${untouched}`})`,
  );
  enter(run, 'bootstrapping');
}

/** A keeps its changes from the promotion until they flow, so nothing is done in between that can be done later. */
async function upgrade(run: MigrationRun): Promise<void> {
  const { target } = partsOf(run);
  const standby = standbyOf(run);
  const on = { ...target, node: standby.node };
  try {
    await interruptible(run, async () => {
      const position = await actLong(
        'promoteStandby',
        `Promote ${on.node} at the replication slot's start LSN`,
        on,
      );
      addEvent(run, 'migration', `Promoted standby ${on.node} at LSN ${position.text}`);
      await upgradeFiles(run);
      await actLong('startDestination', `Start ${on.node} with client access disabled`, on);
      count(
        run,
        await actLong('checkIndexes', 'Check the indexes that replication uses', { ...target, of: 'keys' }),
      );
    });
  } catch (error) {
    beginAnew(run, error);
  }
  standby.reached = 'upgraded';
  enter(run, 'dual-writing');
}

/** What is mended on the machine helps this copy; what is mended on A only one that follows it still. */
async function upgradeFiles(run: MigrationRun): Promise<void> {
  const { spec, target } = partsOf(run);
  const standby = standbyOf(run);
  const { node } = standby;
  try {
    const input = { ...target, node, jobs: spec.copy.streams };
    for (const note of await actLong('upgradeStandby', `Run pg_upgrade on ${node}`, input))
      addEvent(run, 'migration', note);
  } catch (error) {
    const { code, message } = failureOf(error);
    if (code !== 'SYSTEM_REFUSED') throw error;
    if (standby.wasRefused) failStep('MIGRATION_RESTART', message, 'Fix the cause, then retry.');
    standby.wasRefused = true;
    failStep(
      code,
      message,
      `Fix the cause on ${node} or on the source, then retry. If pg_upgrade fails again on this node, the run starts over ${nextAttempt(run)}.`,
    );
  }
}

function nextAttempt(run: MigrationRun): string {
  const { untouched } = standbyOf(run);
  return untouched === undefined
    ? `with a new base backup of ${partsOf(run).pair.source.name}`
    : `from the spare standby on ${untouched}`;
}

/** Each later step begins with this: B may have been stopped, and A may have failed over, while a person was waited for. */
async function requireFlowing(run: MigrationRun): Promise<void> {
  const { node } = standbyOf(run);
  await actLong('startDestination', `Make sure that ${node} is running`, { ...partsOf(run).target, node });
  await startForward(run);
}

async function dualWrite(run: MigrationRun): Promise<void> {
  await requireFlowing(run);
  await interruptible(run, () =>
    actLong('gatherStatistics', 'Collect planner statistics', partsOf(run).target),
  );
  standbyOf(run).reached = 'flowing';
}

async function checkIndexes(run: MigrationRun): Promise<void> {
  const { target } = partsOf(run);
  await requireFlowing(run);
  const others = () => actLong('checkIndexes', 'Check the remaining indexes', { ...target, of: 'others' });
  count(run, await interruptible(run, others));
  standbyOf(run).reached = 'checked';
}

function count(run: MigrationRun, { checked, rebuilt, some }: IndexCheck): void {
  const { indexes } = standbyOf(run);
  indexes.checked += checked;
  indexes.rebuilt += rebuilt;
  if (rebuilt > 0)
    addEvent(run, 'migration', `Rebuilt ${counted(rebuilt, 'index', 'indexes')}: ${listed(some)}`);
}

/** Unless the replicas take so long that it has gone old, it is the comparison that allows the cutover as well. */
async function compare(run: MigrationRun): Promise<void> {
  const { state } = partsOf(run);
  await requireFlowing(run);
  await awaitStream(run, 'forward');
  await awaitWindow(run);
  try {
    await compareAtCut(run, cutoverCut(state), 'forward');
  } catch (error) {
    const { code, message } = failureOf(error);
    if (code !== 'COPIES_DIFFER') throw error;
    // A new copy would discard the writes of a client.
    await requireFenceIntact(run);
    const { node } = standbyOf(run);
    enter(run, 'exporting');
    failStep(
      code,
      message,
      `List the mismatched rows with rollgate report. Save any rows that a client wrote to ${node}, because a retry deletes the data on that node and starts over ${nextAttempt(run)}.`,
    );
  }
  standbyOf(run).reached = 'compared';
}

async function addReplicas(run: MigrationRun): Promise<void> {
  const { spec, pair, target } = partsOf(run);
  await requireFlowing(run);
  const notes = await whileCopying(run, () =>
    actLong('addReplicas', `Create the replicas of ${pair.destination.name}`, {
      ...target,
      maxRate: spec.copy.maxRate,
    }),
  );
  await requireReplicas(run, 'forward');
  await pinIdentities(run, pair.destination);
  for (const note of notes) addEvent(run, 'migration', note);
  enter(run, 'validating-cutover');
}

/** A rollback need not wait for a copy. */
const whileCopying = <T>(run: MigrationRun, copy: () => Promise<T>): Promise<T> =>
  beside(
    () => showProgress(run),
    () => interruptible(run, copy),
  );

/** Publishes the progress of the base backups until it is canceled. */
async function showProgress(run: MigrationRun): Promise<void> {
  const { state, target } = partsOf(run);
  const began = Date.parse(now());
  for (;;) {
    try {
      await backOff(began, 10_000);
      state.backups = await glance('observeBackups', 'Check base backup progress', target);
    } catch (error) {
      // A side that does not answer is the copy's to report; here nothing old is shown for it.
      state.backups = undefined;
      if (isCancellation(error)) return;
    }
    publish(run.state);
  }
}
