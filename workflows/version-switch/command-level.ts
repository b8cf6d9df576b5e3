import type { Gate } from '../../core/gates/gate.js';
import { activeLevel, levelSince } from '../../core/gates/levels.js';
import { commandGates } from '../../core/gates/of-step.js';
import type { NotAfter } from '../../core/run/activities.js';
import type { SwitchRecord, SwitchRunState } from '../../core/run/state.js';
import type { ClusterView } from '../../core/view.js';
import { act, actPatiently } from '../engine/activities.js';
import { now, Overtaken } from '../engine/failure.js';
import { passGates } from '../engine/gates.js';
import { addEvent, remember } from '../engine/record.js';
import { checkInterrupt, type Run } from '../engine/run.js';
import { compareCopies, runProbe, saveAndCompare } from '../engine/safeguards.js';
import { push, settle } from '../engine/saga.js';
import { begin } from '../engine/windows.js';
import { burnIn, latch, levelReached } from '../nodes/levels.js';

export type SwitchRun = Run<SwitchRunState>;
type LevelChange = Pick<SwitchRecord, 'from' | 'to'>;

/** Whether the entry of this level is committed; not whether every node has followed it. */
export const isOn = ({ groups }: ClusterView, level: string): boolean =>
  groups.every((g) => activeLevel(g) === level);

/** A group that others have brought to none of these feature levels. */
export const whyLevelUnexpected = (
  { groups }: ClusterView,
  levels: readonly string[],
): string | undefined => {
  const stray = groups.find((g) => !levels.includes(activeLevel(g) ?? levels[0] ?? ''));
  return stray && `group ${stray.id} is at feature level ${activeLevel(stray) ?? ''}`;
};

/**
 * R-SWITCH 1 and 2: predicates, approval, burn-in, the predicates once more; then one command for the whole cluster, and every
 * node on the feature level that it has brought.
 */
export async function commandLevel(
  run: SwitchRun,
  { from, to }: LevelChange,
  view: ClusterView,
  approval: () => Promise<void>,
): Promise<void> {
  const { state, settings } = run;
  const { plan, spec } = state;
  const forward = state.direction === 'forward';
  const holdMs = forward ? spec.versionSwitch.burnIn : 0;
  const steps = view.groups
    .filter((g) => activeLevel(g) !== to)
    .map(({ id: group, nodes }) => ({
      record: recordOf(state, { group, from, to }),
      gates: commandGates(
        {
          group,
          from: forward ? from : undefined,
          to,
          members: nodes.map((n) => n.id),
          burnIn: holdMs,
          means: plan?.means,
        },
        settings,
      ),
    }));
  const allGates = (phase: 'predicates' | 'burning' | 'reached'): Gate[] =>
    steps.flatMap((step): Gate[] => step.gates[phase]);
  for (const { record, gates } of steps) {
    if (record.predicates.length === 0) await latch(run, to, record, gates.predicates);
  }
  // Copies that differ are found before anybody is asked to approve.
  await compareCopies(run);
  await approval();
  await burnIn(run, to, allGates('burning'), holdMs);
  await saveAndCompare(run, `before-level-${to}`);
  // Without the probe nobody would measure what clients see of the change.
  if (forward && settings.probe.enabled) await runProbe(run, 'Ensure that the write probe is running');
  await lookOnceMore(run, { from, to }, allGates('predicates'));

  // From here on a request to roll back has to know that the feature level may have changed.
  checkInterrupt(run);
  await begin(run, undefined, (limit) => {
    if (forward && plan?.pointOfNoReturn === undefined)
      push(run, { id: levelId, kind: 'restore-level', level: from });
    for (const { record } of steps) record.clearedAt = now();
    return command(run, { from, to }, limit);
  });
  // A committed entry has no half that could be left: from now on the loop itself goes on or back.
  settle(run, levelId);
  addEvent(run, 'switch', `Committed the switch to feature level ${to}`);
  const seen = await passGates(run, {
    what: `all nodes reach feature level ${to}`,
    gates: allGates('reached'),
  });
  if (seen) reached(run, to, seen);
}

const levelId = 'feature-level';

function recordOf(state: SwitchRunState, levels: Pick<SwitchRecord, 'group' | 'from' | 'to'>): SwitchRecord {
  const open = state.switches.find(
    (s) => s.group === levels.group && s.to === levels.to && s.clearedAt === undefined && s.at === undefined,
  );
  if (open) return open;
  const record: SwitchRecord = { ...levels, how: 'by-command', predicates: [], nodesAtLevel: [] };
  state.switches.push(record);
  return record;
}

/** An approval may come a day after it was asked for: others may have changed the level by then. */
async function lookOnceMore(
  run: SwitchRun,
  { from, to }: LevelChange,
  gates: readonly Gate[],
): Promise<void> {
  const view = await act('observeCluster', 'Check the cluster status before the version switch', run.target);
  remember(run, view);
  const stray = isOn(view, to)
    ? `the cluster is already at feature level ${to}`
    : whyLevelUnexpected(view, [from, to]);
  if (stray !== undefined) throw new Overtaken(`${stray} because of a change made outside this run`);
  const what = `the cluster passes the final checks before switching to feature level ${to}`;
  await passGates(run, { what, gates });
}

/** A command that has failed may have taken effect all the same: the cluster says so, and not the reply. */
async function command(run: SwitchRun, { from, to }: LevelChange, limit: NotAfter): Promise<void> {
  try {
    await actPatiently('changeLevel', `Switch the feature level from ${from} to ${to}`, {
      ...run.target,
      ...limit,
      to,
    });
  } catch (error) {
    const view = await act('observeCluster', 'Check whether the version switch took effect', run.target);
    remember(run, view);
    if (isOn(view, to)) return;
    if (isOn(view, from)) settle(run, levelId);
    // Of several groups some may have changed.
    const unchanged = view.groups.filter((g) => activeLevel(g) === from).map((g) => g.id);
    for (const record of run.state.switches)
      if (record.to === to && record.at === undefined && unchanged.includes(record.group))
        delete record.clearedAt;
    throw error;
  }
}

/** Record that every node has just been seen on the feature level. */
export function reached(run: SwitchRun, level: string, view: ClusterView): void {
  levelReached(run, level);
  for (const record of run.state.switches.filter((s) => s.to === level)) {
    const group = view.groups.find((g) => g.id === record.group);
    record.position ??= group && levelSince(group);
  }
  for (const node of run.state.nodes) node.status = 'complete';
}
