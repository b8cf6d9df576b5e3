import { type OpenNode, openNodes } from '../../core/kinds/storage-change/next-node.js';
import { changingNodes, type StorageViews } from '../../core/kinds/storage-change/run.js';
import type { Plan } from '../../core/plan/plan.js';
import type { StorageInput } from '../../core/run/input.js';
import type { RunState, StorageRunState } from '../../core/run/state.js';
import { type Ending, failedWith } from '../../core/run/status.js';
import { type ClusterView, valueOf } from '../../core/view.js';
import { act, actLong, actToPlan } from '../engine/activities.js';
import { type Answer, approvalFor, attempt, attemptApproved, attemptDisturbing } from '../engine/attempt.js';
import { installControls } from '../engine/controls.js';
import { failStep, now } from '../engine/failure.js';
import { finish, verifyEnd } from '../engine/finish.js';
import { loop } from '../engine/loop.js';
import { outcome } from '../engine/outcome.js';
import { acceptPlan, initialProgress, needsPrepare, planned, prepareOnce } from '../engine/prepare.js';
import { progressOf, setStatus, startRollback } from '../engine/record.js';
import { checkInterrupt, newState, type Procedure, runOf } from '../engine/run.js';
import { holdData } from '../engine/safeguards.js';
import { settle } from '../engine/saga.js';
import { setFailure } from '../engine/status.js';
import { whileWritersAreWatched } from '../engine/writers.js';
import { rejoin } from '../nodes/replace.js';
import { bringUp, inPlace, movePrimary, proveRestarts, returnPrimary } from '../nodes/restarts.js';
import { whyReconcileFirst, goOn, observeSettled, outOfService, settleGroups } from '../nodes/settle.js';
import { about, changeBack, changeNode, drop, noteBoth, type StorageRun } from './change-node.js';

/**
 * One node after the other changes its storage, the primary last; then every node is restarted. Until that is accepted each old storage
 * is kept current, and a rollback goes back to it.
 */
export async function storageChange(input: StorageInput): Promise<RunState> {
  const spec = { cluster: input.cluster, storageChange: input.storageChange };
  const state = input.state ?? { ...newState<StorageRunState>(spec), wires: {}, changed: [] };
  const run = runOf(state, storageProcedure, (later) => ({ ...spec, state: later }));
  installControls(run);
  const ended = await planned(run, () => plan(run, input.expectPlan));
  if (ended !== undefined) await finish(run, ended);
  else await whileWritersAreWatched(run, async () => finish(run, await change(run)));
  return outcome(run.state);
}

async function plan(run: StorageRun, expected: string | undefined): Promise<void> {
  const { state } = run;
  const make = (): Promise<Plan> =>
    actToPlan('makeStoragePlan', `Plan the storage change for ${state.run.cluster}`, {
      ...run.target,
      ...state.spec,
    });
  let made = await make();
  if (made.cutOff) {
    for (const node of made.storage?.halfway ?? []) {
      await holdData(run);
      // Which way that run was going is not known; the old storage is right for both.
      await actLong('cutOverStorage', `Switch ${node} back to the old storage`, {
        ...about(run, node),
        use: 'old',
      });
      await act('startNode', `Start ${node}`, { ...run.target, node, replica: true });
    }
    await goOn(run, made, made.cutOff);
    made = await make();
  }
  state.nodes = made.nodes.map((n) => ({ ...initialProgress(n, made.kind === 'done'), storage: n.storage }));
  acceptPlan(run, made, expected, 'plan');
}

async function change(run: StorageRun): Promise<Ending> {
  const ending = await loop(run, 'changing-storage', turnOnce);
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

async function turnOnce(run: StorageRun): Promise<Answer | 'complete'> {
  const { state } = run;
  if (needsPrepare(run)) return prepareOnce(run);
  const seen = await attempt(run, 'observe', 'Observe', undefined, async () => ({
    view: await observeSettled(run),
    storages: await observeStorage(run),
  }));
  if (typeof seen === 'string') return seen;
  const { view, storages } = seen;
  const open = openNodes(view, storages, state.direction, state.changed).filter(
    (o) => !state.skipped.includes(o.node.id),
  );
  const [out] = outOfService(state);
  // A node that is out of service comes first. With nothing to cut over to, it is only brought back.
  const next = open.find(
    ({ node, storage }) =>
      out === undefined || (node.id === out && (storage.hasOther || storage.serves === 'neither')),
  );
  if (next) return take(run, next, view);
  const step =
    state.direction === 'forward'
      ? (proveRestarts(run, view) ?? accept(run, storages))
      : (bringUp(run, view) ?? returnPrimary(run, view));
  return step ?? verify(run);
}

/** Of a node that the run has taken down it may not be known: that one is brought up first. */
async function observeStorage(run: StorageRun): Promise<StorageViews> {
  const nodes = changingNodes(run.state.spec);
  const storages = await act('observeStorage', 'Check which storage each node uses', {
    ...run.target,
    nodes,
  });
  for (const [node, seen] of Object.entries(storages)) {
    if (seen.kind === 'known') {
      const { name, serves, hasOther, isOldPartial } = seen.value;
      progressOf(run, node).storage = name;
      if (serves === 'new' && hasOther) noteBoth(run, node, isOldPartial ? 'half removed' : 'kept');
      if (serves !== 'neither' && !hasOther) settle(run, `second-storage/${node}`);
    } else if (!outOfService(run.state).includes(node)) {
      failStep(
        'HOST_UNKNOWN',
        `could not determine which storage ${node} uses: ${seen.reason}`,
        'Make sure that the node and its host are reachable, then retry the step.',
        node,
      );
    }
  }
  return storages;
}

function take(run: StorageRun, next: OpenNode, view: ClusterView): Promise<Answer> {
  const { id, group, role } = next.node;
  const { serves, hasOther } = next.storage;
  const isForward = run.state.direction === 'forward';
  // A copy that was left half made proves nothing, and may hold the node at a position.
  if (isForward && serves === 'old' && hasOther && !outOfService(run.state).includes(id))
    return attempt(run, `discard/${id}`, `Discard the incomplete new storage on ${id}`, id, async () => {
      await drop(run, id, 'new');
      await rejoin(run, inPlace(run, id));
      setStatus(run, id, 'pending');
    });
  if (next.cutsOver && valueOf(role) === 'primary')
    return attemptDisturbing(run, `switchover/${group}`, `Switch over from ${id}`, id, () =>
      movePrimary(run, id, view),
    );
  return isForward
    ? (next.cutsOver ? attemptDisturbing : attemptApproved)(
        run,
        `change/${id}`,
        `Change the storage on ${id}`,
        id,
        () => changeNode(run, next, view),
      )
    : attempt(run, `change/${id}`, `Switch ${id} back to the old storage`, id, () =>
        changeBack(run, next, view),
      );
}

/** @returns `undefined`: no old storage is left */
function accept(run: StorageRun, storages: StorageViews): Promise<Answer> | undefined {
  const { state } = run;
  const nodes = state.changed.filter((id) => storages[id] && valueOf(storages[id])?.hasOther);
  // What a removal that has failed has left may not show.
  const hasFailed =
    state.acceptedAt !== undefined && state.steps.findLast((s) => s.id === 'accept')?.result !== 'done';
  if (nodes.length === 0 && !hasFailed) return undefined;
  return attemptApproved(run, 'accept', 'Remove the old storage', undefined, async () => {
    await verifyEnd(run, {}, undefined);
    checkInterrupt(run);
    state.acceptedAt ??= now();
    for (const node of state.changed) await drop(run, node, 'old');
  });
}

const verify = (run: StorageRun): Promise<Answer | 'complete'> =>
  attempt(run, 'finish', 'Finish', undefined, async () => {
    await approvalFor(run, 'finish', 'Finish');
    await verifyEnd(run, {}, undefined);
    return 'complete';
  });

const storageProcedure: Procedure<StorageRunState> = {
  goBack(run) {
    run.state.skipped = [];
    startRollback(run, 'Rolling back to the old storage');
  },
  mustWait: ({ state }) => state.acceptedAt !== undefined,
  objectionTo: ({ state }, request) =>
    request === 'rollback' && state.acceptedAt !== undefined
      ? 'the storage change cannot be rolled back because the finalize step has already started removing the old storage'
      : undefined,
  leave: {
    objection({ state }) {
      const node = state.nodes.find((n) => failedWith(state)?.step === `change/${n.id}`);
      const isUntouched =
        node?.status === 'pending' && !state.borrowed.some((b) => b.kind === 'storage' && b.node === node.id);
      return isUntouched && state.direction === 'forward'
        ? undefined
        : 'a node can be skipped only before it is switched to the new storage';
    },
  },
  undo: async (run, compensation) => {
    if (compensation.kind === 'drop-storage') await drop(run, compensation.node, 'new');
  },
  settle: (run) => settleGroups(run),
  bringBack: (run) => settleGroups(run, []),
  whyReconcileFirst,
  overtakenBy: ['PRIMARY_MOVED', 'NOT_PRIMARY'],
};
