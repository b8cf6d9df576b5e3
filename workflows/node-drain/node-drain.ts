import { stillAside } from '../../core/aside.js';
import { switchoverGates } from '../../core/gates/of-step.js';
import { successorsOf } from '../../core/kinds/node-drain/plan.js';
import type { Plan } from '../../core/plan/plan.js';
import type { DrainInput } from '../../core/run/input.js';
import type { DrainRunState, RunState } from '../../core/run/state.js';
import type { ClusterView } from '../../core/view.js';
import { act, actToPlan } from '../engine/activities.js';
import { type Answer, attempt } from '../engine/attempt.js';
import { installControls } from '../engine/controls.js';
import { finish } from '../engine/finish.js';
import { loop } from '../engine/loop.js';
import { outcome } from '../engine/outcome.js';
import { acceptPlan, initialProgress, needsPrepare, planned, prepareOnce } from '../engine/prepare.js';
import { progressOf, remember, startRollback } from '../engine/record.js';
import { newState, type Procedure, type Run, runOf } from '../engine/run.js';
import { whileWritersAreWatched } from '../engine/writers.js';
import { handOver, leaveToCallers, takeBack } from '../nodes/by-caller.js';
import { allowedVersions, asidesIn, type Replace, takeOut } from '../nodes/replace.js';
import { inPlace } from '../nodes/restarts.js';
import { goOn, settleGroups } from '../nodes/settle.js';
import { confirmSwitchover, switchOver } from '../nodes/switchover.js';

type DrainRun = Run<DrainRunState>;

/**
 * Takes one node out of service for external maintenance, after a switchover if it is the primary. The run
 * stays open until a `rejoin` request returns the node to service. A failed drain is undone. After a failed
 * rejoin, the run reports the reason and keeps waiting.
 */
export async function nodeDrain(input: DrainInput): Promise<RunState> {
  const { cluster, drain } = input;
  const state = input.state ?? newState<DrainRunState>({ cluster, drain });
  const run = runOf(state, drainProcedure, (next) => ({ cluster, drain, state: next }));
  installControls(run);
  const ending = await planned(run, () => planRun(run, input.expectPlan));
  if (ending !== undefined) await finish(run, ending);
  else await whileWritersAreWatched(run, async () => finish(run, await loop(run, 'draining', iterate)));
  return outcome(run.state);
}

async function planRun(run: DrainRun, expectedHash: string | undefined): Promise<void> {
  const { cluster, drain } = run.state.spec;
  const makePlan = (): Promise<Plan> =>
    actToPlan('makeDrainPlan', `Plan draining ${drain.node} in ${cluster.name}`, { ...run.target, drain });
  let result = await makePlan();
  if (result.cutOff) {
    await goOn(run, result, result.cutOff);
    result = await makePlan();
  }
  run.state.nodes = result.nodes.map((n) => ({
    ...initialProgress(n, n.id !== drain.node),
    version: n.from,
  }));
  acceptPlan(run, result, expectedHash, 'drain');
}

async function iterate(run: DrainRun): Promise<Answer | 'complete'> {
  const { state } = run;
  const { node } = state.spec.drain;
  const progress = progressOf(run, node);
  // The undo actions have already reverted the drain, so a rollback has nothing left to do.
  if (state.direction === 'back') return 'complete';
  if (needsPrepare(run)) return prepareOnce(run);
  const step = inPlace(run, node);
  if (progress.withCaller !== undefined) {
    const result = await attempt(run, `rejoin/${node}`, `Return ${node} to service`, node, () =>
      takeBack(run, step),
    );
    return result === 'done' && progress.status === 'complete' ? 'complete' : result;
  }
  const view = await attempt(run, 'observe', 'Observe', undefined, async () => {
    await settleGroups(run);
    await confirmSwitchover(run);
    const observed = await act('observeCluster', 'Check the cluster status', run.target);
    remember(run, observed);
    return observed;
  });
  if (typeof view === 'string') return view;
  if (view.groups.some((g) => g.primaries.includes(node))) return movePrimary(run, step, view);
  return attempt(run, `drain/${node}`, `Drain ${node}`, node, async () => {
    await takeOut(run, step, view);
    handOver(run, node);
  });
}

/** Switches over from the node to drain, in the same way as a rolling upgrade. */
function movePrimary(run: DrainRun, { node, group }: Replace, view: ClusterView): Promise<Answer> {
  const groupView = stillAside(view, asidesIn(run)).groups.find((g) => g.id === group);
  const { version, candidates } = groupView ? successorsOf(groupView, node) : { version: '', candidates: [] };
  const step = { kind: 'switchover', group, from: node, candidates } as const;
  const gates = switchoverGates({ ...step, version, versions: allowedVersions(run) }, run.settings);
  return attempt(run, `switchover/${group}`, `Switch over from ${node}`, node, () =>
    switchOver(run, step, view, gates),
  );
}

const drainProcedure: Procedure<DrainRunState> = {
  rollBack: (run) =>
    startRollback(run, `Canceled the drain of ${run.state.spec.drain.node}, which remains in service`),
  whyRejected: ({ state }, request) =>
    request === 'rollback' && state.nodes.some((n) => n.withCaller !== undefined)
      ? `${state.spec.drain.node} is already out of service; use "rejoin" to return it to service, or "abort" to end the run and leave it drained`
      : undefined,
  restoreNodes: (run) => settleGroups(run, leaveToCallers(run)),
  gateRemedy: 'Fix the problem, then run the same command again.',
  isByCaller: () => true,
};
