import type { OrchestratorGate } from '../../core/gates/gate.js';
import { capitalized } from '../../core/format.js';
import { compareVersions } from '../../core/plan/version-path.js';
import type { NodeId } from '../../core/view.js';
import { act } from '../engine/activities.js';
import { failStep, now } from '../engine/failure.js';
import { unseal } from '../engine/gates.js';
import { addEvent, progressOf, recordVerdicts } from '../engine/record.js';
import { interruptible, type Run } from '../engine/run.js';

/* The additional steps for nodes that an orchestrator recreates from a template (see `NodeTemplate`). */

export const hasTemplate = ({ state }: Run, node: NodeId): boolean =>
  state.plan?.means?.templateNodes?.includes(node) === true;

/** Makes the next stop of the node apply `version`. Waits for the owner of the template if necessary. */
export async function selectVersion(run: Run, node: NodeId, version: string): Promise<void> {
  const { state } = run;
  const { from, to } = progressOf(run, node);
  // A downgrade is the rollback of a finished run.
  const isRollback = state.direction === 'back' || compareVersions(to, from) < 0;
  for (;;) {
    const input = { ...run.target, node, version, isRollback };
    const selection = await act('installArtifact', `Select version ${version} for ${node}`, input);
    if (!selection) return;
    if (selection.description !== state.selection?.description) addEvent(run, 'step', selection.description);
    const others = state.followUps?.filter(({ what }) => what !== state.selection?.followUp?.what);
    state.followUps = selection.followUp ? [...(others ?? []), selection.followUp] : others;
    state.selection = selection;
    if (!selection.awaitsOwner) return;
    await passOrchestratorGate(run, node, 'template-updated');
  }
}

const requirements: Readonly<Record<OrchestratorGate, string>> = {
  'template-updated': 'the template names the target version',
  'eviction-allowed': 'the node can be evicted and recreated',
};

/** The first call is short, so that the status soon shows what the run waits for. */
const firstWaitMs = 1000;
const maxWaitMs = 120_000;

export async function passOrchestratorGate(
  run: Run,
  node: NodeId,
  name: OrchestratorGate,
  limitMs = run.settings.timeouts.gate,
): Promise<void> {
  const required = requirements[name];
  const deadline = Date.now() + limitMs;
  for (let waitMs = firstWaitMs; ; waitMs = Math.min(4 * waitMs, maxWaitMs)) {
    const input = {
      ...run.target,
      node,
      name,
      timeoutMs: Math.min(waitMs, Math.max(0, deadline - Date.now())),
    };
    const { blocker } = await interruptible(run, () =>
      act('awaitOrchestrator', `Wait until ${required}`, input),
    );
    const observed = blocker?.message ?? required;
    const isWaiting = Date.now() < deadline;
    recordVerdicts(
      run,
      [{ name, verdict: blocker ? 'hold' : 'pass', observed, required, at: now() }],
      isWaiting,
    );
    if (!blocker) return;
    if (!isWaiting) failStep(blocker.code, blocker.message, `${blocker.remedy} Then retry the step.`, node);
    // A sealed pod is not ready, so it would use up the disruption budget indefinitely.
    if (run.state.plan?.means?.unseals) await unseal(run, progressOf(run, node).group);
  }
}

/** Adds a task for each node that the run replaced before the latest change to its template. */
export async function reportDrift(run: Run): Promise<void> {
  const { state } = run;
  // Patched nodes differ by design, and already have a task.
  if (state.direction === 'back' || state.selection?.followUp) return;
  for (const { id: node } of state.nodes.filter((n) => hasTemplate(run, n.id) && n.startedAt !== undefined)) {
    const input = { ...run.target, node, name: 'template-applied', timeoutMs: 0 } as const;
    const { blocker } = await act('awaitOrchestrator', `Compare ${node} with its template`, input);
    if (!blocker) continue;
    const followUp = { what: capitalized(blocker.message), command: blocker.remedy };
    state.followUps = [...(state.followUps ?? []), followUp];
    addEvent(run, 'step', `${followUp.what}: ${followUp.command}`, node);
  }
}
