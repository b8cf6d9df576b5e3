import { type Run, newState } from '../../engine/run.js';
import type { SwitchoverRunState } from '../../../core/kinds/switchover/types.js';
import {
  planWithRecovery,
  reconcileAndObserve,
  reconcileGroups,
  whyReconcileFirst,
} from '../../nodes/reconcile.js';
import { requestPlan } from '../../engine/kind.js';
import { initialProgress, acceptPlan, needsPrepare, attemptPrepare } from '../../engine/prepare.js';
import type { Plan } from '../../../core/plan/plan.js';
import { type StepResult, attemptObserve, attemptFinish, attempt } from '../../engine/attempt.js';
import { recoverNode } from '../../nodes/restarts.js';
import type { ClusterView, GroupView, NodeId } from '../../../core/view.js';
import { markSpecialReplicas } from '../../../core/special-replicas.js';
import { plannedSpecialReplicas, allowedVersions } from '../../nodes/upgrade-node.js';
import { solePrimary } from '../../../core/gates/primary.js';
import { needsSwitchover } from '../../../core/kinds/switchover/selection.js';
import { candidatesFor } from '../../../core/kinds/switchover/plan.js';
import { switchOver } from '../../nodes/switchover.js';
import { switchoverGates } from '../../../core/gates/step-gates.js';
import { setNodeStatus, startRollback, progressOf } from '../../engine/record.js';
import { verifyFinalState, finish } from '../../engine/finish.js';
import { failStep, now } from '../../engine/failure.js';
import { runWorkflow, planWorkflow } from '../../launch/entry.js';
import { withWriteMonitor } from '../../engine/writers.js';
import { loop } from '../../engine/loop.js';
import { choosesPrimary } from '../../../core/plan/capabilities.js';

type SwitchoverRun = Run<SwitchoverRunState>;

interface Primary {
  readonly group: GroupView;
  readonly from: NodeId;
}

async function planRun(run: SwitchoverRun, expectedHash: string | undefined): Promise<void> {
  const plan = await planWithRecovery(run, () => requestPlan(run.state.spec, run.target));
  run.state.nodes = plan.nodes.map((n) => ({
    ...initialProgress(n, n.id !== plannedMove(plan)?.from),
    version: n.from,
  }));
  acceptPlan(run, plan, expectedHash, 'plan');
}

const plannedMove = (plan: Plan | undefined) =>
  plan?.steps.map(({ action }) => action).find((action) => action.kind === 'switchover');

async function iterate(run: SwitchoverRun): Promise<StepResult | 'complete'> {
  if (needsPrepare(run)) return attemptPrepare(run);
  const view = await attemptObserve(run, () => reconcileAndObserve(run));
  if (typeof view === 'string') return view;
  return (
    recoverNode(run, view) ??
    (run.state.direction === 'forward' ? attemptSwitchover : attemptSwitchBack)(run, view) ??
    attemptFinish(run, () => verify(run))
  );
}

/** Returns the primary unless the request is satisfied, which a failover since the plan can also achieve. */
function primaryToReplace(run: SwitchoverRun, view: ClusterView): Primary | undefined {
  const request = run.state.spec.switchover;
  const planned = plannedMove(run.state.plan);
  const { groups } = markSpecialReplicas(view, plannedSpecialReplicas(run));
  const group = groups.find(({ id }) => id === planned?.group);
  if (!planned || !group) return undefined;
  // Without a primary, the gates of the step wait for one.
  const from = solePrimary(group) ?? planned.from;
  const { to } = request;
  const wanted = to === undefined ? { from: planned.from } : hasSwitched(run) ? { to } : request;
  return needsSwitchover(from, wanted) ? { group, from } : undefined;
}

const hasSwitched = ({ state }: SwitchoverRun): boolean => state.switchovers.some((s) => s.result === 'done');

function attemptSwitchover(run: SwitchoverRun, view: ClusterView): Promise<StepResult> | undefined {
  const primary = primaryToReplace(run, view);
  // The run does not compete with an operator or cluster manager that moves the role again.
  if (!primary || hasSwitched(run)) return undefined;
  const { group, from } = primary;
  const { to } = run.state.spec.switchover;
  const title = `Switch over from ${from}${to === undefined ? '' : ` to ${to}`}`;
  return attempt(run, { id: `switchover/${group.id}`, type: 'switchover', title, node: from }, async () => {
    progressOf(run, from).startedAt ??= now();
    await promote(run, view, primary, to);
    setNodeStatus(run, from, 'complete');
  });
}

/** The shared `switchBack` does not apply, because it expects every node to run the same version. */
function attemptSwitchBack(run: SwitchoverRun, view: ClusterView): Promise<StepResult> | undefined {
  const [forward, back] = run.state.switchovers.filter(({ result }) => result === 'done');
  const group = view.groups.find(({ id }) => id === forward?.group);
  if (!forward || back || !group || !choosesPrimary(run.state.plan?.means)) return undefined;
  const from = solePrimary(group) ?? forward.to ?? forward.from;
  if (from === forward.from || plannedSpecialReplicas(run)[forward.from]) return undefined;
  return attempt(
    run,
    { id: `return/${group.id}`, type: 'switch-back', title: `Switch back to ${forward.from}`, node: from },
    () => promote(run, view, { group, from }, forward.from),
  );
}

function promote(
  run: SwitchoverRun,
  view: ClusterView,
  { group, from }: Primary,
  to?: NodeId,
): Promise<void> {
  const { version, candidates } = candidatesFor(group, from, to);
  const step = { kind: 'switchover', group: group.id, from, candidates } as const;
  // A leadership transfer stops no node, so it needs no gates for stopping one.
  const versions = run.state.plan?.means?.switchover === 'transfer' ? undefined : allowedVersions(run);
  // A node that is down reports no version, and must pass the gate when it returns.
  const required = version === '' ? progressOf(run, to ?? from).from : version;
  return switchOver(run, step, view, switchoverGates({ ...step, version: required, versions }, run.settings));
}

async function verify(run: SwitchoverRun): Promise<void> {
  const { state } = run;
  await verifyFinalState(run, {}, undefined);
  if (state.direction === 'back') return;
  const primary = primaryToReplace(run, await reconcileAndObserve(run));
  if (primary)
    failStep(
      'SWITCHOVER_UNDONE',
      `the primary role moved to ${primary.from} before the run finished`,
      'Find the cause in the server logs. Then abort the run, and start another switchover.',
    );
  for (const { id } of state.nodes) setNodeStatus(run, id, 'complete');
}

export const switchover = runWorkflow('Switchover', {
  procedure: {
    rollBack: (run) => startRollback(run, 'Rolling back the switchover'),
    skip: { whyRejected: () => 'a switchover cannot be skipped; retry it, or roll back' },
    reconcile: (run) => reconcileGroups(run),
    restoreNodes: (run) => reconcileGroups(run, []),
    whyReconcileFirst,
    obsoleteStepCodes: ['PRIMARY_MOVED', 'NOT_PRIMARY'],
  },
  initialState: newState<SwitchoverRunState>,
  plan: planRun,
  execute: (run) => withWriteMonitor(run, async () => finish(run, await loop(run, 'switching', iterate))),
});

export const planSwitchover = planWorkflow('Switchover');
