import { patched } from '@temporalio/workflow';
import { markSpecialReplicas } from '../../../core/special-replicas.js';
import { nextStep, type NextStep, switchStepId } from '../../../core/kinds/rolling-upgrade/next-step.js';
import { watchCommand } from '../../../core/run/view.js';
import { usesExternalUpdater } from '../../../core/plan/input.js';
import { isPastNoReturn } from '../../../core/kinds/rolling-upgrade/undo.js';
import { changeVerb, isOfSeries, compareVersions } from '../../../core/plan/version-path.js';
import type { FollowUp } from '../../../core/ports/consumers.js';
import type { RunState } from '../../../core/run/state.js';
import type { UpgradeRunState } from '../../../core/kinds/rolling-upgrade/types.js';
import { type Ending, currentFailure, type RunFailure } from '../../../core/run/status.js';
import { type ClusterView, findNode, type NodeId } from '../../../core/view.js';
import { act } from '../../engine/activities.js';
import {
  attempt,
  attemptApproval,
  attemptFinish,
  attemptObserve,
  type StepResult,
  awaitStepApproval,
} from '../../engine/attempt.js';
import { installControls } from '../../engine/controls.js';
import { failStep, now } from '../../engine/failure.js';
import { finish, verifyFinalState } from '../../engine/finish.js';
import { addFollowUps } from '../../engine/follow-ups.js';
import { loop } from '../../engine/loop.js';
import { acceptPlan, initialProgress, needsPrepare, attemptPrepare } from '../../engine/prepare.js';
import { progressOf, startRollback } from '../../engine/record.js';
import { newState, type Procedure, type Run } from '../../engine/run.js';
import { setFailure } from '../../engine/status.js';
import { withWriteMonitor } from '../../engine/writers.js';
import { reportNodesInMaintenance, upgradeExternally } from '../../nodes/external-maintenance.js';
import {
  awaitLevel,
  approvedGroups,
  recordLevelReached,
  switchLevel,
  targetVersions,
  targetLevel,
} from '../../nodes/levels.js';
import {
  plannedSpecialReplicas,
  isMaintainedExternally,
  requireReversible,
  upgradeNode,
  type NodeStep,
  verifyArtifact,
} from '../../nodes/upgrade-node.js';
import { lacksLeaderApproval } from '../../nodes/election.js';
import { testRestartsIfRequested } from '../../nodes/restarts.js';
import {
  whyReconcileFirst,
  reconcileAndObserve,
  reconcileGroups,
  planWithRecovery,
} from '../../nodes/reconcile.js';
import { upgradeSwitchoverGates, switchOver } from '../../nodes/switchover.js';
import { rollByMembership } from './by-membership.js';
import { prepareStageRollback } from '../../nodes/stage-rollback.js';
import { hasTemplate, reportDrift, selectVersion } from '../../nodes/template.js';
import {
  adoptRecreatedNodes,
  bypassedLevelStep,
  reportEarlyLevelRise,
  reportUnverifiedTemplates,
  verifyTemplates,
  withRestartMonitor,
} from './recreated-nodes.js';
import { requestPlan } from '../../engine/kind.js';
import { runWorkflow, planWorkflow } from '../../launch/entry.js';
import { reportedVersion } from '../../../core/gates/checks.js';
import {
  isSingleServer,
  prepareOutage,
  restartSingleServer,
  verifySingleServer,
} from '../../nodes/single-server.js';

type UpgradeRun = Run<UpgradeRunState>;

async function undoUpgrade(run: UpgradeRun): Promise<void> {
  installControls(run);
  const ending = await prepareStageRollback(run);
  if (ending !== undefined) return finish(run, ending);
  rollBack(run);
  await withWriteMonitor(run, async () => finish(run, await runStrategy(run)));
}

const runStrategy = (run: UpgradeRun): Promise<Ending> =>
  run.state.spec.upgrade.strategy === 'by-membership' ? rollByMembership(run) : rollInPlace(run);

async function planRun(run: UpgradeRun, expectedHash: string | undefined): Promise<void> {
  const result = await planWithRecovery(run, () => requestPlan(run.state.spec, run.target));
  run.state.nodes = result.nodes.map((n) => ({ ...initialProgress(n, n.from === n.to), version: n.from }));
  acceptPlan(run, result, expectedHash, 'plan');
}

async function rollInPlace(run: UpgradeRun): Promise<Ending> {
  const ending = await loop(run, 'rolling', iterate);
  return ending === 'completed' && run.state.skipped.length > 0 ? failAsIncomplete(run) : ending;
}

function failAsIncomplete(run: Run): Ending {
  const failure: RunFailure = {
    code: 'STUCK',
    message: `the upgrade is incomplete because an operator skipped ${run.state.skipped.join(', ')}`,
    remedy:
      'Fix the problem, then start the upgrade again. Nodes that already run the target version are not upgraded again.',
    at: now(),
  };
  if (!currentFailure(run.state)) setFailure(run.state, failure);
  return 'failed';
}

async function iterate(run: UpgradeRun): Promise<StepResult | 'complete'> {
  const { state } = run;
  if (needsPrepare(run)) return attemptPrepare(run);
  const decision = await attemptObserve(run, async () => {
    const view = await reconcileAndObserve(run);
    adoptRecreatedNodes(run, view);
    return { view, next: selectStep(run, view) };
  });
  if (typeof decision === 'string') return decision;
  const { next, view } = decision;
  if (next.kind === 'complete') return testRestartsIfRequested(run, view) ?? verify(run);
  state.resumeHint = watchCommand(state);
  return executeStep(run, next, view);
}

function selectStep(run: Run, view: ClusterView): Exclude<NextStep, { kind: 'stuck' }> {
  const { state } = run;
  const next = nextStep({
    view: markSpecialReplicas(view, plannedSpecialReplicas(run)),
    targets: targetVersions(state),
    progress: state.nodes,
    skipped: state.skipped,
    preferredPrimaries: state.nodes.filter((n) => n.roleBefore === 'primary').map((n) => n.id),
    level: targetLevel(state),
    cleared: approvedGroups(state, targetLevel(state)),
    isSingleServer: isSingleServer(run),
  });
  if (next.kind === 'stuck') failStep('STUCK', next.message, next.remedy);
  if (next.kind === 'replace' || next.kind === 'switchover')
    requireReversible(run, next.kind === 'replace' ? next.node : next.from);
  const bypassed = next.kind === 'complete' ? bypassedLevelStep(run) : undefined;
  if (bypassed) reportEarlyLevelRise(run);
  return bypassed ?? next;
}

const verify = (run: Run): Promise<StepResult | 'complete'> =>
  attemptFinish(run, async () => {
    const { state } = run;
    const level = levelAtEnd(state);
    const skippedVersions = Object.fromEntries(state.skipped.map((id) => [id, progressOf(run, id).from]));
    await verifyTemplates(run);
    await verifyFinalState(run, { ...targetVersions(state), ...skippedVersions }, level);
    if (level !== undefined) recordLevelReached(run, level);
    await reportDrift(run);
    await listRepairs(run);
  });

async function listRepairs(run: Run): Promise<void> {
  const version = run.state.plan?.repairsSince;
  if (version === undefined || run.state.direction === 'back' || !patched('repairs-are-listed')) return;
  addFollowUps(run, await act('listRepairs', 'List the remaining repairs', { ...run.target, version }));
}

/**
 * Returns the feature level expected at the end. Returns `undefined` if there is none, a node was skipped, or
 * a node stays on another release series.
 */
function levelAtEnd(state: RunState): string | undefined {
  const level = targetLevel(state);
  if (level === undefined || state.skipped.length > 0) return undefined;
  return Object.values(targetVersions(state)).every((to) => isOfSeries(to, level)) ? level : undefined;
}

async function executeStep(
  run: UpgradeRun,
  next: Extract<NextStep, { kind: 'replace' | 'switchover' | 'switch' }>,
  view: ClusterView,
): Promise<StepResult> {
  const { state } = run;
  if (next.kind === 'replace' && isSingleServer(run)) {
    const step = { ...nodeStep(run, next.node), type: 'restart-primary' } as const;
    return attempt(run, step, () => upgradeSingleServer(run, next, view));
  }
  if (next.kind === 'replace') {
    return attempt(run, nodeStep(run, next.node), async () => {
      await (isMaintainedExternally(run) ? upgradeExternally : upgradeNode)(run, next, view);
      const hasRemaining = state.nodes.some((n) => n.group === next.group && n.status !== 'complete');
      if (!hasRemaining) await awaitLevel(run, next.group, levelAtEnd(state));
    });
  }
  if (next.kind === 'switch') {
    const id = switchStepId(next.how, next.group);
    const title = switchTitles[next.how](next.to);
    return attempt(run, { id, type: 'change-level', title, start: 'in-body' }, () =>
      switchLevel(run, next, view, () => awaitStepApproval(run, id, title)),
    );
  }
  const id = `switchover/${next.group}`;
  if (lacksLeaderApproval(run, next.from)) return attemptApproval(run, nodeStep(run, next.from));
  const title = `Switch over from ${next.from}`;
  return attempt(run, { id, type: 'switchover', title, node: next.from }, async () => {
    // A switchover can be irreversible, so the version must not have been withdrawn from the template.
    if (hasTemplate(run, next.from) && !isMaintainedExternally(run))
      await selectVersion(run, next.from, targetVersions(state)[next.from] ?? '');
    await switchOver(run, next, view, upgradeSwitchoverGates(run, next));
  });
}

async function upgradeSingleServer(
  run: Run,
  { node, to, resume }: NodeStep,
  view: ClusterView,
): Promise<void> {
  const { from } = progressOf(run, node);
  const fallback = reportedVersion(findNode(view, node)) ?? from;
  const pid = resume ? undefined : await prepareOutage(run, node, () => verifyArtifact(run, node, to));
  await restartSingleServer(run, node, { version: to, fallback, pid });
  await verifySingleServer(run, node, to);
}

function nodeStep(run: Run, node: NodeId) {
  const verb = run.state.direction === 'forward' ? changeVerb(progressOf(run, node)) : 'Roll back';
  return { id: `replace/${node}`, type: 'restart', title: `${verb} ${node}`, node } as const;
}

const switchTitles = {
  'by-last-node': (to: string) => `Allow the feature level to advance to ${to}`,
  lower: (to: string) => `Downgrade the feature level to ${to}`,
  cancel: (to: string) => `Cancel the downgrade and return to feature level ${to}`,
} as const;

/** Resets the progress of upgraded nodes, so that the loop returns them to their previous versions. */
function rollBack(run: Run): void {
  const { state } = run;
  state.skipped = [];
  delete state.earlyLevelRise;
  for (const node of state.nodes) {
    if (node.status === 'complete' && node.from !== node.to) node.status = 'pending';
    node.endedAt = undefined;
  }
  startRollback(run, 'Rolling back to the previous version');
}

/**
 * Once an irreversible upgrade has started, a failure waits for an operator. The `obsoleteStepCodes` indicate
 * a failover.
 */
const upgradeProcedure: Procedure<UpgradeRunState> = {
  nodeEvents({ state }, node) {
    if (state.spec.upgrade.strategy === 'by-membership') return {};
    if (state.direction === 'back') return { upgrading: `Rolling back ${node}` };
    const isDowngrade = state.nodes.some((n) => n.id === node && compareVersions(n.to, n.from) < 0);
    return { upgrading: `${isDowngrade ? 'Downgrading' : 'Upgrading'} ${node}` };
  },
  rollBack,
  remainingWork,
  needsOperator: ({ state }) => isPastNoReturn(state),
  whyRejected: ({ state }, request) =>
    request === 'rollback' && isPastNoReturn(state)
      ? 'the previous version cannot run on the upgraded data; retry or abort instead'
      : undefined,
  duringApproval: withRestartMonitor,
  reconcile: (run) => reconcileGroups(run),
  restoreNodes: (run) => {
    reportUnverifiedTemplates(run);
    return reconcileGroups(run, reportNodesInMaintenance(run));
  },
  requiredVersions: ({ state }) =>
    usesExternalUpdater(state.spec.upgrade)
      ? {}
      : Object.fromEntries(state.nodes.flatMap((n) => (n.from === n.to ? [] : [[n.id, [n.from, n.to]]]))),
  // An upgrade by membership removes the old members, so the write probe must also know the new ones.
  probeTarget: ({ state }) => ({ cluster: state.spec.cluster }),
  whyReconcileFirst,
  obsoleteStepCodes: ['PRIMARY_MOVED', 'NOT_PRIMARY'],
  isByCaller: ({ state }) => usesExternalUpdater(state.spec.upgrade),
};

function remainingWork({ state }: Run): FollowUp[] {
  return state.nodes
    .filter((node) => node.version !== node.from || !['pending', 'complete'].includes(node.status))
    .map((node) => ({
      what: `the rollback of ${node.id} to version ${node.from} did not finish (node status: ${node.status})`,
      command: `resolve the error, then run rollgate upgrade FILE --to ${node.from}${compareVersions(node.from, node.to) < 0 ? ' --downgrade' : ''}`,
    }));
}

export const rollingUpgrade = runWorkflow('RollingUpgrade', {
  procedure: upgradeProcedure,
  initialState: newState<UpgradeRunState>,
  plan: planRun,
  execute: (run) => withWriteMonitor(run, async () => finish(run, await runStrategy(run))),
  undo: undoUpgrade,
});

export const planRollingUpgrade = planWorkflow('RollingUpgrade');
