import { formatMs } from '../../../core/format.js';
import { describeMovedSlot } from '../../../core/slots.js';
import { changedCluster } from '../../../core/kinds/in-place-upgrade/cluster-changes.js';
import { actLong, actToPlan, callerWith } from '../../engine/activities.js';
import { Deferred, Interrupted } from '../../engine/failure.js';
import { unpinIdentities } from '../../engine/identities.js';
import { withProgress } from '../../engine/progress.js';
import { addEvent, recordError, setNodeStatus } from '../../engine/record.js';
import { interruptible } from '../../engine/run.js';
import { forgetChange } from '../../engine/saga.js';
import { startChange } from '../../engine/windows.js';
import {
  addTasks,
  awaitHealthy,
  type InPlaceRun,
  inputOf,
  planOf,
  retarget,
  upgradeChangeId,
} from './in-place-run.js';
import { install } from './steps.js';
import { checkJointRestart } from '../../engine/node-facts.js';

/** The retries are frequent because clients are waiting, and they outlast the reboot of a host. */
const actDuringOutage = callerWith({
  startToCloseTimeout: '7d',
  heartbeatTimeout: '3s',
  retry: { initialInterval: 50, maximumInterval: 1000, maximumAttempts: 300 },
});

/** The retries end soon, because automatic failover may be suspended until the rollback. */
const actToPrepare = callerWith({ startToCloseTimeout: '7d', heartbeatTimeout: '5s' });

/**
 * Performs the outage. After any error, the same step restores a writable primary, so that neither a pause request
 * nor a custom check can delay the recovery.
 */
export async function cutOver(run: InPlaceRun): Promise<void> {
  addEvent(run, 'migration', 'Repeating the preflight checks and preparing the cutover');
  await awaitHealthy(run);
  await interruptible(run, () => actToPlan('checkInPlace', 'Repeat the preflight checks', inputOf(run)));
  // The spare keeps the old version until the finalization.
  const nodes = run.state.nodes.map(({ id }) => id).filter((id) => id !== planOf(run).layout.spare);
  await checkJointRestart(run, nodes);
  run.state.inPlace.stage = 'undecided';
  try {
    await prepareAndConvert(run);
  } catch (error) {
    delete run.state.inPlace.isConverting;
    if (!(error instanceof Interrupted || error instanceof Deferred))
      recordError(run, 'The cutover did not finish', error);
    if ((await reconcile(run)) === 'opened') return;
    // Automatic failover must not stay suspended until the next maintenance window.
    if (error instanceof Deferred) {
      await discard(run);
      await install(run);
    }
    throw error;
  }
}

async function prepareAndConvert(run: InPlaceRun): Promise<void> {
  const { spec, inPlace } = run.state;
  const notes = await interruptible(run, () =>
    actToPrepare('prepareInPlace', 'Prepare the cutover', inputOf(run)),
  );
  for (const note of notes) addEvent(run, 'migration', note);
  // The conversion assigns a new system identifier. The hosts remain pinned.
  unpinIdentities(run, spec.cluster, 'server');
  const { pausedMs, slots = [] } = await startChange(run, undefined, (limit) =>
    interruptible(run, () => {
      addEvent(run, 'migration', `Stopping the cluster to convert it to version ${spec.inPlace.to}`);
      inPlace.isConverting = true;
      return actDuringOutage('cutOverInPlace', 'Pause clients and convert the cluster', {
        ...inputOf(run),
        ...limit,
      });
    }),
  );
  delete inPlace.isConverting;
  inPlace.pausedMs = pausedMs;
  recordOpened(run);
  for (const slot of slots)
    addEvent(run, 'migration', describeMovedSlot(slot, 'the previous version', `version ${spec.inPlace.to}`));
}

/** Leaves the stage `undecided`, with a writable primary on one of the two versions. */
export async function reconcile(run: InPlaceRun): Promise<'opened' | 'restored'> {
  unpinIdentities(run, run.state.spec.cluster, 'server');
  addEvent(
    run,
    'migration',
    'Restoring a writable primary, on the previous version if that is still possible',
  );
  const result = await actDuringOutage('reconcileInPlace', 'Restore a writable primary', inputOf(run));
  if (result.kind === 'opened') recordOpened(run);
  else {
    run.state.inPlace.stage = 'staged';
    addEvent(run, 'migration', `${result.primary} is accepting writes on the previous version`);
    if (result.primary !== planOf(run).layout.primary)
      run.state.followUps = [
        {
          what: `The rollback promoted the spare replica ${result.primary}`,
          command:
            'reload any unlogged tables, and resynchronize any logical replication consumers if clients bypass the pooler',
        },
      ];
  }
  return result.kind;
}

function recordOpened(run: InPlaceRun): void {
  const { state } = run;
  const { pausedMs } = state.inPlace;
  const { primary, replicas } = planOf(run).layout;
  state.inPlace.stage = 'opened';
  retarget(run);
  const pause = pausedMs === undefined ? '' : ` (paused for at most ${formatMs(pausedMs)})`;
  addEvent(run, 'migration', `Writes resumed on version ${state.spec.inPlace.to}${pause}`);
  for (const node of state.nodes) {
    node.startedAt = state.steps.at(-1)?.startedAt;
    // The spare no longer replicates, and is not observed again before it is rebuilt.
    node.lag = undefined;
  }
  for (const node of [primary, ...replicas]) setNodeStatus(run, node, 'complete');
  if (changedCluster(state))
    state.followUps = [
      {
        what: "After finalization, replace the cluster file and any copies in the workers' inventories with cluster.yaml from the report",
        command: `rollgate report ${state.run.cluster} --run-id ${state.run.id}`,
      },
    ];
  if (run.interrupt !== 'rollback' && state.direction === 'forward') return;
  addEvent(run, 'failure', 'Could not roll back, because the new version may already have accepted writes');
  if (run.interrupt === 'rollback') run.interrupt = undefined;
  state.direction = 'forward';
}

export async function discard(run: InPlaceRun): Promise<void> {
  const tasks = await withProgress(
    run,
    actLong('discardInPlace', 'Remove the data of the new version', inputOf(run)),
  );
  addTasks(run, tasks);
  run.state.inPlace.stage = 'unchanged';
  forgetChange(run, upgradeChangeId);
}
