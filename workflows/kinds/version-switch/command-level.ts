import type { Gate } from '../../../core/gates/gate.js';
import { activeLevel, levelSince } from '../../../core/gates/levels.js';
import type { NotAfter } from '../../../core/run/activities.js';
import type { SwitchRecord } from '../../../core/run/state.js';
import type { SwitchRunState } from '../../../core/kinds/version-switch/types.js';
import type { ClusterView } from '../../../core/view.js';
import { act, actPersistently } from '../../engine/activities.js';
import { now, StepObsolete } from '../../engine/failure.js';
import { passGates } from '../../engine/gates.js';
import { addEvent, recordView } from '../../engine/record.js';
import { checkInterrupt, type Run } from '../../engine/run.js';
import { compareCopies, ensureProbe, compareAndBackUp } from '../../engine/safeguards.js';
import { pushUndo, forgetChange } from '../../engine/saga.js';
import { startChange } from '../../engine/windows.js';
import {
  burnIn,
  passPreconditions,
  recordLevelReached,
  hasPassedPreconditions,
  hasReachedAllNodes,
  isInitiated,
} from '../../nodes/levels.js';
import { levelCommandGates } from '../../../core/gates/level-change-gates.js';

/*
 * Each replication group has a record in `state.switches` that survives retries. The undo action
 * `restore-level` exists only while the outcome of a reversible forward command is unknown.
 */

export type SwitchRun = Run<SwitchRunState>;
type LevelChange = Pick<SwitchRecord, 'from' | 'to'>;

/** Returns whether every group has committed the level. Individual nodes may not have applied it yet. */
export const isAtLevel = ({ groups }: ClusterView, level: string): boolean =>
  groups.every((g) => activeLevel(g) === level);

export const whyLevelUnexpected = (
  { groups }: ClusterView,
  levels: readonly string[],
): string | undefined => {
  // A group whose level is unknown does not count as unexpected.
  const group = groups.find((g) => !levels.includes(activeLevel(g) ?? levels[0] ?? ''));
  return group && `group ${group.id} is at feature level ${activeLevel(group) ?? ''}`;
};

/**
 * Checks the preconditions, waits for approval and the burn-in period, takes a backup, and checks again. It
 * then issues one command for the whole cluster and waits for every node to reach the level. See R-SWITCH 1
 * and 2 in test/RULES.md.
 */
export async function switchByCommand(
  run: SwitchRun,
  { from, to }: LevelChange,
  view: ClusterView,
  awaitApproval: () => Promise<void>,
): Promise<void> {
  const { state, settings } = run;
  const { plan, spec } = state;
  const forward = state.direction === 'forward';
  const burnInMs = forward ? spec.versionSwitch.burnIn : 0;
  const change = { from: forward ? from : undefined, to, burnIn: burnInMs, capabilities: plan?.means };
  const steps = view.groups
    .filter((g) => activeLevel(g) !== to)
    .map(({ id: group, nodes }) => ({
      record: ensureRecord(state, { group, from, to }),
      gates: levelCommandGates({ ...change, group, members: nodes.map((n) => n.id) }, settings),
    }));
  const allGates = (phase: 'preconditions' | 'burnIn' | 'reached'): Gate[] =>
    steps.flatMap((step): Gate[] => step.gates[phase]);
  for (const { record, gates } of steps) {
    if (!hasPassedPreconditions(record)) await passPreconditions(run, to, record, gates.preconditions);
  }
  // Detect diverged data before requesting approval.
  await compareCopies(run);
  await awaitApproval();
  await burnIn(run, to, allGates('burnIn'), burnInMs);
  await compareAndBackUp(run, `before-level-${to}`);
  // The write probe measures how the change affects clients.
  if (forward && settings.probe.enabled) await ensureProbe(run, 'Ensure that the write probe is running');
  await recheck(run, { from, to }, allGates('preconditions'));

  // Apply a pending request now. Once `clearedAt` is set, a rollback must assume that the level has changed.
  checkInterrupt(run);
  await startChange(run, undefined, (limit) => {
    if (forward && plan?.pointOfNoReturn === undefined)
      pushUndo(run, { id: levelId, kind: 'restore-level', level: from });
    for (const { record } of steps) record.clearedAt = now();
    return issueCommand(run, { from, to }, limit);
  });
  // The change is committed atomically, so drop the undo action. A rollback now goes through the control
  // loop.
  forgetChange(run, levelId);
  addEvent(run, 'switch', `Committed the switch to feature level ${to}`);
  const latest = await passGates(run, {
    what: `all nodes reach feature level ${to}`,
    gates: allGates('reached'),
  });
  if (latest) recordSwitchComplete(run, to, latest);
}

const levelId = 'feature-level';

function ensureRecord(
  state: SwitchRunState,
  levels: Pick<SwitchRecord, 'group' | 'from' | 'to'>,
): SwitchRecord {
  const pending = state.switches.find(
    (s) => s.group === levels.group && s.to === levels.to && !isInitiated(s) && !hasReachedAllNodes(s),
  );
  if (pending) return pending;
  const record: SwitchRecord = { ...levels, how: 'by-command', predicates: [], nodesAtLevel: [] };
  state.switches.push(record);
  return record;
}

/** Repeats the checks, because the level may have been changed externally during the wait for approval. */
async function recheck(run: SwitchRun, { from, to }: LevelChange, gates: readonly Gate[]): Promise<void> {
  const view = await act('observeCluster', 'Check the cluster status before the version switch', run.target);
  recordView(run, view);
  const reason = isAtLevel(view, to)
    ? `the cluster is already at feature level ${to}`
    : whyLevelUnexpected(view, [from, to]);
  if (reason !== undefined) throw new StepObsolete(`${reason} because of a change made outside this run`);
  const what = `the cluster passes the final checks before switching to feature level ${to}`;
  await passGates(run, { what, gates });
}

/** After an error, observes the cluster, because the command may still have taken effect. */
async function issueCommand(run: SwitchRun, { from, to }: LevelChange, limit: NotAfter): Promise<void> {
  try {
    await actPersistently('changeLevel', `Switch the feature level from ${from} to ${to}`, {
      ...run.target,
      ...limit,
      to,
    });
  } catch (error) {
    const view = await act('observeCluster', 'Check whether the version switch took effect', run.target);
    recordView(run, view);
    if (isAtLevel(view, to)) return;
    if (isAtLevel(view, from)) forgetChange(run, levelId);
    // Some groups may have changed, so reset only the records of those that did not.
    const unchanged = view.groups.filter((g) => activeLevel(g) === from).map((g) => g.id);
    for (const record of run.state.switches)
      if (record.to === to && !hasReachedAllNodes(record) && unchanged.includes(record.group))
        delete record.clearedAt;
    throw error;
  }
}

export function recordSwitchComplete(run: SwitchRun, level: string, view: ClusterView): void {
  recordLevelReached(run, level);
  for (const record of run.state.switches.filter((s) => s.to === level)) {
    const group = view.groups.find((g) => g.id === record.group);
    record.position ??= group && levelSince(group);
  }
  for (const node of run.state.nodes) node.status = 'complete';
}
