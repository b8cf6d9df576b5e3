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
 * One node is taken out of service by the steps of an upgrade. It is its caller's until the caller says that it is
 * back. A drain that fails is taken back; what fails afterwards leaves the run waiting, with the reason.
 */
export async function nodeDrain(input: DrainInput): Promise<RunState> {
  const { cluster, drain } = input;
  const state = input.state ?? newState<DrainRunState>({ cluster, drain });
  const run = runOf(state, drainProcedure, (later) => ({ cluster, drain, state: later }));
  installControls(run);
  const ended = await planned(run, () => plan(run, input.expectPlan));
  if (ended !== undefined) await finish(run, ended);
  else await whileWritersAreWatched(run, async () => finish(run, await loop(run, 'draining', turnOnce)));
  return outcome(run.state);
}

async function plan(run: DrainRun, expected: string | undefined): Promise<void> {
  const { cluster, drain } = run.state.spec;
  const make = (): Promise<Plan> =>
    actToPlan('makeDrainPlan', `Plan draining ${drain.node} in ${cluster.name}`, { ...run.target, drain });
  let made = await make();
  if (made.cutOff) {
    await goOn(run, made, made.cutOff);
    made = await make();
  }
  run.state.nodes = made.nodes.map((n) => ({ ...initialProgress(n, n.id !== drain.node), version: n.from }));
  acceptPlan(run, made, expected, 'drain');
}

async function turnOnce(run: DrainRun): Promise<Answer | 'complete'> {
  const { state } = run;
  const { node } = state.spec.drain;
  const progress = progressOf(run, node);
  // The effects of a drain that failed are undone by now.
  if (state.direction === 'back') return 'complete';
  if (needsPrepare(run)) return prepareOnce(run);
  const step = inPlace(run, node);
  if (progress.withCaller !== undefined) {
    const answer = await attempt(run, `rejoin/${node}`, `Return ${node} to service`, node, () =>
      takeBack(run, step),
    );
    return answer === 'done' && progress.status === 'complete' ? 'complete' : answer;
  }
  const view = await attempt(run, 'observe', 'Observe', undefined, async () => {
    await settleGroups(run);
    await confirmSwitchover(run);
    const seen = await act('observeCluster', 'Check the cluster status', run.target);
    remember(run, seen);
    return seen;
  });
  if (typeof view === 'string') return view;
  if (view.groups.some((g) => g.primaries.includes(node))) return movePrimary(run, step, view);
  return attempt(run, `drain/${node}`, `Drain ${node}`, node, async () => {
    await takeOut(run, step, view);
    handOver(run, node);
  });
}

/** The primary moves by the same switchover as in an upgrade. */
function movePrimary(run: DrainRun, { node, group }: Replace, view: ClusterView): Promise<Answer> {
  const seen = stillAside(view, asidesIn(run)).groups.find((g) => g.id === group);
  const { version, candidates } = seen ? successorsOf(seen, node) : { version: '', candidates: [] };
  const step = { kind: 'switchover', group, from: node, candidates } as const;
  const gates = switchoverGates({ ...step, version, versions: allowedVersions(run) }, run.settings);
  return attempt(run, `switchover/${group}`, `Switch over from ${node}`, node, () =>
    switchOver(run, step, view, gates),
  );
}

const drainProcedure: Procedure<DrainRunState> = {
  goBack: (run) =>
    startRollback(run, `Canceled the drain of ${run.state.spec.drain.node}, which remains in service`),
  objectionTo: ({ state }, request) =>
    request === 'rollback' && state.nodes.some((n) => n.withCaller !== undefined)
      ? `${state.spec.drain.node} is already out of service; use "rejoin" to return it to service, or "abort" to end the run and leave it drained`
      : undefined,
  bringBack: (run) => settleGroups(run, leaveToCallers(run)),
  remedyOfGate: 'Fix the problem, then run the same command again.',
  isByCaller: () => true,
};
