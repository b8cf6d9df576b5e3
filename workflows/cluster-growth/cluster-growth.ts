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
 * Adds or rebuilds nodes one at a time, then restarts them, or every node on request. A rollback removes the added nodes,
 * the newest first.
 */
export async function clusterGrowth(input: GrowthInput): Promise<RunState> {
  const { cluster, growth } = input;
  const state = input.state ?? { ...newState<GrowthRunState>({ cluster, growth }), members: [], open: [] };
  const run = runOf(state, growthProcedure, (later) => ({ cluster, growth, state: later }));
  installControls(run);
  const ended = await planned(run, () => plan(run, input.expectPlan));
  if (ended !== undefined) await finish(run, ended);
  else
    await whileWritersAreWatched(run, async () => {
      const ending = await loop(run, 'growing', turnOnce);
      focus(run, state.members);
      state.resumeHint = goOnCommand(run);
      // They are not this run's to take out, and may keep log on the primary.
      for (const node of state.inherited?.filter((id) => !isTakenOn(run, id)) ?? [])
        state.leftUndone.push({
          what: `an earlier run left ${node} partially joined to the cluster`,
          command: state.resumeHint,
          error: 'this run ended before it started working on the node',
        });
      await finish(run, ending);
    });
  return outcome(run.state);
}

async function plan(run: GrowthRun, expected: string | undefined): Promise<void> {
  const { state } = run;
  const { cluster, growth } = state.spec;
  const make = async (): Promise<Plan> => {
    const made = await actToPlan('makeGrowthPlan', `Plan adding or rebuilding nodes in ${cluster.name}`, {
      ...run.target,
      cluster,
      growth,
    });
    state.members = made.nodes.filter((n) => n.joins === 'no').map((n) => n.id);
    state.open = made.nodes.filter((n) => n.joins !== 'no').map((n) => n.id);
    state.inherited = made.growth?.begun;
    focus(run, state.members);
    return made;
  };
  let made = await make();
  if (made.cutOff) {
    await goOn(run, made, made.cutOff);
    made = await make();
  }
  const primaryStays = made.growth?.primaryStays === true;
  state.nodes = made.nodes.map((n) =>
    initialProgress(n, made.kind === 'done' || (primaryStays && n.joins === 'no')),
  );
  acceptPlan(run, made, expected, 'plan');
}

async function turnOnce(run: GrowthRun): Promise<Answer | 'complete'> {
  const { state } = run;
  focus(run, state.members);
  if (needsPrepare(run)) return prepareOnce(run);
  const view = await attempt(run, 'observe', 'Observe', undefined, () => observe(run));
  if (typeof view === 'string') return view;
  return (state.direction === 'forward' ? forward : back)(run, view) ?? verify(run);
}

const isTakenOn = (run: GrowthRun, node: NodeId): boolean =>
  run.state.members.includes(node) || hasCompensation(run, joinerId(node));

/** Nodes that are no members and may have data: somebody could make one of them the primary. */
const outsiders = (run: GrowthRun): NodeId[] =>
  run.state.nodes
    .filter((n) => !run.state.members.includes(n.id))
    .filter((n) => howOf(run, n.id) === 'rebuild' || isTakenOn(run, n.id))
    .map((n) => n.id);

/** A primary is only seen to when all are asked that could be it. Until then the run has stopped no member. */
const isWhole = (run: GrowthRun): boolean =>
  outsiders(run).length === 0 && (run.state.direction === 'back' || run.state.open.length === 0);

async function observe(run: GrowthRun): Promise<ClusterView> {
  if (isWhole(run)) return observeSettled(run);
  const { members, spec } = run.state;
  const cluster = withOnly(spec.cluster, [...members, ...outsiders(run)]);
  const view = await act('observeCluster', 'Check the cluster status', { ...run.target, cluster });
  remember(run, view);
  const leading = view.groups.flatMap((g) => g.primaries).find((id) => !members.includes(id));
  if (leading !== undefined) {
    const remedy = `Switch over to an existing member (${members.join(', ')}) and retry the step, or abort the run.`;
    failStep(
      'STUCK',
      `${leading} is accepting writes although it has not finished joining the cluster`,
      remedy,
      leading,
    );
  }
  return view;
}

function forward(run: GrowthRun, view: ClusterView): Promise<Answer> | undefined {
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

function back(run: GrowthRun, view: ClusterView): Promise<Answer> | undefined {
  const { state } = run;
  // One that does not come up must not keep the run from going back.
  const broken = outOfService(state).find((id) => state.open.includes(id));
  const first =
    broken === undefined && isWhole(run) ? (bringUp(run, view) ?? returnPrimary(run, view)) : undefined;
  const node = broken ?? state.open[0];
  if (first || node === undefined) return first;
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
  goBack(run) {
    const { state } = run;
    const added = (state.plan?.nodes ?? []).filter((n) => n.joins === 'add' && state.members.includes(n.id));
    const half = state.compensations.flatMap((c) => (c.kind === 'withdraw-node' ? [c.node] : []));
    state.open = [...half, ...added.map((n) => n.id).reverse()];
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
  settle: async (run) => {
    if (isWhole(run)) await settleGroups(run);
  },
  bringBack: async (run) => {
    if (isWhole(run)) await settleGroups(run, []);
  },
  whyReconcileFirst: (run, view) => (isWhole(run) ? whyReconcileFirst(run, view) : undefined),
  needed: (run) =>
    Object.fromEntries((run.state.plan?.growth?.install ?? []).map((id) => [id, [progressOf(run, id).to]])),
  // The probe, and who watches the writers, begin before the nodes are there that will lead for a while.
  probed: ({ state }) => ({ cluster: state.spec.cluster }),
  writable: ({ state, ending }) => (ending === undefined ? state.spec.cluster : undefined),
  uncompared: ({ state }) => state.spec.cluster.nodes.filter((n) => !state.members.includes(n.id)),
  leave: {
    objection: () =>
      'steps cannot be skipped when adding or rebuilding nodes; retry, roll back or abort instead',
  },
  overtakenBy: ['PRIMARY_MOVED', 'NOT_PRIMARY'],
  isResumable: true,
};
