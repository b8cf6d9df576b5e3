import { patched } from '@temporalio/workflow';
import type { NotAfter, ReconcileResult } from '../../core/run/activities.js';
import type { NodeId } from '../../core/view.js';
import { act, actUrgently } from '../engine/activities.js';
import { now, toRunFailure } from '../engine/failure.js';
import { passGates } from '../engine/gates.js';
import { addEvent, progressOf, setNodeStatus } from '../engine/record.js';
import type { Run } from '../engine/run.js';
import { forgetChange, isRouted, manualReturn, routingId, trackChange } from '../engine/saga.js';
import { attachToPrimary, readRouting } from './upgrade-node.js';
import { upgradesInElection } from '../../core/plan/capabilities.js';
import { hasTemplate } from './template.js';

/*
 * The switchover of a service that cannot transfer leadership: stop the leader, wait for the election, and start
 * the node again on the same version. The result is the same as that of a transfer, except that any voter can win.
 * With `upgradesStoppedLeader`, the node starts on the target version instead, unless the election failed.
 *
 * The node is in the ledger of temporary changes from before its stop until it serves clients again. It has no
 * undo action, because `returnPreviousLeader` runs after every outcome, and again when a failed step is retried.
 */

export function upgradesLeader(run: Run, node: NodeId): boolean {
  const { direction, plan } = run.state;
  const { status, from, to } = progressOf(run, node);
  return (
    direction === 'forward' &&
    upgradesInElection(plan?.means) &&
    status === 'pending' &&
    from !== to &&
    patched('stopped-leader-is-upgraded')
  );
}

/** The plan moves only the original leader's approval to the switchover, but another node may lead by now. */
export function lacksLeaderApproval(run: Run, node: NodeId): boolean {
  const { plan, approved } = run.state;
  const id = `replace/${node}`;
  return (
    progressOf(run, node).roleBefore !== 'primary' &&
    plan?.steps.find((step) => step.id === id)?.approval === true &&
    !approved.includes(id) &&
    upgradesLeader(run, node) &&
    patched('new-leader-is-approved')
  );
}

/** Forces an election by stopping the leader `from`. If the election fails, the node is started again. */
export async function forceElection(run: Run, from: NodeId, limit: NotAfter): Promise<ReconcileResult> {
  const { target, settings } = run;
  const { timeouts, poll: pollMs } = settings;
  const { group } = progressOf(run, from);
  const routing = await readRouting(run, from);
  trackChange(run, {
    id: routingId(from),
    kind: 'routing',
    node: from,
    name: isRouted(run) ? 'client routing' : 'service',
    formerValue: routing === 'drained' ? 'drained' : 'routed',
    value: 'drained',
    giveBack: `start ${from} if it is stopped${routing === 'routed' ? ', then re-enable client traffic to it' : ''}`,
  });
  addEvent(run, 'switchover', `Stopping leader ${from} to force an election`, from);
  try {
    const stop = {
      ...target,
      ...limit,
      node: from,
      accept: settings.accept,
      timeoutMs: timeouts.stop,
      pollMs,
    };
    await act('stopLeader', `Stop leader ${from}`, stop);
    const wait = { ...target, group, from, timeoutMs: timeouts.switchover, pollMs };
    const { node, epoch, at } = await actUrgently('awaitLeader', 'Wait for the election', wait);
    addEvent(run, 'switchover', `${node} was elected leader (epoch ${epoch})`, node);
    return { primary: node, epoch, promotedAt: at, did: [] };
  } catch (error) {
    await returnPreviousLeader(run, from).catch((cause: unknown) =>
      addEvent(run, 'failure', `Could not return ${from} to service: ${toRunFailure(cause).message}`, from),
    );
    throw error;
  }
}

/** Restores the previous version of a stopped leader on which the target version failed to install or start. */
async function revertInstallation(run: Run, node: NodeId): Promise<void> {
  const { state, target, settings } = run;
  const progress = progressOf(run, node);
  const { from, to, version, startedAt, swappedAt } = progress;
  if (!upgradesInElection(state.plan?.means) || hasTemplate(run, node)) return;
  if (startedAt === undefined || version === to || !patched('stopped-leader-is-reverted')) return;
  const { accept, timeouts, poll: pollMs } = settings;
  if (swappedAt !== undefined)
    await act('stopNode', `Stop ${node}`, { ...target, node, accept, timeoutMs: timeouts.stop, pollMs });
  await act('installArtifact', `Install ${from} on ${node}`, { ...target, node, version: from });
  progress.swappedAt = undefined;
}

/** Starts the node that {@link forceElection} stopped and restores its client traffic, unless that is done. */
export async function returnPreviousLeader(run: Run, node: NodeId): Promise<void> {
  const { state, target, settings } = run;
  const entry = state.borrowed.find(({ id }) => id === routingId(node));
  if (!entry) return;
  const progress = progressOf(run, node);
  const { group, to } = progress;
  const { start: timeoutMs, rejoin } = settings.timeouts;
  const isUpgraded = upgradesLeader(run, node) && state.switchovers.at(-1)?.to !== undefined;
  if (isUpgraded && progress.swappedAt === undefined) {
    progress.startedAt ??= now();
    if (!hasTemplate(run, node)) {
      // After an abort, the operator must not start the old version or a partial installation.
      const giveBack = `make sure that version ${to} is installed on ${node}, ${manualReturn(run, node, entry.formerValue === 'drained')}`;
      state.borrowed = state.borrowed.map((other) => (other === entry ? { ...entry, giveBack } : other));
      addEvent(run, 'switchover', `Installing version ${to} on ${node}`, node);
      await act('installArtifact', `Install ${to} on ${node}`, { ...target, node, version: to });
    }
    progress.swappedAt = now();
  }
  if (state.direction === 'back') await revertInstallation(run, node);
  addEvent(run, 'switchover', `Returning ${node} to service`, node);
  await act('startNode', `Start ${node}`, { ...target, node, replica: true });
  const attach = () => attachToPrimary(run, { kind: 'replace', node, group, to, resume: false }, timeoutMs);
  // If no other node can lead, this one must be unsealed first.
  const unsealsFirst = state.plan?.means?.unseals && patched('stopped-leader-is-unsealed');
  if (unsealsFirst) await attach();
  // If the election timed out, the proxy still sends writes to this node, but any voter may win now.
  await act('awaitLeader', 'Route writes to the leader', {
    ...target,
    group,
    timeoutMs,
    pollMs: settings.poll,
  });
  if (!unsealsFirst) await attach();
  await passGates(run, {
    what: `${node} is healthy and has caught up`,
    timeoutMs: timeoutMs + rejoin,
    node,
    gates: [
      { gate: 'node-healthy', node },
      { gate: 'caught-up', node },
    ],
  });
  await act('restoreNode', `Return ${node} to service`, {
    ...target,
    node,
    ...(entry.formerValue === 'drained' && { staysOut: true }),
  });
  forgetChange(run, entry.id);
  // The node's own step resumes with its remaining checks.
  if (isUpgraded) setNodeStatus(run, node, 'rejoining');
}
