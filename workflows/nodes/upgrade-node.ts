import { patched } from '@temporalio/workflow';
import { type SpecialReplicas, specialReplicasOf } from '../../core/special-replicas.js';
import { reportedVersion } from '../../core/gates/checks.js';
import { levelSupportGates, nodeLevelGates, nodeUpgradeGates } from '../../core/gates/step-gates.js';
import type { NextStep } from '../../core/kinds/rolling-upgrade/next-step.js';
import { hasUpgradedData } from '../../core/kinds/rolling-upgrade/undo.js';
import { mayBeLaterSeries } from '../../core/plan/version-path.js';
import type { DrainResult, NotAfter } from '../../core/run/activities.js';
import { duration } from '../../core/format.js';
import { type ClusterView, findNode, type NodeId, unknown, valueOf } from '../../core/view.js';
import { act } from '../engine/activities.js';
import { requireCanary, sendCanary } from '../engine/canary.js';
import { failStep, now, StepObsolete } from '../engine/failure.js';
import { passGates, requirePass } from '../engine/gates.js';
import { addEvent, progressOf, recordChanges, setNodeStatus } from '../engine/record.js';
import type { Run } from '../engine/run.js';
import {
  trackChange,
  overrideSettings,
  restoreSettings,
  type LedgerEntry,
  routingId,
  retentionId,
  isRouted,
  manualReturn,
  manualUndo,
  forgetChange,
  hasCompensation,
} from '../engine/saga.js';
import { startChange } from '../engine/windows.js';
import { commitDowngrade, targetLevel } from './levels.js';
import { stopRiskOf } from '../../core/gates/node-traits.js';
import { drainTransfersLeadership, replicasNeedAttaching } from './capabilities.js';
import { ensureProbe } from '../engine/safeguards.js';
import { hasTemplate, passOrchestratorGate, selectVersion } from './template.js';
import { acceptedRisks } from './accepted-risks.js';
import { checkNodeFacts, verifyRestart } from '../engine/node-facts.js';

/*
 * Upgrades one replica in place (the stored step name is `replace`). The node's status advances through
 * `pending`, `draining`, `drained`, `upgrading`, `rejoining` (catch up, restore traffic, and stay healthy for
 * the soak period) and `complete`.
 */

export type NodeStep = Extract<NextStep, { kind: 'replace' }>;

/**
 * Brings a node to `step.to`, which is the previous version in a rollback. Resumes a partial upgrade if
 * `step.resume` is set. See R-ROLL 2 to 6 in test/RULES.md.
 */
export async function upgradeNode(run: Run, step: NodeStep, view: ClusterView): Promise<void> {
  const { node } = step;
  progressOf(run, node).startedAt ??= now();
  if (hasTemplate(run, node) && !runsVersion(view, node, step.to)) await selectVersion(run, node, step.to);
  // A resumed step must drain again if the node serves clients and still needs a version change.
  const skipsDrain =
    step.resume && (isDrained(run, node) || !isReachable(view, node) || runsVersion(view, node, step.to));
  const latest = skipsDrain ? view : await takeOutOfService(run, step, view);

  const onTarget = isReachable(latest, node) && runsVersion(latest, node, step.to);
  if (!onTarget && step.resume) await requireCompatibleLevel(run, step, isReachable(latest, node));
  if (!onTarget) requireReversible(run, node);
  await (onTarget ? attachToPrimary(run, step, run.settings.timeouts.start) : reinstall(run, step));
  await rejoin(run, step);
}

/** A rollback request is validated against an earlier observation, so each of its steps checks again. */
export function requireReversible(run: Run, node: NodeId): void {
  const progress = progressOf(run, node);
  if (run.state.direction === 'forward' || !hasUpgradedData(run.state, progress)) return;
  if (!patched('rollback-checks-data')) return;
  failStep(
    'STUCK',
    `cannot roll back ${node}, because version ${progress.from} cannot run on the data that version ${progress.to} has written`,
    `Abort the run, and start the upgrade to ${progress.to} again.`,
    node,
  );
}

export const plannedSpecialReplicas = ({ state }: Run): SpecialReplicas =>
  specialReplicasOf(state.plan?.nodes);

export const isMaintainedExternally = (run: Run): boolean => run.procedure.isByCaller?.(run) === true;

const drainRecord = ({ state }: Run, node: NodeId) => state.borrowed.find((b) => b.id === routingId(node));

const isDrained = (run: Run, node: NodeId): boolean => drainRecord(run, node) !== undefined;

const isReachable = (view: ClusterView, node: NodeId): boolean =>
  valueOf(findNode(view, node)?.reachable ?? unknown('not observed')) === true;

const runsVersion = (view: ClusterView, node: NodeId, version: string): boolean =>
  reportedVersion(findNode(view, node)) === version;

/**
 * Drains a node once that is safe, and waits until it has no requests in flight and no lag. Returns the
 * latest observation.
 * @param preflight Replaces the default preflight check, which verifies the packages to install.
 */
export async function takeOutOfService(
  run: Run,
  step: NodeStep,
  view: ClusterView,
  preflight?: () => Promise<void>,
): Promise<ClusterView> {
  const { settings } = run;
  const { node, to } = step;
  const isRecreated = hasTemplate(run, node) && !isMaintainedExternally(run);
  if (isRecreated) await passOrchestratorGate(run, node, 'eviction-allowed');
  const latest = await passGates(run, {
    what: `${node} can be taken out of service safely`,
    node,
    gates: nodeGates(run, step).before,
  });
  if (latest?.groups.some((g) => g.primaries.includes(node))) {
    // After a failover, the control loop must select a different step. This is not a failure.
    throw new StepObsolete(`${node} is now the primary`);
  }
  if (preflight) await preflight();
  else if (!isMaintainedExternally(run)) await verifyArtifact(run, node, to);
  await checkNodeFacts(run, node);

  // The probe does not survive the loss of its worker's pod.
  if (isRecreated && hasCompensation(run, 'probe'))
    await ensureProbe(run, 'Ensure that the write probe is running');
  await overrideSettingsForStop(run, node, latest ?? view);

  const { deferrable } = run;
  const result = await startChange(run, node, (limit) => drain(run, node, limit));
  // The drain did not affect clients, so the stop must check the maintenance window again.
  if (result === 'unnoticed' && deferrable !== undefined) run.deferrable = 'drained';
  const { draining } = nodeGates(run, step, now());
  const drained = await passGates(run, {
    what: `${node} is drained`,
    timeoutMs: settings.timeouts.drain,
    node,
    gates: draining,
  });
  setNodeStatus(run, node, 'drained');
  return drained ?? view;
}

async function startRetention(run: Run, node: NodeId): Promise<void> {
  const undo = { kind: 'release-retention' } as const;
  const name = 'WAL retention for a stopped node';
  trackChange(
    run,
    { id: retentionId, kind: 'retention', name, value: 'on', giveBack: manualUndo(undo) },
    undo,
  );
  const scheduledAt = now();
  const changes = await act('startRetention', `Retain WAL for ${node}`, { ...run.target, node });
  recordChanges(run, 'step', changes, scheduledAt);
}

/**
 * Retains the WAL that the node will need, and temporarily overrides the settings, such as synchronous replication,
 * that need the node to be running.
 */
export async function overrideSettingsForStop(run: Run, node: NodeId, view: ClusterView): Promise<void> {
  if (view.needsRetention && patched('wal-is-retained')) await startRetention(run, node);
  const { borrow: overrides } = stopRiskOf(findNode(view, node)) ?? {};
  if (overrides) await overrideSettings(run, overrides);
}

async function drain(run: Run, node: NodeId, limit: NotAfter): Promise<DrainResult> {
  setNodeStatus(run, node, 'draining');
  const routing = isMaintainedExternally(run) ? await readRouting(run, node) : 'routed';
  // A node that was drained externally stays drained afterward, but must become eligible for leadership
  // again.
  if (routing === 'routed' || drainTransfersLeadership(run))
    trackDrain(run, node, { staysDrained: routing === 'drained' });
  return act('drainNode', `Drain ${node}`, {
    ...run.target,
    ...limit,
    node,
    timeoutMs: run.settings.timeouts.drain,
  });
}

export async function verifyArtifact(run: Run, node: NodeId, version: string): Promise<void> {
  const artifact = await act('verifyArtifact', `Verify that version ${version} is available on ${node}`, {
    ...run.target,
    ...acceptedRisks(run),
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

export async function readRouting(run: Run, node: NodeId): Promise<'routed' | 'drained' | 'not-managed'> {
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

/**
 * Even without a proxy, the record marks the node as out of service, and the undo action verifies its health.
 * If the node was already drained (`staysDrained`), the undo action restores only its eligibility for
 * leadership.
 */
export function trackDrain(run: Run, node: NodeId, { staysDrained = false } = {}): void {
  const entry: LedgerEntry = {
    id: routingId(node),
    kind: 'routing',
    node,
    name: isRouted(run) ? 'client routing' : 'service',
    formerValue: staysDrained ? 'drained' : 'routed',
    value: 'drained',
    giveBack: manualReturn(run, node, staysDrained),
  };
  trackChange(run, entry, { kind: 'restore-routing', node, ...(staysDrained && { staysOut: true }) });
}

/** `since` is the time of the drain, which only the `draining` gates need. */
export const nodeGates = (run: Run, step: NodeStep, since = '') =>
  nodeUpgradeGates(
    {
      ...step,
      versions: allowedVersions(run),
      level: downgradeLevel(run, step.node),
      since,
      supportedLevels: run.state.plan?.understands,
    },
    run.settings,
  );

/**
 * Returns the feature level required before a node is downgraded, or `undefined` if the node is not ahead of
 * that level.
 */
function downgradeLevel(run: Run, node: NodeId): string | undefined {
  const level = targetLevel(run.state);
  return level !== undefined && mayBeLaterSeries(progressOf(run, node).version, level) ? level : undefined;
}

/**
 * Checks that the feature level allows the target version when a step is resumed. The node's own level is
 * checked only if it is reachable.
 */
async function requireCompatibleLevel(
  run: Run,
  { node, group, to }: NodeStep,
  reachable: boolean,
): Promise<void> {
  const gates = [
    ...(reachable ? nodeLevelGates([node], downgradeLevel(run, node)) : []),
    ...levelSupportGates(group, to, run.state.plan?.understands),
  ];
  if (gates.length === 0) return;
  await passGates(run, { what: `the feature level allows ${node} to run version ${to}`, node, gates });
}

/** Returns the versions that may run concurrently according to the plan. */
export const allowedVersions = (run: Run): string[] => [
  ...new Set(run.state.nodes.flatMap((n) => [n.from, n.to])),
];

async function reinstall(run: Run, step: NodeStep): Promise<void> {
  const { node, to } = step;
  await stopNode(run, node, 'upgrading');
  if (!hasTemplate(run, node)) {
    addEvent(run, 'step', `Stopped ${node}; installing version ${to}`, node);
    await act('installArtifact', `Install ${to} on ${node}`, { ...run.target, node, version: to });
  }
  await startReplica(run, step);
}

export function stopNode(run: Run, node: NodeId, status: 'upgrading' | 'restarting'): Promise<void> {
  const { accept, timeouts, poll } = run.settings;
  return startChange(run, node, (limit) => {
    setNodeStatus(run, node, status);
    progressOf(run, node).lag = undefined;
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

export async function startReplica(run: Run, step: NodeStep): Promise<void> {
  const { settings } = run;
  const { node, to } = step;
  const upstream = plannedSpecialReplicas(run)[node]?.follows;
  addEvent(run, 'step', `Starting ${node}`, node);
  await act('startNode', `Start ${node} on version ${to}`, {
    ...run.target,
    node,
    replica: true,
    ...(upstream !== undefined && { upstream }),
  });
  await attachToPrimary(run, step, settings.timeouts.start);
  await passGates(run, {
    what: `${node} is running version ${to}`,
    timeoutMs: settings.timeouts.start,
    node,
    gates: nodeGates(run, step).started,
  });
}

/**
 * Points a started node at the primary, if the system's replicas do not find it automatically. Any version is
 * accepted, because the software may have been installed externally.
 */
export async function attachToPrimary(run: Run, { node, group }: NodeStep, timeoutMs: number): Promise<void> {
  const { settings, target } = run;
  if (!replicasNeedAttaching(run)) return;
  const gates = [{ gate: 'version-reported', node } as const];
  await passGates(run, { what: `${node} is reachable`, timeoutMs, node, gates });
  const scheduledAt = now();
  const { did: changes } = await act(
    'settlePrimary',
    run.state.plan?.means?.unseals
      ? `Ensure that ${node} is unsealed`
      : `Configure ${node} to replicate from the primary of group ${group}`,
    {
      ...target,
      group,
      leave: [node],
      pollMs: settings.poll,
      stopMs: settings.timeouts.stop,
      startMs: settings.timeouts.start,
    },
  );
  recordChanges(run, 'step', changes, scheduledAt);
}

/**
 * Waits for a node to catch up, restores its client traffic, monitors it for the soak period, and restores
 * overridden settings.
 */
export async function rejoin(run: Run, step: NodeStep): Promise<void> {
  const { settings } = run;
  const { node } = step;
  setNodeStatus(run, node, 'rejoining');
  await catchUp(run, step);
  // The plan does not say what an operator or external tool changes.
  if (!isMaintainedExternally(run)) await verifyRestart(run, node);
  // After external maintenance, revert only a drain that this run recorded.
  if (!isMaintainedExternally(run) || isDrained(run, node)) {
    const staysDrained = drainRecord(run, node)?.formerValue === 'drained';
    await act('restoreNode', `Return ${node} to service`, {
      ...run.target,
      node,
      ...(staysDrained && { staysOut: true }),
    });
    forgetChange(run, routingId(node));
  }
  if (settings.soak > 0)
    addEvent(run, 'step', `Monitoring ${node} for ${duration(settings.soak)} (soak period)`, node);
  await passGates(run, {
    what: `${node} has been healthy for ${settings.soak} ms`,
    timeoutMs: settings.timeouts.gate + settings.soak,
    node,
    gates: nodeGates(run, step).soak,
  });
  await restoreSettings(run);
  // If this is a downgrade, a node now runs the older version, so cleanup must no longer cancel it.
  commitDowngrade(run, step.group);
  setNodeStatus(run, node, 'complete');
  addEvent(run, 'step', `${node} is running version ${progressOf(run, node).version ?? step.to}`, node);
}

/** The canary is skipped for a delayed replica and for a node that has become the primary. */
export async function catchUp(run: Run, step: NodeStep): Promise<void> {
  const { node, group } = step;
  const { timeouts } = run.settings;
  for (;;) {
    const latest = await passGates(run, {
      what: `${node} catches up`,
      timeoutMs: timeouts.rejoin,
      node,
      gates: nodeGates(run, step).caughtUp,
    });
    const primary = latest && primaryOf(latest, group);
    const isDelayed = plannedSpecialReplicas(run)[node]?.late === true;
    if (primary === undefined || primary === node || isDelayed) return;
    const canary = await sendCanary(run, `rejoin/${node}`, primary, [node]);
    if (canary.verdict !== 'pass') {
      // If the primary changed, the missing canary says nothing about this node, so try again.
      const view = await act('observeCluster', 'Check the cluster status', run.target);
      if (primaryOf(view, group) !== primary) continue;
    }
    requireCanary(run, canary, primary, node);
    return;
  }
}

const primaryOf = (view: ClusterView, group: string): NodeId | undefined =>
  view.groups.find((g) => g.id === group)?.primaries[0];
