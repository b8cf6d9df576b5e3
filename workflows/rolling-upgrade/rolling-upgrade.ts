import { stillAside } from '../../core/aside.js';
import { nextStep, type NextStep, switchStepId } from '../../core/kinds/rolling-upgrade/next-step.js';
import { clusterOfRun } from '../../core/pipeline/chapter.js';
import { isByCaller as isInstalledByCaller } from '../../core/plan/input.js';
import { isPastNoReturn } from '../../core/kinds/rolling-upgrade/undo.js';
import type { Plan } from '../../core/plan/plan.js';
import { isOfSeries } from '../../core/plan/version-path.js';
import type { FollowUp } from '../../core/ports/consumers.js';
import type { RunInput } from '../../core/run/input.js';
import type { RunState, UpgradeRunState } from '../../core/run/state.js';
import { type Ending, failedWith } from '../../core/run/status.js';
import type { ClusterView, NodeId } from '../../core/view.js';
import { actToPlan } from '../engine/activities.js';
import { type Answer, approvalFor, attempt, attemptDisturbing } from '../engine/attempt.js';
import { installControls } from '../engine/controls.js';
import { failStep, now } from '../engine/failure.js';
import { finish, verifyEnd } from '../engine/finish.js';
import { loop } from '../engine/loop.js';
import { outcome } from '../engine/outcome.js';
import { acceptPlan, initialProgress, needsPrepare, planned, prepareOnce } from '../engine/prepare.js';
import { progressOf, startRollback } from '../engine/record.js';
import { newState, type Procedure, type Run, runOf } from '../engine/run.js';
import type { Stage } from '../engine/stage.js';
import { setFailure } from '../engine/status.js';
import { whileWritersAreWatched } from '../engine/writers.js';
import { leaveToCallers, replaceByCaller } from '../nodes/by-caller.js';
import { awaitLevel, clearedGroups, levelReached, switchLevel, targetsOf } from '../nodes/levels.js';
import { asidesIn, isByCaller, replaceNode, targetLevel } from '../nodes/replace.js';
import { restartsOnRequest } from '../nodes/restarts.js';
import { whyReconcileFirst, goOn, observeSettled, settleGroups } from '../nodes/settle.js';
import { gatesBefore, switchOver } from '../nodes/switchover.js';
import { rollByMembership } from './by-membership.js';

type UpgradeRun = Run<UpgradeRunState>;

/**
 * A rolling upgrade: plan, then observe → decide → act → verify until every node is on its target. Rolling back
 * is the same loop with the former versions as targets. Returns the final state of the run.
 */
export async function rollingUpgrade(input: RunInput): Promise<RunState> {
  const { cluster, upgrade } = input;
  const state = input.state ?? newState<UpgradeRunState>({ cluster, upgrade });
  const run = runOf(state, upgradeProcedure, (later) => ({ cluster, upgrade, state: later }));
  await runUpgrade(run, input.expectPlan);
  return outcome(run.state);
}

/** The whole of one upgrade, alone or as a stage of a pipeline. */
async function runUpgrade(run: UpgradeRun, expected?: string): Promise<void> {
  installControls(run);
  const ended = await planned(run, () => plan(run, expected));
  if (ended !== undefined) return finish(run, ended);
  await whileWritersAreWatched(run, async () => finish(run, await loopOf(run)));
}

/** Undo an upgrade that had completed: the same loop, with the former versions as targets. */
async function undoUpgrade(run: UpgradeRun): Promise<void> {
  installControls(run);
  const answer = await prepareOnce(run);
  if (answer !== 'done') return finish(run, answer === 'abort' ? 'aborted' : 'failed');
  goBack(run);
  await whileWritersAreWatched(run, async () => finish(run, await loopOf(run)));
}

const loopOf = (run: UpgradeRun): Promise<Ending> =>
  run.state.spec.upgrade.strategy === 'by-membership' ? rollByMembership(run) : roll(run);

async function plan(run: UpgradeRun, expected: string | undefined): Promise<void> {
  const { cluster, upgrade } = run.state.spec;
  const make = (): Promise<Plan> =>
    actToPlan('makePlan', `Plan the upgrade of ${cluster.name} to ${upgrade.to}`, { ...run.target, upgrade });
  let made = await make();
  if (made.cutOff) {
    await goOn(run, made, made.cutOff);
    made = await make();
  }
  run.state.nodes = made.nodes.map((n) => ({ ...initialProgress(n, n.from === n.to), version: n.from }));
  acceptPlan(run, made, expected, 'plan');
}

async function roll(run: UpgradeRun): Promise<Ending> {
  const ending = await loop(run, 'rolling', turnOnce);
  return ending === 'completed' && run.state.skipped.length > 0 ? skippedEnding(run) : ending;
}

function skippedEnding(run: Run): Ending {
  const failure = {
    code: 'STUCK',
    message: `the upgrade is incomplete because an operator skipped ${run.state.skipped.join(', ')}`,
    remedy:
      'Fix the problem, then start the upgrade again. Nodes that already run the target version are not upgraded again.',
    at: now(),
  };
  if (!failedWith(run.state)) setFailure(run.state, failure);
  return 'failed';
}

/** One turn of the loop: observe, decide, act, verify. */
async function turnOnce(run: UpgradeRun): Promise<Answer | 'complete'> {
  const { state } = run;
  if (needsPrepare(run)) return prepareOnce(run);
  const decided = await attempt(run, 'observe', 'Observe', undefined, async () => {
    const view = await observeSettled(run);
    return { view, next: decide(run, view) };
  });
  if (typeof decided === 'string') return decided;
  const { next, view } = decided;
  if (next.kind === 'complete') return restartsOnRequest(run, view) ?? verify(run);
  state.resumeHint = `rollgate watch ${clusterOfRun(state)}`;
  return take(run, next, view);
}

function decide(run: Run, view: ClusterView): Exclude<NextStep, { kind: 'stuck' }> {
  const { state } = run;
  const next = nextStep({
    view: stillAside(view, asidesIn(run)),
    targets: targetsOf(state),
    progress: state.nodes,
    skipped: state.skipped,
    preferredPrimaries: state.nodes.filter((n) => n.roleBefore === 'primary').map((n) => n.id),
    level: targetLevel(state),
    cleared: clearedGroups(state, targetLevel(state)),
  });
  if (next.kind === 'stuck') failStep('STUCK', next.message, next.remedy);
  return next;
}

/** Nothing is left to change: the last approval, and the look at the whole cluster. */
const verify = (run: Run): Promise<Answer | 'complete'> =>
  attempt(run, 'finish', 'Finish', undefined, async () => {
    await approvalFor(run, 'finish', 'Finish');
    const { state } = run;
    const level = levelAtEnd(state);
    await verifyEnd(run, { ...targetsOf(state), ...versionsOf(run, state.skipped) }, level);
    if (level !== undefined) levelReached(run, level);
    return 'complete';
  });

/** A node that was skipped keeps the feature level where it was; so does one that ran a later series before the run. */
function levelAtEnd(state: RunState): string | undefined {
  const level = targetLevel(state);
  if (level === undefined || state.skipped.length > 0) return undefined;
  return Object.values(targetsOf(state)).every((to) => isOfSeries(to, level)) ? level : undefined;
}

async function take(
  run: UpgradeRun,
  next: Extract<NextStep, { kind: 'replace' | 'switchover' | 'switch' }>,
  view: ClusterView,
): Promise<Answer> {
  const { state } = run;
  if (next.kind === 'replace') {
    const id = `replace/${next.node}`;
    const title = state.direction === 'forward' ? `Upgrade ${next.node}` : `Roll back ${next.node}`;
    return attemptDisturbing(run, id, title, next.node, async () => {
      await (isByCaller(run) ? replaceByCaller : replaceNode)(run, next, view);
      const left = state.nodes.some((n) => n.group === next.group && n.status !== 'complete');
      if (!left) await awaitLevel(run, next.group, levelAtEnd(state));
    });
  }
  if (next.kind === 'switch') {
    const id = switchStepId(next.how, next.group);
    const title = switchTitles[next.how](next.to);
    return attempt(run, id, title, undefined, () =>
      switchLevel(run, next, view, () => approvalFor(run, id, title)),
    );
  }
  const id = `switchover/${next.group}`;
  const title = `Switch over from ${next.from}`;
  return attemptDisturbing(run, id, title, next.from, () =>
    switchOver(run, next, view, gatesBefore(run, next)),
  );
}

const switchTitles = {
  'by-last-node': (to: string) => `Allow the feature level to advance to ${to}`,
  lower: (to: string) => `Downgrade the feature level to ${to}`,
  cancel: (to: string) => `Cancel the downgrade and return to feature level ${to}`,
} as const;

function versionsOf(run: Run, nodes: readonly NodeId[]): Record<NodeId, string> {
  return Object.fromEntries(nodes.map((n) => [n, progressOf(run, n).from]));
}

/** From here on the same loop runs towards the former versions. */
function goBack(run: Run): void {
  const { state } = run;
  state.skipped = [];
  for (const node of state.nodes) {
    if (node.status === 'complete' && node.from !== node.to) node.status = 'pending';
    node.endedAt = undefined;
  }
  startRollback(run, 'Rolling back to the previous version');
}

const upgradeProcedure: Procedure<UpgradeRunState> = {
  goBack,
  remainingWork,
  mustWait: ({ state }) => isPastNoReturn(state),
  objectionTo: ({ state }, request) =>
    request === 'rollback' && isPastNoReturn(state)
      ? 'the previous version cannot run on the upgraded data; retry or abort instead'
      : undefined,
  settle: (run) => settleGroups(run),
  bringBack: (run) => settleGroups(run, leaveToCallers(run)),
  needed: ({ state }) =>
    isInstalledByCaller(state.spec.upgrade)
      ? {}
      : Object.fromEntries(state.nodes.flatMap((n) => (n.from === n.to ? [] : [[n.id, [n.from, n.to]]]))),
  // An upgrade by membership removes the old members: the probe must find the new ones, as clients do.
  probed: ({ state }) => ({ cluster: state.spec.cluster }),
  whyReconcileFirst,
  overtakenBy: ['PRIMARY_MOVED', 'NOT_PRIMARY'],
  isByCaller: ({ state }) => isInstalledByCaller(state.spec.upgrade),
};

function remainingWork({ state }: Run): FollowUp[] {
  return state.nodes
    .filter((node) => node.version !== node.from || !['pending', 'complete'].includes(node.status))
    .map((node) => ({
      what: `the rollback of ${node.id} to version ${node.from} did not finish (node status: ${node.status})`,
      command: `resolve the error, then run rollgate start with ${node.from} as the target version`,
    }));
}

export const upgradeStage: Stage<UpgradeRunState> = {
  procedure: upgradeProcedure,
  begin: newState<UpgradeRunState>,
  run: runUpgrade,
  undo: undoUpgrade,
};
