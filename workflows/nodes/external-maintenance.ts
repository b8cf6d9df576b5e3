import { condition } from '@temporalio/workflow';
import type { TemporaryChange } from '../../core/run/ledger.js';
import { currentFailure } from '../../core/run/status.js';
import type { ClusterView, NodeId } from '../../core/view.js';
import { withOnly } from '../../core/with-only.js';
import { act } from '../engine/activities.js';
import { Interrupted, now } from '../engine/failure.js';
import { passGates } from '../engine/gates.js';
import { pinIdentities, unpinIdentities } from '../engine/identities.js';
import { addEvent, progressOf, setNodeStatus } from '../engine/record.js';
import type { Run } from '../engine/run.js';
import { awaitRejoinRequest } from '../engine/waits.js';
import { trackChange, isInLedger, routingId, dropUndo } from '../engine/saga.js';
import { startChange } from '../engine/windows.js';
import {
  attachToPrimary,
  nodeGates,
  rejoin,
  type NodeStep,
  takeOutOfService,
  plannedSpecialReplicas,
} from './upgrade-node.js';
import { drainTransfersLeadership } from './capabilities.js';
import type { NodeProgress } from '../../core/run/state.js';
import { checkReload } from '../engine/node-facts.js';

/*
 * Hands a drained node to the caller (an operator or external tool) for maintenance, and returns it to
 * service after `rollgate rejoin`. Node drains use this module, as do upgrades in which the caller installs
 * the software.
 *
 *   period                                withCaller  drain in the ledger  undone automatically
 *   drained                               unset       yes                  yes
 *   after handOver, or a failed rejoin    set         yes                  no
 *   `rejoin` has restored client traffic  set         no                   -
 *   back in service                       unset       no                   -
 */

const retryMs = 10_000;

/**
 * Hands a node to the caller. The node may stay down indefinitely, so its routing and overridden settings are
 * no longer restored automatically when the run ends.
 */
export function handOver(run: Run, node: NodeId): void {
  progressOf(run, node).withCaller = now();
  for (const { id } of drainChanges(run, node)) dropUndo(run, id);
}

export const isUnderMaintenance = (node: NodeProgress): boolean => node.withCaller !== undefined;

/** Returns the temporary setting and routing changes that allow the node to be down. */
const drainChanges = ({ state }: Run, node: NodeId): TemporaryChange[] =>
  state.borrowed.filter((b) => b.kind === 'setting' || b.id === routingId(node));

/**
 * Waits for the `rejoin` request and returns the node to service. After a failure, the node remains with the
 * caller.
 * @param check An additional check to run before client traffic is restored.
 */
export async function rejoinAfterMaintenance(
  run: Run,
  step: NodeStep,
  check: () => Promise<void> = () => Promise.resolve(),
): Promise<void> {
  const { node } = step;
  const { status } = progressOf(run, node);
  const changes = drainChanges(run, node);
  // A failed rejoin may have restored client traffic. Drain the node before the caller can stop it again.
  try {
    const failure = currentFailure(run.state);
    // `checkReload` precedes every change, and overriding a setting again would cause the reload that it rejected.
    if (failure && failure.code !== 'CANDIDATE_DIFFERS')
      for (const change of changes) await reapplyChange(run, node, change);
  } catch (error) {
    // Delay here, because the control loop retries immediately.
    await condition(() => run.interrupt !== undefined, retryMs);
    throw error;
  }
  // The caller may replace the host. The data must still belong to this cluster.
  const returning = withOnly(run.target.cluster, [node]);
  unpinIdentities(run, returning, 'host');
  await awaitRejoinRequest(run, node);
  try {
    await attachToPrimary(run, step, run.settings.timeouts.rejoin);
    await check();
    const special = plannedSpecialReplicas(run);
    await checkReload(
      run,
      run.state.nodes.flatMap(({ id, group }) => (group === step.group && !special[id] ? id : [])),
    );
    await rejoin(run, step);
    await pinIdentities(run, returning);
  } catch (error) {
    setNodeStatus(run, node, status);
    const hasClients = changes.some((b) => b.id === routingId(node)) && !isInLedger(run, routingId(node));
    // A rollback or abort request leaves the node as it is. If it already serves clients, its maintenance is
    // over. Otherwise, put the changes back into the ledger, so that the next attempt applies them again.
    if (error instanceof Interrupted && hasClients) progressOf(run, node).withCaller = undefined;
    else for (const change of changes) trackChange(run, change);
    throw error;
  }
  progressOf(run, node).withCaller = undefined;
}

async function reapplyChange(run: Run, node: NodeId, change: TemporaryChange): Promise<void> {
  if (change.kind === 'setting') {
    await act('borrowSetting', `Ensure that ${change.name} is still overridden`, {
      ...run.target,
      borrowed: change,
    });
  } else await act('drainNode', `Ensure that ${node} is still drained`, { ...run.target, node });
}

/** Upgrades a node by letting the caller install the software, then verifies the version. */
export async function upgradeExternally(run: Run, step: NodeStep, view: ClusterView): Promise<void> {
  const { node, to } = step;
  if (!isUnderMaintenance(progressOf(run, node))) {
    await takeOutOfService(run, step, view);
    // If draining did not affect clients, the handover is the first change that does, so recheck the
    // maintenance window.
    await startChange(run, node, () => Promise.resolve());
    handOver(run, node);
    setNodeStatus(run, node, 'upgrading');
  }
  await rejoinAfterMaintenance(run, step, async () => {
    await passGates(run, {
      what: `${node} is running version ${to}`,
      timeoutMs: run.settings.timeouts.rejoin,
      node,
      gates: nodeGates(run, step).started,
      remedy: `Start ${node} on version ${to}, then run: rollgate rejoin ${run.state.run.cluster} ${node}`,
    });
  });
}

/**
 * Records follow-up tasks for nodes that are still under maintenance when the run ends, and returns those
 * nodes.
 */
export function reportNodesInMaintenance(run: Run): NodeId[] {
  const nodes = run.state.nodes.filter(isUnderMaintenance).map((n) => n.id);
  for (const node of nodes) {
    const isDrained = isInLedger(run, routingId(node));
    const leadershipHint = drainTransfersLeadership(run) ? ', and make it eligible for leadership again' : '';
    run.state.leftUndone.push({
      what: `${node} is still out of service for external maintenance${isDrained ? ' and receives no client traffic' : ''}`,
      command: `wait for ${node} to catch up with the primary${isDrained ? ', then re-enable client traffic to it' : ''}${leadershipHint}`,
      error: 'the run ended before the node rejoined',
    });
    addEvent(
      run,
      'step',
      `Leaving ${node} out of service because it has not rejoined after external maintenance`,
      node,
    );
  }
  return nodes;
}
