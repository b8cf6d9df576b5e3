import type { Gate } from '../../core/gates/gate.js';
import { activeLevel } from '../../core/gates/levels.js';
import { groupLevelGates } from '../../core/gates/step-gates.js';
import type { NextStep } from '../../core/kinds/rolling-upgrade/next-step.js';
import type { RunState, SwitchRecord } from '../../core/run/state.js';
import type { UpgradeRunState } from '../../core/kinds/rolling-upgrade/types.js';
import { duration } from '../../core/format.js';
import type { ClusterView, GroupId, NodeId } from '../../core/view.js';
import { act } from '../engine/activities.js';
import { Deferred, now } from '../engine/failure.js';
import { passGates } from '../engine/gates.js';
import { addEvent } from '../engine/record.js';
import type { Run } from '../engine/run.js';
import { compareCopies, compareAndBackUp } from '../engine/safeguards.js';
import { pushUndo, forgetChange } from '../engine/saga.js';
import { awaitWindow, startChange } from '../engine/windows.js';
import { levelChangeGates } from '../../core/gates/level-change-gates.js';
import { requireProof } from '../engine/proof.js';

/*
 * During a rolling upgrade, the feature level can rise automatically with the last upgraded node, and must be
 * lowered before a downgrade. Each change has a record in `state.switches` that survives retries.
 */

type LevelChangeStep = Extract<NextStep, { kind: 'switch' }>;

// A level change passes these three milestones in order.
export const hasPassedPreconditions = (record: SwitchRecord): boolean => record.predicates.length > 0;
/** Whether the level may have changed, because the command was issued or the last node may be upgraded. */
export const isInitiated = (record: SwitchRecord): boolean => record.clearedAt !== undefined;
export const hasReachedAllNodes = (record: SwitchRecord): boolean => record.at !== undefined;

/**
 * Checks the preconditions, waits for approval and the burn-in period, and takes a backup. It then starts or
 * cancels a downgrade or, for `by-last-node`, only permits the upgrade of the last node (`clearedAt`). See
 * R-SWITCH in test/RULES.md.
 */
export async function switchLevel(
  run: Run<UpgradeRunState>,
  step: LevelChangeStep,
  view: ClusterView,
  awaitApproval: () => Promise<void>,
  /** The version that each member must report first. The default is the run's target versions. */
  targets: Readonly<Record<NodeId, string>> = targetVersions(run.state),
): Promise<void> {
  const { group, how, to } = step;
  const record = ensureRecord(run, step, view);
  const { state, settings } = run;
  const groupNodes = state.nodes.filter((n) => n.group === group).map((n) => n.id);
  const gates = levelChangeGates(
    {
      ...step,
      from: record.from,
      versions: Object.fromEntries(Object.entries(targets).filter(([id]) => groupNodes.includes(id))),
      members: (view.groups.find((g) => g.id === group)?.nodes ?? []).map((n) => n.id),
      burnIn: state.spec.upgrade.switch.burnIn,
      capabilities: state.plan?.means,
    },
    settings,
  );
  if (!hasPassedPreconditions(record)) await passPreconditions(run, to, record, gates.preconditions);
  // Detect diverged data before requesting approval.
  await compareCopies(run);
  await awaitApproval();
  await burnIn(run, to, gates.burnIn, run.state.spec.upgrade.switch.burnIn);
  // Compare again, because the approval may have taken a day.
  await compareAndBackUp(run, `${how === 'cancel' ? 'before-cancelling' : 'before-level'}-${to}`);
  if (how === 'lower') {
    await startChange(run, undefined, (limit) => {
      pushUndo(run, { id: levelId(group), kind: 'cancel-downgrade', group });
      return act('startDowngrade', `Downgrade group ${group} to feature level ${to}`, {
        ...run.target,
        ...limit,
        to,
      });
    });
    addEvent(run, 'switch', `Downgrading group ${group} to feature level ${to}`);
  }
  if (how === 'cancel') {
    await startChange(run, undefined, (limit) =>
      act('cancelDowngrade', `Cancel the downgrade of group ${group}`, { ...run.target, ...limit }),
    );
    forgetChange(run, levelId(group));
    addEvent(run, 'switch', `Canceled the downgrade of group ${group}`);
  }
  record.clearedAt = now();
}

/**
 * Drops the undo action that cancels a downgrade. Once a node has been downgraded, only the control loop can
 * reverse it.
 */
export const commitDowngrade = (run: Run, group: string): void => forgetChange(run, levelId(group));

const levelId = (group: string): string => `feature-level/${group}`;

/** Returns the record of an earlier attempt, or creates one. */
function ensureRecord(run: Run, { group, how, to }: LevelChangeStep, view: ClusterView): SwitchRecord {
  const pending = run.state.switches.find(
    (s) => s.group === group && s.to === to && s.how === how && !isInitiated(s),
  );
  if (pending) return pending;
  const active = activeLevel(view.groups.find((g) => g.id === group));
  const { levels } = run.state.plan ?? {};
  const plannedFrom = levels?.to === to ? levels.from : levels?.to;
  // Prefer the planned level when lowering, because the cluster may not have finished raising it.
  const from = (how === 'lower' ? plannedFrom : undefined) ?? active ?? plannedFrom ?? '';
  const record: SwitchRecord = { group, from, to, how, predicates: [], nodesAtLevel: [] };
  run.state.switches.push(record);
  return record;
}

/** Returns the version that each node must reach in the run's current direction. */
export const targetVersions = ({ nodes, direction }: Run['state']): Record<NodeId, string> =>
  Object.fromEntries(nodes.map((n) => [n.id, direction === 'forward' ? n.to : n.from]));

export async function passPreconditions(
  run: Run,
  to: string,
  record: SwitchRecord,
  gates: readonly Gate[],
): Promise<void> {
  await passGates(run, { what: `the cluster is ready for feature level ${to}`, gates });
  record.predicates = gates.flatMap(({ gate }) => {
    const verdict = run.state.gates.find((g) => g.name === gate && g.node === undefined);
    return verdict ? [{ name: gate, observed: verdict.observed, at: verdict.at }] : [];
  });
}

/**
 * Waits until all nodes have been healthy for `forMs`, and then for a maintenance window. The burn-in can be
 * longer than any window, so it is not repeated after that wait.
 */
export async function burnIn(run: Run, to: string, gates: readonly Gate[], forMs: number): Promise<void> {
  const { state } = run;
  if (gates.length > 0 && state.burntIn !== state.step) {
    addEvent(
      run,
      'step',
      `Monitoring all nodes for ${duration(forMs)} before switching to feature level ${to}`,
    );
    await passGates(run, {
      what: `all nodes have been healthy for ${forMs} ms (burn-in for feature level ${to})`,
      timeoutMs: run.settings.timeouts.gate + forMs,
      gates,
    });
  }
  state.burntIn = undefined;
  try {
    await awaitWindow(run);
    await requireProof(run);
  } catch (error) {
    // The step restarts after a wait for a window. Remember that its burn-in is complete.
    if (error instanceof Deferred) state.burntIn = state.step;
    throw error;
  }
}

/**
 * Waits for all nodes to reach a permitted feature level after the last old node was upgraded or removed. A
 * timeout fails the step.
 */
export async function awaitLevel(
  run: Run,
  group: string,
  level: string | undefined,
  members?: readonly NodeId[],
): Promise<void> {
  const isUnderWay = run.state.switches.some(
    (s) => s.group === group && s.to === level && isInitiated(s) && !hasReachedAllNodes(s),
  );
  if (level === undefined || !isUnderWay) return;
  await passGates(run, {
    what: `all nodes in group ${group} reach feature level ${level}`,
    gates: groupLevelGates(group, level),
  });
  recordLevelReached(run, level, members);
}

export function recordLevelReached(
  run: Run,
  level: string,
  members: readonly NodeId[] = run.state.nodes.map((n) => n.id),
): void {
  const { state } = run;
  const at = now();
  for (const record of state.switches.filter((s) => s.to === level && !hasReachedAllNodes(s))) {
    record.at = at;
    record.nodesAtLevel = state.nodes
      .filter((n) => n.group === record.group && members.includes(n.id))
      .map((n) => n.id);
    addEvent(run, 'switch', `All nodes in group ${record.group} reached feature level ${level}`);
  }
}

/** Returns the groups whose last node is allowed to raise the feature level to `level`. */
export const approvedGroups = ({ switches }: RunState, level: string | undefined): GroupId[] =>
  switches.filter((s) => s.how === 'by-last-node' && isInitiated(s) && s.to === level).map((s) => s.group);

/** Returns `undefined` if the plan does not change the feature level. */
export const targetLevel = (state: RunState): string | undefined =>
  state.direction === 'forward' ? state.plan?.levels?.to : state.plan?.levels?.from;
