import type { Gate } from '../../core/gates/gate.js';
import { activeLevel } from '../../core/gates/levels.js';
import { activeGates, switchGates } from '../../core/gates/of-step.js';
import type { NextStep } from '../../core/kinds/rolling-upgrade/next-step.js';
import type { RunState, SwitchRecord, UpgradeRunState } from '../../core/run/state.js';
import { duration } from '../../core/format.js';
import type { ClusterView, GroupId, NodeId } from '../../core/view.js';
import { act } from '../engine/activities.js';
import { Deferred, now } from '../engine/failure.js';
import { passGates } from '../engine/gates.js';
import { addEvent } from '../engine/record.js';
import type { Run } from '../engine/run.js';
import { compareCopies, saveAndCompare } from '../engine/safeguards.js';
import { push, settle } from '../engine/saga.js';
import { awaitWindow, begin } from '../engine/windows.js';

type Switch = Extract<NextStep, { kind: 'switch' }>;

/**
 * R-SWITCH: predicates, then the approval, then the burn-in; only then the feature level may change. Where
 * the last node changes it, this clears the replacement of that node, and does nothing more.
 */
export async function switchLevel(
  run: Run<UpgradeRunState>,
  step: Switch,
  view: ClusterView,
  approval: () => Promise<void>,
  /** What each member is to report before; default: what the run brings every node to. */
  targets: Readonly<Record<NodeId, string>> = targetsOf(run.state),
): Promise<void> {
  const { group, how, to } = step;
  const record = recordOf(run, step, view);
  const { state, settings } = run;
  const gates = switchGates(
    {
      group,
      how,
      to,
      from: record.from,
      last: step.last,
      versions: Object.fromEntries(Object.entries(targets).filter(([id]) => groupOf(state, id) === group)),
      members: (view.groups.find((g) => g.id === group)?.nodes ?? []).map((n) => n.id),
      burnIn: how === 'by-last-node' ? run.state.spec.upgrade.switch.burnIn : 0,
      means: state.plan?.means,
    },
    settings,
  );
  if (record.predicates.length === 0) await latch(run, to, record, gates.predicates);
  // Copies that differ are found before anybody is asked to approve.
  await compareCopies(run);
  await approval();
  await burnIn(run, to, gates.burning, run.state.spec.upgrade.switch.burnIn);
  // Copies are compared again at the last moment: the approval may have taken a day.
  await saveAndCompare(run, `${how === 'cancel' ? 'before-cancelling' : 'before-level'}-${to}`);
  if (how === 'lower') {
    await begin(run, undefined, (limit) => {
      push(run, { id: levelId(group), kind: 'cancel-downgrade', group });
      return act('startDowngrade', `Downgrade group ${group} to feature level ${to}`, {
        ...run.target,
        ...limit,
        to,
      });
    });
    addEvent(run, 'switch', `Downgrading group ${group} to feature level ${to}`);
  }
  if (how === 'cancel') {
    await begin(run, undefined, (limit) =>
      act('cancelDowngrade', `Cancel the downgrade of group ${group}`, { ...run.target, ...limit }),
    );
    settle(run, levelId(group));
    addEvent(run, 'switch', `Canceled the downgrade of group ${group}`);
  }
  record.clearedAt = now();
}

/** A node on the lower level has been replaced: from now on the loop itself goes on or back. */
export const settleDowngrade = (run: Run, group: string): void => settle(run, levelId(group));

const levelId = (group: string): string => `feature-level/${group}`;

function recordOf(run: Run, { group, how, to }: Switch, view: ClusterView): SwitchRecord {
  const open = run.state.switches.find(
    (s) => s.group === group && s.to === to && s.how === how && s.clearedAt === undefined,
  );
  if (open) return open;
  const active = activeLevel(view.groups.find((g) => g.id === group));
  const { levels } = run.state.plan ?? {};
  const other = levels?.to === to ? levels.from : levels?.to;
  // A feature level that is to be lowered may still be on its way up.
  const from = (how === 'lower' ? other : undefined) ?? active ?? other ?? '';
  const record: SwitchRecord = { group, from, to, how, predicates: [], nodesAtLevel: [] };
  run.state.switches.push(record);
  return record;
}

/** Returns the version that each node must reach in the run's current direction. */
export const targetsOf = ({ nodes, direction }: Run['state']): Record<NodeId, string> =>
  Object.fromEntries(nodes.map((n) => [n.id, direction === 'forward' ? n.to : n.from]));

/** Each predicate is kept with what was seen when it became true. */
export async function latch(
  run: Run,
  to: string,
  record: SwitchRecord,
  gates: readonly Gate[],
): Promise<void> {
  await passGates(run, { what: `the cluster is ready for feature level ${to}`, gates });
  record.predicates = gates.flatMap(({ gate }) => {
    const seen = run.state.gates.find((g) => g.name === gate && g.node === undefined);
    return seen ? [{ name: gate, observed: seen.observed, at: seen.at }] : [];
  });
}

const groupOf = ({ nodes }: Run['state'], id: NodeId): string | undefined =>
  nodes.find((n) => n.id === id)?.group;

/** Every node has to be healthy for so long; then the window is waited for. A burn-in may be longer than any window. */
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
  } catch (error) {
    if (error instanceof Deferred) state.burntIn = state.step;
    throw error;
  }
}

/** The last node has changed, or gone: the feature level that was cleared must come up on every node, or the step has failed. */
export async function awaitLevel(
  run: Run,
  group: string,
  level: string | undefined,
  members?: readonly NodeId[],
): Promise<void> {
  const cleared = run.state.switches.some(
    (s) => s.group === group && s.to === level && s.clearedAt !== undefined && s.at === undefined,
  );
  if (level === undefined || !cleared) return;
  await passGates(run, {
    what: `all nodes in group ${group} reach feature level ${level}`,
    gates: activeGates(group, level),
  });
  levelReached(run, level, members);
}

/** Record that every member has just been seen on the feature level. */
export function levelReached(
  run: Run,
  level: string,
  members: readonly NodeId[] = run.state.nodes.map((n) => n.id),
): void {
  const { state } = run;
  const at = now();
  for (const record of state.switches.filter((s) => s.to === level && s.at === undefined)) {
    record.at = at;
    record.nodesAtLevel = state.nodes
      .filter((n) => n.group === record.group && members.includes(n.id))
      .map((n) => n.id);
    addEvent(run, 'switch', `All nodes in group ${record.group} reached feature level ${level}`);
  }
}

/** Returns the groups whose last node is allowed to raise the feature level to `level`. */
export const clearedGroups = ({ switches }: RunState, level: string | undefined): GroupId[] =>
  switches
    .filter((s) => s.how === 'by-last-node' && s.clearedAt !== undefined && s.to === level)
    .map((s) => s.group);
