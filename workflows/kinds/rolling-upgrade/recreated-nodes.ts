import { isCancellation } from '@temporalio/workflow';
import { reportedVersion } from '../../../core/gates/checks.js';
import type { Gate } from '../../../core/gates/gate.js';
import { sealedGroups } from '../../../core/gates/node-traits.js';
import { type NextStep, switchStepId } from '../../../core/kinds/rolling-upgrade/next-step.js';
import { type ClusterView, findNode } from '../../../core/view.js';
import { watchIdly } from '../../engine/activities.js';
import { now } from '../../engine/failure.js';
import { buildGateInput, unseal } from '../../engine/gates.js';
import { withMonitor } from '../../engine/monitor.js';
import { publish } from '../../engine/publish.js';
import { addEvent, progressOf, recordError, recordView, setNodeStatus } from '../../engine/record.js';
import type { Run } from '../../engine/run.js';
import { hasCompensation } from '../../engine/saga.js';
import { approvedGroups, targetLevel, targetVersions } from '../../nodes/levels.js';
import { hasTemplate, passOrchestratorGate, selectVersion } from '../../nodes/template.js';
import { isMaintainedExternally } from '../../nodes/upgrade-node.js';

/*
 * Handles nodes that an orchestrator recreates with another version during a run, for example after a Kubernetes node
 * drain. rollgate cannot prevent this, so it reports the change and applies the checks that the node has bypassed.
 */

/** Updates the progress of the nodes whose version has changed outside their step. */
export function adoptRecreatedNodes(run: Run, view: ClusterView): void {
  const { state } = run;
  const targets = targetVersions(state);
  for (const { id, status, swappedAt } of state.nodes.filter((n) => hasTemplate(run, n.id))) {
    const version = reportedVersion(findNode(view, id));
    // A rollback has nothing to do on a node that was never upgraded.
    const needsChange = state.direction === 'forward' || swappedAt !== undefined;
    const isAhead = status === 'pending' && version === targets[id] && needsChange;
    const isBehind = status === 'complete' && version !== targets[id];
    if (version === undefined || !(isAhead || isBehind)) continue;
    addEvent(run, 'step', `${id} restarted with version ${version} outside its own step`, id);
    progressOf(run, id).swappedAt ??= now();
    // The loop resumes a rejoining replica at its catch-up gates. A primary has nothing to catch up with.
    const adopted = view.groups.some((g) => g.primaries.includes(id)) ? 'complete' : 'rejoining';
    setNodeStatus(run, id, isAhead ? adopted : 'pending');
  }
}

/** Returns the planned feature level step if all nodes were upgraded without it. Its approval is still required. */
export function bypassedLevelStep({ state }: Run): Extract<NextStep, { kind: 'switch' }> | undefined {
  const to = targetLevel(state);
  if (!state.plan?.means?.templateNodes || state.direction === 'back' || to === undefined) return undefined;
  const { steps } = state.plan;
  const group = state.nodes[0]?.group ?? '';
  const { action } = steps.find(({ id }) => id === switchStepId('by-last-node', group)) ?? {};
  const isPlanned = action?.kind === 'switch' && action.how === 'by-last-node';
  const isBypassed =
    state.nodes.every((n) => n.version === n.to) && !approvedGroups(state, to).includes(group);
  return isPlanned && isBypassed ? { kind: 'switch', group, how: 'by-last-node', to } : undefined;
}

export function reportEarlyLevelRise(run: Run): void {
  if (run.state.earlyLevelRise !== undefined) return;
  const text = `The last node was upgraded ahead of its step, which raises the feature level to ${targetLevel(run.state) ?? ''} early. To undo this, roll back the run`;
  run.state.earlyLevelRise = text;
  addEvent(run, 'failure', text);
}

/** Watches the nodes during an approval, so that the approver decides on their current versions and roles. */
export function withRestartMonitor<T>(run: Run, wait: () => Promise<T>): Promise<T> {
  if (!run.state.plan?.means?.templateNodes || !hasCompensation(run, 'data-lock')) return wait();
  const onError = (error: unknown): void => {
    if (!isCancellation(error)) recordError(run, 'Stopped monitoring the nodes during the approval', error);
  };
  return withMonitor(() => watchRestarts(run).catch(onError), wait);
}

/** Returns once all nodes are healthy on the target version. */
async function watchRestarts(run: Run): Promise<void> {
  const gates = run.state.nodes.flatMap(({ id: node, to }): Gate[] => [
    { gate: 'version-reported', node, version: to },
    { gate: 'node-healthy', node },
  ]);
  let input = {
    ...buildGateInput(run, { gates, timeoutMs: run.settings.approvals.expireAfter }),
    pollMs: 2000,
  };
  for (;;) {
    // The activity returns whenever a verdict changes.
    const { result, verdicts, view } = await watchIdly('awaitGates', 'Monitor the nodes for restarts', input);
    if (view) recordView(run, view);
    if (bypassedLevelStep(run)) reportEarlyLevelRise(run);
    publish(run.state);
    for (const group of sealedGroups(view)) await unseal(run, group);
    if (result === 'passed') return;
    input = { ...input, reported: verdicts };
  }
}

/** Checks at the end of a run that a recreated node would keep its version, or records why it would not. */
export async function verifyTemplates(run: Run): Promise<void> {
  const { state } = run;
  if (isMaintainedExternally(run) || !hasCompensation(run, 'data-lock')) return;
  for (const { id, from, to } of state.nodes.filter((n) => n.from !== n.to && hasTemplate(run, n.id))) {
    // A rollback must restore the template even if no node has changed.
    if (state.direction === 'back') await selectVersion(run, id, from);
    else if (state.selection?.followUp) await selectVersion(run, id, to);
    else await passOrchestratorGate(run, id, 'template-updated', 0);
  }
}

/** Warns that the nodes of an unfinished run can still change their version. */
export function reportUnverifiedTemplates({ state, ending }: Run): void {
  const isVerified = ending === 'completed' || (ending === 'rolled-back' && state.selection !== undefined);
  if (isVerified || !state.plan?.means?.templateNodes) return;
  const followUp = {
    what: 'The pods may differ from their template, so a recreated pod can change its version',
    command: 'set the intended image in the template, and run `rollgate upgrade FILE --to VERSION`',
  };
  state.followUps = [...(state.followUps ?? []), followUp];
}
