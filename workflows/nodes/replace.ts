import { type Asides, asidesOf } from '../../core/aside.js';
import { reportedVersion } from '../../core/gates/facts.js';
import { fittingGates, levelGates, replaceGates } from '../../core/gates/of-step.js';
import type { NextStep } from '../../core/kinds/rolling-upgrade/next-step.js';
import { runsLater } from '../../core/plan/version-path.js';
import type { Drained, NotAfter } from '../../core/run/activities.js';
import { duration } from '../../core/format.js';
import type { RunState } from '../../core/run/state.js';
import { type ClusterView, findNode, type NodeId, unknown, valueOf } from '../../core/view.js';
import { act } from '../engine/activities.js';
import { requireCanary, sendCanary } from '../engine/canary.js';
import { failStep, now, Overtaken } from '../engine/failure.js';
import { passGates, requirePass } from '../engine/gates.js';
import { addEvent, progressOf, recordChanges, setStatus } from '../engine/record.js';
import type { Run } from '../engine/run.js';
import {
  borrow,
  borrowSettings,
  giveBackSettings,
  type LedgerEntry,
  routingId,
  settle,
} from '../engine/saga.js';
import { begin } from '../engine/windows.js';
import { settleDowngrade } from './levels.js';

export type Replace = Extract<NextStep, { kind: 'replace' }>;

/** Take one node out, swap its software, bring it back: R-ROLL 2 to 6. Rolling back is the same with another target. */
export async function replaceNode(run: Run, step: Replace, view: ClusterView): Promise<void> {
  const { node } = step;
  progressOf(run, node).startedAt ??= now();
  // A node that has its clients back, and must change all the same, is taken out like any other.
  const isOut =
    step.resume && (isDrained(run, node) || !isReachable(view, node) || isOn(view, node, step.to));
  const seen = isOut ? view : await takeOut(run, step, view);

  const onTarget = isReachable(seen, node) && isOn(seen, node, step.to);
  if (!onTarget && step.resume) await levelOf(run, step, isReachable(seen, node));
  await (onTarget ? attach(run, step, run.settings.timeouts.start) : swap(run, step));
  await rejoin(run, step);
}

/** The nodes that stood aside when the run was planned. */
export const asidesIn = ({ state }: Run): Asides => asidesOf(state.plan?.nodes);

/** Whether the caller, and not the run, installs software or does whatever else is done to a node. */
export const isByCaller = (run: Run): boolean => run.procedure.isByCaller?.(run) === true;

const isDrained = ({ state }: Run, node: NodeId): boolean =>
  state.borrowed.some((b) => b.kind === 'routing' && b.node === node);

const isReachable = (view: ClusterView, node: NodeId): boolean =>
  valueOf(findNode(view, node)?.reachable ?? unknown('not observed')) === true;

const isOn = (view: ClusterView, node: NodeId, version: string): boolean =>
  reportedVersion(findNode(view, node)) === version;

/**
 * Take a node out of client routing, and wait until nothing is in flight and its lag is 0.
 * @param rehearse tries what will be done to it, where that is not to install software
 */
export async function takeOut(
  run: Run,
  step: Replace,
  view: ClusterView,
  rehearse?: () => Promise<void>,
): Promise<ClusterView> {
  const { settings } = run;
  const { node, to } = step;
  const seen = await passGates(run, {
    what: `${node} can be taken out of service safely`,
    node,
    gates: gatesOf(run, step).before,
  });
  if (seen?.groups.some((g) => g.primaries.includes(node))) {
    throw new Overtaken(`${node} is now the primary`);
  }
  if (rehearse) await rehearse();
  else if (!isByCaller(run)) await verifyArtifact(run, node, to);

  const window = findNode(seen ?? view, node)?.stop;
  if (window?.verdict === 'hold' && window.window) await borrowSettings(run, window.window.borrow);

  const { unbegun } = run;
  const result = await begin(run, node, (limit) => drain(run, node, limit));
  // Then its stop is what clients feel first.
  if (result === 'unnoticed' && unbegun !== undefined) run.unbegun = 'drained';
  const { draining } = gatesOf(run, step, now());
  const drained = await passGates(run, {
    what: `${node} is drained`,
    timeoutMs: settings.timeouts.drain,
    node,
    gates: draining,
  });
  setStatus(run, node, 'drained');
  return drained ?? view;
}

async function drain(run: Run, node: NodeId, limit: NotAfter): Promise<Drained> {
  setStatus(run, node, 'draining');
  const routing = isByCaller(run) ? await routingOf(run, node) : 'routed';
  // A node that others have taken out of routing stays out; but what it hands over, it may lead again.
  if (routing === 'routed' || run.state.plan?.means?.handsOver === true)
    borrowRouting(run, node, routing === 'drained');
  return act('drainNode', `Drain ${node}`, {
    ...run.target,
    ...limit,
    node,
    timeoutMs: run.settings.timeouts.drain,
  });
}

async function verifyArtifact(run: Run, node: NodeId, version: string): Promise<void> {
  const artifact = await act('verifyArtifact', `Verify that version ${version} is available on ${node}`, {
    ...run.target,
    node,
    version,
  });
  requirePass(
    run,
    artifact,
    'ARTIFACT_MISMATCH',
    `Make sure that the packages or binaries for version ${version} on ${node} match those in the plan, then retry the step.`,
  );
}

async function routingOf(run: Run, node: NodeId): Promise<'routed' | 'drained' | 'not-managed'> {
  const routing = await act('readRouting', `Check the routing state of ${node}`, { ...run.target, node });
  if (routing === 'unknown') {
    const remedy = 'Make sure that the connection pooler or load balancer is reachable, then try again.';
    failStep(
      'HOST_UNKNOWN',
      `could not determine whether the proxy routes client traffic to ${node}`,
      remedy,
      node,
    );
  }
  return routing;
}

/** @param staysOut it was out of routing before, and only gets back that it may lead */
export function borrowRouting(run: Run, node: NodeId, staysOut = false): void {
  const entry: LedgerEntry = {
    id: routingId(node),
    kind: 'routing',
    node,
    name: 'client routing',
    formerValue: staysOut ? 'drained' : 'routed',
    value: 'drained',
    giveBack: staysOut ? `make ${node} eligible for leadership again` : `re-enable client traffic to ${node}`,
  };
  borrow(run, entry, { kind: 'restore-routing', node, ...(staysOut && { staysOut }) });
}

export const gatesOf = (run: Run, step: Replace, since = '') =>
  replaceGates(
    {
      ...step,
      versions: allowedVersions(run),
      level: levelBelow(run, step.node),
      since,
      understood: run.state.plan?.understands,
    },
    run.settings,
  );

/** The feature level that the targets of this direction bring, where the plan goes between two. */
export const targetLevel = (state: RunState): string | undefined =>
  state.direction === 'forward' ? state.plan?.levels?.to : state.plan?.levels?.from;

/** The level that a node going down must be on: that of its target. */
function levelBelow(run: Run, node: NodeId): string | undefined {
  const level = targetLevel(run.state);
  return level !== undefined && runsLater(progressOf(run, node).version, level) ? level : undefined;
}

/** A node that a failure has left out of service is asked for its level before its software changes, if it answers. */
async function levelOf(run: Run, { node, group, to }: Replace, tells: boolean): Promise<void> {
  const gates = [
    ...(tells ? levelGates([node], levelBelow(run, node)) : []),
    ...fittingGates(group, to, run.state.plan?.understands),
  ];
  if (gates.length === 0) return;
  await passGates(run, { what: `the feature level allows ${node} to run version ${to}`, node, gates });
}

/** Every version that the plan lets run side by side. */
export const allowedVersions = (run: Run): string[] => [
  ...new Set(run.state.nodes.flatMap((n) => [n.from, n.to])),
];

async function swap(run: Run, step: Replace): Promise<void> {
  const { node, to } = step;
  await stop(run, node, 'upgrading');
  addEvent(run, 'step', `Stopped ${node}; installing version ${to}`, node);
  await act('installArtifact', `Install ${to} on ${node}`, { ...run.target, node, version: to });
  await startAgain(run, step);
}

/** @param status of the node from then on */
export function stop(run: Run, node: NodeId, status: 'upgrading' | 'restarting'): Promise<void> {
  const { accept, timeouts, poll } = run.settings;
  return begin(run, node, (limit) => {
    setStatus(run, node, status);
    return act('stopNode', `Stop ${node}`, {
      ...run.target,
      ...limit,
      node,
      accept,
      timeoutMs: timeouts.stop,
      pollMs: poll,
    });
  });
}

/** As a replica; a node that runs is left alone. Returns when it serves. */
export async function startAgain(run: Run, step: Replace): Promise<void> {
  const { settings } = run;
  const { node, to } = step;
  const upstream = asidesIn(run)[node]?.follows;
  addEvent(run, 'step', `Starting ${node}`, node);
  await act('startNode', `Start ${node} on version ${to}`, {
    ...run.target,
    node,
    replica: true,
    ...(upstream !== undefined && { upstream }),
  });
  await attach(run, step, settings.timeouts.start);
  await passGates(run, {
    what: `${node} is running version ${to}`,
    timeoutMs: settings.timeouts.start,
    node,
    gates: gatesOf(run, step).started,
  });
}

/**
 * Where replicas do not find their primary by themselves, a node that was started is told of it as soon as it answers: on
 * whichever version, for a caller may have installed any.
 */
export async function attach(run: Run, { node, group }: Replace, timeoutMs: number): Promise<void> {
  const { settings, state, target } = run;
  if (state.plan?.means?.attaches !== true) return;
  const gates = [{ gate: 'version-reported', node } as const];
  await passGates(run, { what: `${node} is reachable`, timeoutMs, node, gates });
  const scheduledAt = now();
  const { did } = await act(
    'settlePrimary',
    `Configure ${node} to replicate from the primary of group ${group}`,
    {
      ...target,
      group,
      leave: [node],
      pollMs: settings.poll,
      stopMs: settings.timeouts.stop,
      startMs: settings.timeouts.start,
    },
  );
  recordChanges(run, 'step', did, scheduledAt);
}

/** Bring a node back: it catches up, then gets its clients, then has to be healthy for a while. */
export async function rejoin(run: Run, step: Replace): Promise<void> {
  const { settings } = run;
  const { node } = step;
  setStatus(run, node, 'rejoining');
  await catchUp(run, step);
  if (!isByCaller(run) || isDrained(run, node)) {
    const staysOut = run.state.borrowed.some((b) => b.id === routingId(node) && b.formerValue === 'drained');
    await act('restoreNode', `Restore client routing for ${node}`, {
      ...run.target,
      node,
      ...(staysOut && { staysOut }),
    });
    settle(run, routingId(node));
  }
  if (settings.soak > 0)
    addEvent(run, 'step', `Monitoring ${node} for ${duration(settings.soak)} (soak period)`, node);
  await passGates(run, {
    what: `${node} has been healthy for ${settings.soak} ms`,
    timeoutMs: settings.timeouts.gate + settings.soak,
    node,
    gates: gatesOf(run, step).soak,
  });
  await giveBackSettings(run);
  settleDowngrade(run, step.group);
  setStatus(run, node, 'complete');
  addEvent(run, 'step', `${node} is running version ${progressOf(run, node).version ?? step.to}`, node);
}

/**
 * The node catches up with the primary, which may have moved since the node was taken out, and shows a row
 * written there. A node that has become the primary itself has nobody to receive from.
 */
export async function catchUp(run: Run, step: Replace): Promise<void> {
  const { node, group } = step;
  const { timeouts } = run.settings;
  for (;;) {
    const seen = await passGates(run, {
      what: `${node} catches up`,
      timeoutMs: timeouts.rejoin,
      node,
      gates: gatesOf(run, step).caughtUp,
    });
    const primary = seen && primaryOf(seen, group);
    if (primary === undefined || primary === node || asidesIn(run)[node]?.late) return;
    const canary = await sendCanary(run, `rejoin/${node}`, primary, [node]);
    if (canary.verdict !== 'pass') {
      // A primary that is gone has written nothing: that says nothing about the node.
      const view = await act('observeCluster', 'Check the cluster status', run.target);
      if (primaryOf(view, group) !== primary) continue;
    }
    requireCanary(run, canary, primary, node);
    return;
  }
}

const primaryOf = (view: ClusterView, group: string): NodeId | undefined =>
  view.groups.find((g) => g.id === group)?.primaries[0];
