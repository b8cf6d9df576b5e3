import { commandedGates } from '../../core/gates/of-step.js';
import { commandStep } from '../../core/kinds/version-switch/plan.js';
import { hasSwitched, whyIrreversible } from '../../core/kinds/version-switch/undo.js';
import type { Plan } from '../../core/plan/plan.js';
import type { SwitchInput } from '../../core/run/input.js';
import { groupsOf } from '../../core/run/members.js';
import type { RunState, SwitchRunState } from '../../core/run/state.js';
import { act, actToPlan } from '../engine/activities.js';
import { type Answer, approvalFor, attempt } from '../engine/attempt.js';
import { installControls } from '../engine/controls.js';
import { failStep } from '../engine/failure.js';
import { finish } from '../engine/finish.js';
import { passGates } from '../engine/gates.js';
import { loop } from '../engine/loop.js';
import { outcome } from '../engine/outcome.js';
import { acceptPlan, needsPrepare, planned, prepareOnce } from '../engine/prepare.js';
import { addEvent, remember } from '../engine/record.js';
import { newState, type Procedure, runOf } from '../engine/run.js';
import { compareAtEnd } from '../engine/safeguards.js';
import type { Stage } from '../engine/stage.js';
import { setWork } from '../engine/status.js';
import { commandLevel, isOn, reached, type SwitchRun, whyLevelUnexpected } from './command-level.js';

/**
 * A version switch by command: plan, then observe → decide → act → verify until every node is on the feature level (R-SWITCH).
 * Rolling back is the same with the former level. Returns the final state of the run.
 */
export async function versionSwitch(input: SwitchInput): Promise<RunState> {
  const { cluster, versionSwitch: spec } = input;
  const state = input.state ?? newState<SwitchRunState>({ cluster, versionSwitch: spec });
  const run = runOf(state, switchProcedure, (later) => ({ cluster, versionSwitch: spec, state: later }));
  await runSwitch(run, input.expectPlan);
  return outcome(run.state);
}

/** The whole of one version switch, alone or as a stage of a pipeline. */
async function runSwitch(run: SwitchRun, expected?: string): Promise<void> {
  installControls(run);
  const ended = await planned(run, () => plan(run, expected));
  await finish(run, ended ?? (await loop(run, 'switching', turnOnce)));
}

/** Undo a version switch that had completed: the same loop, towards the former feature level. */
async function undoSwitch(run: SwitchRun): Promise<void> {
  installControls(run);
  const answer = await prepareOnce(run);
  if (answer !== 'done') return finish(run, answer === 'abort' ? 'aborted' : 'failed');
  goBack(run);
  await finish(run, await loop(run, 'switching', turnOnce));
}

async function plan(run: SwitchRun, expected: string | undefined): Promise<void> {
  const { cluster, versionSwitch: spec } = run.state.spec;
  const made = await actToPlan(
    'makeSwitchPlan',
    `Plan the switch of ${cluster.name} to feature level ${spec.to}`,
    {
      ...run.target,
      versionSwitch: spec,
    },
  );
  run.state.nodes = made.nodes.map(({ role, level, ...node }) => ({
    ...node,
    level,
    roleBefore: role,
    version: node.from,
    status: level === spec.to ? 'complete' : 'pending',
  }));
  acceptPlan(run, made, expected, 'plan');
}

async function turnOnce(run: SwitchRun): Promise<Answer | 'complete'> {
  if (needsPrepare(run)) return prepareOnce(run);
  const levels = levelsOf(run.state);
  const view = await attempt(run, 'observe', 'Observe', undefined, async () => {
    const seen = await act('observeCluster', 'Check the cluster status', run.target);
    remember(run, seen);
    const stray = levels && whyLevelUnexpected(seen, [levels.from, levels.to]);
    if (stray !== undefined) {
      failStep(
        'STUCK',
        `${stray} because of a change made outside this run (expected ${levels?.from ?? ''} or ${levels?.to ?? ''})`,
        "Restore the expected feature level with the service's own administration tools and retry the step, or abort the run to keep the current level.",
      );
    }
    return seen;
  });
  if (typeof view === 'string') return view;
  if (!levels || isOn(view, levels.to)) return verify(run, levels?.to);
  const title = `Switch the feature level to ${levels.to}`;
  return attempt(run, commandStep, title, undefined, () =>
    commandLevel(run, levels, view, () => approvalFor(run, commandStep, title)),
  );
}

/** The feature levels of this direction; `undefined`: the run has changed none, and takes none back. */
function levelsOf(state: SwitchRunState): Plan['levels'] {
  const { levels } = state.plan ?? {};
  if (state.direction === 'forward') return levels;
  return levels && hasSwitched(state) ? { from: levels.to, to: levels.from } : undefined;
}

const verify = (run: SwitchRun, level: string | undefined): Promise<Answer | 'complete'> =>
  attempt(run, 'finish', 'Finish', undefined, async () => {
    await approvalFor(run, 'finish', 'Finish');
    const view = await passGates(run, {
      what: 'the cluster passes its final health checks',
      gates: groupsOf(run.state).flatMap((group) => commandedGates(group, level)),
    });
    await compareAtEnd(run);
    if (level !== undefined && view) reached(run, level, view);
    return 'complete';
  });

function goBack(run: SwitchRun): void {
  const { state } = run;
  state.direction = 'back';
  setWork(state, 'rolling-back');
  const level = levelsOf(state)?.to;
  if (level !== undefined) for (const node of state.nodes) node.status = 'pending';
  addEvent(
    run,
    'step',
    level === undefined
      ? 'Nothing to roll back because this run did not change the feature level'
      : `Rolling back to feature level ${level}`,
  );
}

const switchProcedure: Procedure<SwitchRunState> = {
  goBack,
  remainingWork({ state }) {
    const { from = '(unknown)' } = state.plan?.levels ?? {};
    const what = `could not confirm that all nodes returned to feature level ${from}`;
    const command = `resolve the error, then run rollgate start with a VersionSwitch to feature level ${from}`;
    return [{ what, command }];
  },
  // Where there is no way back, a failure waits for an operator, whatever the spec says of failures.
  mustWait: ({ state }) => whyIrreversible(state) !== undefined,
  objectionTo: ({ state }, request) => (request === 'rollback' ? whyIrreversible(state) : undefined),
};

export const switchStage: Stage<SwitchRunState> = {
  procedure: switchProcedure,
  begin: newState<SwitchRunState>,
  run: runSwitch,
  undo: undoSwitch,
};
