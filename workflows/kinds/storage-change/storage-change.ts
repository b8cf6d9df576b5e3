import { type PendingNode, pendingStorageNodes } from '../../../core/kinds/storage-change/next-node.js';
import { changingNodes, type StorageViews } from '../../../core/kinds/storage-change/run.js';
import type { Plan } from '../../../core/plan/plan.js';
import type { StorageRunState } from '../../../core/kinds/storage-change/types.js';
import type { Ending } from '../../../core/run/status.js';
import { type ClusterView, valueOf } from '../../../core/view.js';
import { act, actLong } from '../../engine/activities.js';
import { attempt, attemptFinish, attemptObserve, type StepResult } from '../../engine/attempt.js';
import { failStep, now } from '../../engine/failure.js';
import { finish, verifyFinalState } from '../../engine/finish.js';
import { loop } from '../../engine/loop.js';
import { acceptPlan, initialProgress, needsPrepare, attemptPrepare } from '../../engine/prepare.js';
import { progressOf, setNodeStatus, startRollback, nodeOfFailedRestart } from '../../engine/record.js';
import { newState, type Procedure } from '../../engine/run.js';
import { lockNodes } from '../../engine/safeguards.js';
import { forgetChange } from '../../engine/saga.js';
import { setFailure } from '../../engine/status.js';
import { withWriteMonitor } from '../../engine/writers.js';
import { rejoin } from '../../nodes/upgrade-node.js';
import { recoverNode, sameVersionStep, movePrimary, testRestarts, switchBack } from '../../nodes/restarts.js';
import {
  whyReconcileFirst,
  recoverTerminatedRun,
  reconcileAndObserve,
  nodesOutOfService,
  reconcileGroups,
} from '../../nodes/reconcile.js';
import {
  storageInput,
  revertNode,
  changeNode,
  dropStorage,
  trackSecondCopy,
  type StorageRun,
} from './change-node.js';
import { requestPlan } from '../../engine/kind.js';
import { runWorkflow, planWorkflow } from '../../launch/entry.js';

/*
 * The next step for a node follows from the storage that it uses (`serves`) and whether a second copy exists
 * (`hasOther`):
 *
 *   serves   hasOther  forward                                    rollback
 *   old      no        build the copy and cut over                nothing
 *   old      yes       discard it, or cut over if out of service  drop the new copy
 *   neither  any       finish the interrupted cutover             cut over to the old copy
 *   new      yes       verify, add to `state.changed`, finalize   cut over, unless `isOldPartial`
 *   new      no        nothing                                    impossible
 *
 * Finalizing sets `acceptedAt`, the point of no return. An interrupted removal of the old copy leaves it
 * `isOldPartial`.
 */

async function planRun(run: StorageRun, expectedHash: string | undefined): Promise<void> {
  const { state } = run;
  const makePlan = (): Promise<Plan> => requestPlan(run.state.spec, run.target);
  let result = await makePlan();
  if (result.cutOff) {
    for (const node of result.storage?.halfway ?? []) {
      await lockNodes(run);
      // A run was terminated during this node's cutover. Its direction is unknown, but the old storage is
      // valid in either case.
      await actLong('cutOverStorage', `Switch ${node} back to the old storage`, {
        ...storageInput(run, node),
        use: 'old',
      });
      await act('startNode', `Start ${node}`, { ...run.target, node, replica: true });
    }
    await recoverTerminatedRun(run, result, result.cutOff);
    result = await makePlan();
  }
  state.nodes = result.nodes.map((n) => ({
    ...initialProgress(n, result.kind === 'done'),
    storage: n.storage,
  }));
  acceptPlan(run, result, expectedHash, 'plan');
}

async function changeAllNodes(run: StorageRun): Promise<Ending> {
  const ending = await loop(run, 'changing-storage', iterate);
  const { skipped } = run.state;
  if (ending !== 'completed' || skipped.length === 0) return ending;
  setFailure(run.state, {
    code: 'STUCK',
    at: now(),
    message: `the storage change is incomplete because an operator skipped ${skipped.join(', ')}`,
    remedy:
      'Fix the problem, then start the storage change again. Nodes that already use the new storage keep it.',
  });
  return 'failed';
}

async function iterate(run: StorageRun): Promise<StepResult | 'complete'> {
  const { state } = run;
  if (needsPrepare(run)) return attemptPrepare(run);
  const observed = await attemptObserve(run, async () => ({
    view: await reconcileAndObserve(run),
    storages: await observeStorage(run),
  }));
  if (typeof observed === 'string') return observed;
  const { view, storages } = observed;
  const pending = pendingStorageNodes(view, storages, state.direction, state.changed).filter(
    (o) => !state.skipped.includes(o.node.id),
  );
  const [downNode] = nodesOutOfService(state);
  // A node that is out of service has priority. If it has no storage to switch to, the steps below only
  // restart it.
  const next = pending.find(
    ({ node, storage }) =>
      downNode === undefined || (node.id === downNode && (storage.hasOther || storage.serves === 'neither')),
  );
  if (next) return executeStep(run, next, view);
  const step =
    state.direction === 'forward'
      ? (testRestarts(run, view) ?? finalize(run, storages))
      : (recoverNode(run, view) ?? switchBack(run, view));
  return step ?? verify(run);
}

/** An unknown result is tolerated only for a node that the run took out of service. */
async function observeStorage(run: StorageRun): Promise<StorageViews> {
  const nodes = changingNodes(run.state.spec);
  const storages = await act('observeStorage', 'Check which storage each node uses', {
    ...run.target,
    nodes,
  });
  for (const [node, observed] of Object.entries(storages)) {
    if (observed.kind === 'known') {
      const { name, serves, hasOther, isOldPartial } = observed.value;
      progressOf(run, node).storage = name;
      if (serves === 'new' && hasOther) trackSecondCopy(run, node, isOldPartial ? 'half removed' : 'kept');
      if (serves !== 'neither' && !hasOther) forgetChange(run, `second-storage/${node}`);
    } else if (!nodesOutOfService(run.state).includes(node)) {
      failStep(
        'HOST_UNKNOWN',
        `could not determine which storage ${node} uses: ${observed.reason}`,
        'Make sure that the node and its host are reachable, then retry the step.',
        node,
      );
    }
  }
  return storages;
}

function executeStep(run: StorageRun, next: PendingNode, view: ClusterView): Promise<StepResult> {
  const { id, group, role } = next.node;
  const { serves, hasOther } = next.storage;
  const isForward = run.state.direction === 'forward';
  // Discard a leftover partial copy. It is unverified and may keep the node paused at the export position.
  if (isForward && serves === 'old' && hasOther && !nodesOutOfService(run.state).includes(id))
    return attempt(
      run,
      {
        id: `discard/${id}`,
        type: 'discard',
        title: `Discard the incomplete new storage on ${id}`,
        node: id,
        start: 'immediately',
      },
      async () => {
        await dropStorage(run, id, 'new');
        await rejoin(run, sameVersionStep(run, id));
        setNodeStatus(run, id, 'pending');
      },
    );
  if (next.cutsOver && valueOf(role) === 'primary')
    return attempt(
      run,
      { id: `switchover/${group}`, type: 'switchover', title: `Switch over from ${id}`, node: id },
      () => movePrimary(run, id, view),
    );
  const step = `change/${id}`;
  if (!isForward)
    return attempt(
      run,
      {
        id: step,
        type: 'undo-storage',
        title: `Switch ${id} back to the old storage`,
        node: id,
        start: 'immediately',
      },
      () => revertNode(run, next, view),
    );
  // A node that has already cut over does not wait for a maintenance window.
  const start = next.cutsOver ? undefined : 'after-approval';
  return attempt(
    run,
    { id: step, type: 'restart', title: `Change the storage on ${id}`, node: id, start },
    () => changeNode(run, next, view),
  );
}

/** Executes the finalize step, which removes the old storage. Returns `undefined` if none remains. */
function finalize(run: StorageRun, storages: StorageViews): Promise<StepResult> | undefined {
  const { state } = run;
  const nodes = state.changed.filter((id) => storages[id] && valueOf(storages[id])?.hasOther);
  // Repeat a failed removal, because the observation may not show its leftovers.
  const hasFailed =
    state.acceptedAt !== undefined && state.steps.findLast((s) => s.id === 'accept')?.result !== 'done';
  if (nodes.length === 0 && !hasFailed) return undefined;
  return attempt(
    run,
    {
      id: 'accept',
      type: 'delete-old-data',
      title: 'Remove the old storage',
      data: 'the old storage',
      verify: () => verifyFinalState(run, {}, undefined),
    },
    async () => {
      state.acceptedAt ??= now();
      for (const node of state.changed) await dropStorage(run, node, 'old');
    },
  );
}

const verify = (run: StorageRun): Promise<StepResult | 'complete'> =>
  attemptFinish(run, () => verifyFinalState(run, {}, undefined));

/**
 * With `[]`, `reconcileGroups` exempts no stopped node from a restart. The `obsoleteStepCodes` indicate a
 * failover.
 */
const storageProcedure: Procedure<StorageRunState> = {
  rollBack(run) {
    run.state.skipped = [];
    startRollback(run, 'Rolling back to the old storage');
  },
  needsOperator: ({ state }) => state.acceptedAt !== undefined,
  whyRejected: ({ state }, request) =>
    request === 'rollback' && state.acceptedAt !== undefined
      ? 'the storage change cannot be rolled back because the finalize step has already started removing the old storage'
      : undefined,
  skip: {
    whyRejected({ state }) {
      const node = nodeOfFailedRestart(state);
      const isUntouched =
        node?.status === 'pending' && !state.borrowed.some((b) => b.kind === 'storage' && b.node === node.id);
      return isUntouched && state.direction === 'forward'
        ? undefined
        : 'a node can be skipped only before it is switched to the new storage';
    },
  },
  undo: async (run, compensation) => {
    if (compensation.kind === 'drop-storage') await dropStorage(run, compensation.node, 'new');
  },
  reconcile: (run) => reconcileGroups(run),
  restoreNodes: (run) => reconcileGroups(run, /* nodes to leave stopped */ []),
  whyReconcileFirst,
  obsoleteStepCodes: ['PRIMARY_MOVED', 'NOT_PRIMARY'],
};

/**
 * Moves each node to new storage, the primary last after a switchover, and then restarts every node as a
 * test. The old storage is kept up to date for a rollback until the finalize step (`accept`) removes it.
 */
export const storageChange = runWorkflow('StorageChange', {
  procedure: storageProcedure,
  initialState: (spec) => ({ ...newState<StorageRunState>(spec), wires: {}, changed: [] }),
  plan: planRun,
  execute: (run) => withWriteMonitor(run, async () => finish(run, await changeAllNodes(run))),
});

export const planStorageChange = planWorkflow('StorageChange');
