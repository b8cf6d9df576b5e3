import { patched } from '@temporalio/workflow';
import type { Plan } from '../../core/plan/plan.js';
import type { GrowthInput } from '../../core/run/input.js';
import type { GrowthRunState, RunState } from '../../core/run/state.js';
import type { ClusterView, NodeId } from '../../core/view.js';
import { withOnly } from '../../core/with-only.js';
import { act, actToPlan } from '../engine/activities.js';
import { type Answer, approvalFor, attempt, attemptDisturbing } from '../engine/attempt.js';
import { installControls } from '../engine/controls.js';
import { failStep } from '../engine/failure.js';
import { finish, verifyEnd } from '../engine/finish.js';
import { focus, loop } from '../engine/loop.js';
import { outcome } from '../engine/outcome.js';
import { acceptPlan, initialProgress, needsPrepare, planned, prepareOnce } from '../engine/prepare.js';
import { progressOf, remember, startRollback } from '../engine/record.js';
import { newState, type Procedure, runOf } from '../engine/run.js';
import { hasCompensation } from '../engine/saga.js';
import { whileWritersAreWatched } from '../engine/writers.js';
import {
  bringUp,
  movePrimary,
  proveReplicaRestarts,
  proveRestarts,
  returnPrimary,
} from '../nodes/restarts.js';
import { whyReconcileFirst, goOn, observeSettled, outOfService, settleGroups } from '../nodes/settle.js';
import { goOnCommand, type GrowthRun, howOf, join, joinerId, withdraw } from './join.js';

/**
 * Adds or rebuilds nodes one at a time, then restarts them (or every node, on request) as a test. A rollback
 * removes the added nodes, newest first. `state.open` lists the nodes that remain to be joined or, in a
 * rollback, removed.
 */
export async function clusterGrowth(input: GrowthInput): Promise<RunState> {
  const { cluster, growth } = input;
  const state = input.state ?? { ...newState<GrowthRunState>({ cluster, growth }), members: [], open: [] };
  const run = runOf(state, growthProcedure, (next) => ({ cluster, growth, state: next }));
  installControls(run);
  const earlyEnding = await planned(run, () => planRun(run, input.expectPlan));
  if (earlyEnding !== undefined) await finish(run, earlyEnding);
  else
    await whileWritersAreWatched(run, async () => {
      const ending = await loop(run, 'growing', iterate);
      focus(run, state.members);
      state.resumeHint = goOnCommand(run);
      // Report partially joined nodes from an earlier run. This run does not remove them, but they may retain
      // WAL on the primary.
      for (const node of state.inherited?.filter((id) => !isJoinStarted(run, id)) ?? [])
        state.leftUndone.push({
          what: `an earlier run left ${node} partially joined to the cluster`,
          command: state.resumeHint,
          error: 'this run ended before it started working on the node',
        });
      await finish(run, ending);
    });
  return outcome(run.state);
}

async function planRun(run: GrowthRun, expectedHash: string | undefined): Promise<void> {
  const { state } = run;
  const { cluster, growth } = state.spec;
  const makePlan = async (): Promise<Plan> => {
    const result = await actToPlan('makeGrowthPlan', `Plan adding or rebuilding nodes in ${cluster.name}`, {
      ...run.target,
      cluster,
      growth,
    });
    state.members = result.nodes.filter((n) => n.joins === 'no').map((n) => n.id);
    state.open = result.nodes.filter((n) => n.joins !== 'no').map((n) => n.id);
    state.inherited = result.growth?.begun;
    focus(run, state.members);
    return result;
  };
  let result = await makePlan();
  if (result.cutOff) {
    await goOn(run, result, result.cutOff);
    result = await makePlan();
  }
  const primaryStays = result.growth?.primaryStays === true;
  state.nodes = result.nodes.map((n) =>
    initialProgress(n, result.kind === 'done' || (primaryStays && n.joins === 'no')),
  );
  acceptPlan(run, result, expectedHash, 'plan');
}

async function iterate(run: GrowthRun): Promise<Answer | 'complete'> {
  const { state } = run;
  focus(run, state.members);
  if (needsPrepare(run)) return prepareOnce(run);
  const view = await attempt(run, 'observe', 'Observe', undefined, () => observe(run));
  if (typeof view === 'string') return view;
  return (state.direction === 'forward' ? stepForward : stepBack)(run, view) ?? verify(run);
}

const isJoinStarted = (run: GrowthRun, node: NodeId): boolean =>
  run.state.members.includes(node) || hasCompensation(run, joinerId(node));

/** Returns the nonmembers that may contain data and could therefore be promoted externally. */
const nonmembersWithData = (run: GrowthRun): NodeId[] =>
  run.state.nodes
    .filter((n) => !run.state.members.includes(n.id))
    .filter((n) => howOf(run, n.id) === 'rebuild' || isJoinStarted(run, n.id))
    .map((n) => n.id);

/**
 * Reconciling the primary is safe only if every node that could be primary is a member. The run stops no
 * member before then.
 */
const canReconcile = (run: GrowthRun): boolean =>
  nonmembersWithData(run).length === 0 && (run.state.direction === 'back' || run.state.open.length === 0);

async function observe(run: GrowthRun): Promise<ClusterView> {
  if (canReconcile(run)) return observeSettled(run);
  const { members, spec } = run.state;
  const cluster = withOnly(spec.cluster, [...members, ...nonmembersWithData(run)]);
  const view = await act('observeCluster', 'Check the cluster status', { ...run.target, cluster });
  remember(run, view);
  const strayPrimary = view.groups.flatMap((g) => g.primaries).find((id) => !members.includes(id));
  if (strayPrimary !== undefined) {
    const remedy = `Switch over to an existing member (${members.join(', ')}) and retry the step, or abort the run.`;
    failStep(
      'STUCK',
      `${strayPrimary} is accepting writes although it has not finished joining the cluster`,
      remedy,
      strayPrimary,
    );
  }
  return view;
}

function stepForward(run: GrowthRun, view: ClusterView): Promise<Answer> | undefined {
  const { open } = run.state;
  const [node] = open;
  if (node === undefined) {
    const primaryStays = run.state.plan?.growth?.primaryStays === true && patched('growth-keeps-the-primary');
    return (primaryStays ? proveReplicaRestarts : proveRestarts)(run, view);
  }
  return attemptDisturbing(
    run,
    `${howOf(run, node)}/${node}`,
    `Join ${node} to the cluster`,
    node,
    async () => {
      await join(run, node);
      open.shift();
    },
  );
}

function stepBack(run: GrowthRun, view: ClusterView): Promise<Answer> | undefined {
  const { state } = run;
  // Remove a new node that fails to start first, so that it cannot block the rollback.
  const broken = outOfService(state).find((id) => state.open.includes(id));
  const repair =
    broken === undefined && canReconcile(run) ? (bringUp(run, view) ?? returnPrimary(run, view)) : undefined;
  const node = broken ?? state.open[0];
  if (repair || node === undefined) return repair;
  if (view.groups.some((g) => g.primaries.includes(node))) {
    const id = `return/${progressOf(run, node).group}`;
    return attempt(run, id, `Switch over from ${node}`, node, () => movePrimary(run, node, view));
  }
  return attempt(run, `remove/${node}`, `Remove ${node} from the cluster`, node, async () => {
    await withdraw(run, node);
    state.open = state.open.filter((id) => id !== node);
  });
}

const verify = (run: GrowthRun): Promise<Answer | 'complete'> =>
  attempt(run, 'finish', 'Finish', undefined, async () => {
    const { members, direction, spec } = run.state;
    await approvalFor(run, 'finish', 'Finish');
    await verifyEnd(run, {}, undefined, members);
    const nodes = [...spec.growth.rebuild, ...spec.growth.add];
    if (direction === 'forward')
      await act('noteProven', 'Mark the new nodes as verified', { ...run.target, nodes });
    return 'complete';
  });

const growthProcedure: Procedure<GrowthRunState> = {
  rollBack(run) {
    const { state } = run;
    const added = (state.plan?.nodes ?? []).filter((n) => n.joins === 'add' && state.members.includes(n.id));
    const partlyJoined = state.compensations.flatMap((c) => (c.kind === 'withdraw-node' ? [c.node] : []));
    state.open = [...partlyJoined, ...added.map((n) => n.id).reverse()];
    startRollback(run, 'Rolling back to the original cluster membership');
  },
  remainingWork: ({ state }) =>
    state.open
      .filter((node) => state.members.includes(node))
      .map((node) => ({
        what: `${node} is still a cluster member`,
        command: `remove ${node} from the cluster with the database's own administration tools`,
      })),
  undo: async (run, compensation) => {
    if (compensation.kind === 'withdraw-node') await withdraw(run, compensation.node);
  },
  reconcile: async (run) => {
    if (canReconcile(run)) await settleGroups(run);
  },
  restoreNodes: async (run) => {
    if (canReconcile(run)) await settleGroups(run, []);
  },
  whyReconcileFirst: (run, view) => (canReconcile(run) ? whyReconcileFirst(run, view) : undefined),
  requiredVersions: (run) =>
    Object.fromEntries((run.state.plan?.growth?.install ?? []).map((id) => [id, [progressOf(run, id).to]])),
  // The write probe and the write monitor start early, but must include the new nodes, which may become
  // primary.
  probeTarget: ({ state }) => ({ cluster: state.spec.cluster }),
  writableCluster: ({ state, ending }) => (ending === undefined ? state.spec.cluster : undefined),
  excludedFromComparison: ({ state }) =>
    state.spec.cluster.nodes.filter((n) => !state.members.includes(n.id)),
  skip: {
    whyRejected: () =>
      'steps cannot be skipped when adding or rebuilding nodes; retry, roll back or abort instead',
  },
  obsoleteStepCodes: ['PRIMARY_MOVED', 'NOT_PRIMARY'],
  isResumable: true,
};
