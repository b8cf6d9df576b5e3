import { isAcknowledged } from '../../../core/risks.js';
import {
  isDoneByElection,
  maintenanceOrder,
  type NodeWork,
  stepIdOf,
  titleOf,
  workOn,
} from '../../../core/kinds/maintenance/next-step.js';
import type { Plan } from '../../../core/plan/plan.js';
import type { MaintenanceRunState } from '../../../core/kinds/maintenance/types.js';
import { markSpecialReplicas } from '../../../core/special-replicas.js';
import type { ClusterView, NodeId } from '../../../core/view.js';
import { act } from '../../engine/activities.js';
import { attempt, attemptFinish, attemptObserve, type StepResult } from '../../engine/attempt.js';
import { failStep } from '../../engine/failure.js';
import { finish, verifyFinalState } from '../../engine/finish.js';
import { loop } from '../../engine/loop.js';
import { acceptPlan, attemptPrepare, initialProgress, needsPrepare } from '../../engine/prepare.js';
import { setNodeStatus, startRollback } from '../../engine/record.js';
import { newState, type Procedure } from '../../engine/run.js';
import { withWriteMonitor } from '../../engine/writers.js';
import {
  nodesOutOfService,
  planWithRecovery,
  reconcileAndObserve,
  reconcileGroups,
  whyReconcileFirst,
} from '../../nodes/reconcile.js';
import { movePrimary, recoverNode, switchBack } from '../../nodes/restarts.js';
import { plannedSpecialReplicas } from '../../nodes/upgrade-node.js';
import { maintainNode, type MaintenanceRun, recordWork, resumeNode } from './maintain-node.js';
import { restartPrimary } from './restart-primary.js';
import { reportDrift } from '../../nodes/template.js';
import { verifyRestart } from '../../engine/node-facts.js';
import { requestPlan } from '../../engine/kind.js';
import { runWorkflow, planWorkflow } from '../../launch/entry.js';
import { isSingleServer } from '../../nodes/single-server.js';
import { finishSingleServer, maintainSingleServer } from './single-server.js';

/*
 * The workflow of `rollgate restart` and `rollgate maintain`. Each iteration observes the cluster and executes
 * the first step that applies:
 *
 * 1. Return the node that a failed step left out of service. No other node is changed until then.
 * 2. Restart a node that must apply its settings before the others (`PendingRestarts.first`).
 * 3. Maintain a remaining replica, or switch over if only the primary remains in its group.
 * 4. Switch back, if requested, and verify the cluster.
 *
 * A rollback cannot undo a restart or a task, so it only omits steps 2 and 3.
 */

async function planRun(run: MaintenanceRun, expectedHash: string | undefined): Promise<void> {
  const { state } = run;
  const plan = await planWithRecovery(run, () => requestPlan(run.state.spec, run.target));
  state.remaining = plannedNodes(plan);
  state.nodes = plan.nodes.map((n) => ({
    ...initialProgress(n, plan.kind !== 'refused' && !state.remaining.includes(n.id)),
    version: n.from,
  }));
  acceptPlan(run, plan, expectedHash, 'plan');
}

const plannedNodes = (plan: Plan | undefined): NodeId[] => [
  ...new Set(
    plan?.steps.flatMap(({ action }) => {
      if (action.kind === 'switchover') return action.from;
      return 'node' in action ? action.node : [];
    }),
  ),
];

async function iterate(run: MaintenanceRun): Promise<StepResult | 'complete'> {
  const { state } = run;
  if (needsPrepare(run)) return attemptPrepare(run);
  const observed = await attemptObserve(run, async () => ({
    view: await reconcileAndObserve(run),
    first: await nodeToRestartFirst(run),
  }));
  if (typeof observed === 'string') return observed;
  const { view, first } = observed;
  const { current, spec, direction } = state;
  if (current && nodesOutOfService(state).includes(current.node)) {
    const title = `Return ${current.node} to service`;
    return attempt(
      run,
      { id: stepIdOf(current), type: 'restart', title, node: current.node, start: 'immediately' },
      () => (isSingleServer(run) ? finishSingleServer(run, current) : resumeNode(run, current, view)),
    );
  }
  if (first !== undefined) return attemptWork(run, { kind: 'restart-first', node: first }, view);
  return (
    recoverNode(run, view) ??
    (direction === 'forward' ? attemptNext(run, view) : undefined) ??
    (spec.maintenance.switchBack ? switchBack(run, view) : undefined) ??
    verify(run)
  );
}

/** Restarting a primary in place pauses writes, so it is allowed only if the reviewed plan contains it. */
async function nodeToRestartFirst(run: MaintenanceRun): Promise<NodeId | undefined> {
  const { state } = run;
  if (state.direction === 'back' || state.remaining.length === 0 || nodesOutOfService(state).length > 0)
    return undefined;
  if (isSingleServer(run)) return undefined;
  const restarts = await act('inspectRestarts', 'Check the pending settings', run.target);
  const node = restarts?.first.find((id) => !state.restartedFirst.includes(id));
  if (node !== undefined && !state.plan?.steps.some(({ id }) => id === `restart-first/${node}`))
    failStep(
      'PLAN_CHANGED',
      `${node} must now be restarted before the other nodes, because the settings or roles changed after planning`,
      'Abort the run, then start it again and review the new plan.',
    );
  return node;
}

function attemptNext(run: MaintenanceRun, view: ClusterView): Promise<StepResult> | undefined {
  for (const group of markSpecialReplicas(view, plannedSpecialReplicas(run)).groups) {
    const [node] = maintenanceOrder(group, run.state.remaining);
    if (node === undefined) continue;
    if (!group.primaries.includes(node) || isSingleServer(run))
      return attemptWork(run, workOn(run.state.spec.maintenance, node), view);
    return attempt(
      run,
      { id: `switchover/${group.id}`, type: 'switchover', title: `Switch over from ${node}`, node },
      async () => {
        await movePrimary(run, node, view);
        if (!isDoneByElection(run.state.spec.maintenance, run.state.plan?.means)) return;
        recordWork(run, { kind: 'restart', node });
        setNodeStatus(run, node, 'complete');
      },
    );
  }
  return undefined;
}

function attemptWork(run: MaintenanceRun, work: NodeWork, view: ClusterView): Promise<StepResult> {
  const { node } = work;
  const document = run.state.spec.maintenance;
  const type = view.groups.some(({ primaries }) => primaries.includes(node)) ? 'restart-primary' : 'restart';
  return attempt(run, { id: stepIdOf(work), type, title: titleOf(document, work), node }, async () => {
    if (isSingleServer(run)) return maintainSingleServer(run, work);
    if (type === 'restart') return maintainNode(run, work, view);
    await restartPrimary(run, node, view);
    recordWork(run, work);
    // Without a task, this restart is all that the primary needs.
    if (document.task === undefined) recordWork(run, workOn(document, node));
    setNodeStatus(run, node, run.state.remaining.includes(node) ? 'pending' : 'complete');
    await verifyRestart(run, node);
  });
}

const verify = (run: MaintenanceRun): Promise<StepResult | 'complete'> =>
  attemptFinish(run, async () => {
    const { state, settings, target } = run;
    await verifyFinalState(run, {}, undefined);
    if (state.direction === 'forward' && !isAcknowledged('pending-restart', settings.accept))
      await act('verifySettingsApplied', 'Verify that no restart is pending', {
        ...target,
        on: plannedNodes(state.plan),
        timeoutMs: settings.timeouts.rejoin,
      });
    await reportDrift(run);
  });

/** An unfinished task may have left the host half updated, so an abort does not start its node. */
function restoreNodes(run: MaintenanceRun): Promise<void> {
  const { current, leftUndone } = run.state;
  const unfinished = nodesOutOfService(run.state).filter(
    (id) => id === current?.node && current.stage === 'task',
  );
  for (const node of unfinished)
    leftUndone.push({
      what: `${node} is still out of service`,
      command: `repair the host of ${node}, check its installed version, and start ${node} as a replica`,
      error: 'the run ended before the task finished',
    });
  return reconcileGroups(run, unfinished);
}

const procedure: Procedure<MaintenanceRunState> = {
  rollBack: (run) =>
    startRollback(run, 'Canceling the maintenance; applied settings and tasks are not undone'),
  skip: {
    whyRejected: () =>
      'a maintenance step cannot be skipped; roll back, then select the other nodes with --nodes',
  },
  reconcile: (run) => reconcileGroups(run),
  restoreNodes,
  whyReconcileFirst,
  nodeEvents: ({ state }, node) => ({
    pending: `${node} is in service, and its maintenance is still pending`,
    ...(state.current?.kind === 'maintain' && { restarting: `Maintaining ${node}` }),
  }),
  appliesSettings: ({ state }) => ({ onlyRestarts: state.spec.maintenance.task === undefined }),
  keepsPrimary: ({ state: { plan, step = '' } }) =>
    ![step, ...(plan?.steps.map(({ id }) => id) ?? [])].some((id) => id.startsWith('switchover/')),
  obsoleteStepCodes: ['PRIMARY_MOVED', 'NOT_PRIMARY'],
};

export const maintenance = runWorkflow('Maintenance', {
  procedure,
  initialState: (spec) => ({ ...newState<MaintenanceRunState>(spec), remaining: [], restartedFirst: [] }),
  plan: planRun,
  execute: (run) => withWriteMonitor(run, async () => finish(run, await loop(run, 'rolling', iterate))),
});

export const planMaintenance = planWorkflow('Maintenance');
