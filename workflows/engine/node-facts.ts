import { patched } from '@temporalio/workflow';
import type { NodeId } from '../../core/view.js';
import { act } from './activities.js';
import { addUnverified } from './follow-ups.js';
import type { Run } from './run.js';
import { isAcknowledged } from '../../core/risks.js';
import { currentFailure } from '../../core/run/status.js';

/* Enforces the restart and candidate rules of `core/safety`. Neither rule can block a rollback. */

export const comparesNodes = ({ state }: Run): boolean =>
  state.direction === 'forward' &&
  state.plan?.safety?.comparesNodes === true &&
  patched('node-facts-are-compared');

/** Fails the step unless the node would come back the same from a restart, and each candidate can replace it. */
export async function checkNodeFacts(
  run: Run,
  node: NodeId,
  candidates: readonly NodeId[] = [],
): Promise<void> {
  if (!comparesNodes(run)) return;
  const { state, settings, target } = run;
  await verifyEarlierRestart(run);
  const summary =
    candidates.length === 0
      ? `Check what a restart would change on ${node}`
      : `Check that ${candidates.join(' or ')} can replace ${node}`;
  const { baseline, unverified } = await act('checkNodeFacts', summary, {
    ...target,
    node,
    candidates,
    accept: settings.accept,
    changes: state.plan?.safety?.changes ?? [],
    appliesEdits: state.kind === 'Maintenance' || isAcknowledged('pending-restart', settings.accept),
  });
  state.restart = baseline;
  addUnverified(run, unverified);
}

/** Fails the step unless the node is as {@link checkNodeFacts} found it. */
export async function verifyRestart(run: Run, node: NodeId): Promise<void> {
  const { state, settings, target } = run;
  if (state.restart?.node !== node || !comparesNodes(run)) return;
  state.restart.hasRestarted = true;
  const { unverified } = await act('verifyNodeFacts', `Verify that ${node} is unchanged after its restart`, {
    ...target,
    baseline: state.restart,
    accept: settings.accept,
  });
  state.restart = undefined;
  addUnverified(run, unverified);
}

/** Repeats a verification that failed at the end of a step, because a retry does not select that step again. */
export async function verifyEarlierRestart(run: Run): Promise<void> {
  if (run.state.restart?.hasRestarted) await verifyRestart(run, run.state.restart.node);
}

export const hasRestartChanged = ({ state }: Run): boolean =>
  currentFailure(state)?.code === 'RESTART_CHANGED';

/** Lets the node rejoin as it is. The candidate rule still applies before it can be promoted. */
export function skipRestartCheck(run: Run): void {
  addUnverified(run, [
    `an operator skipped the check for RESTART_CHANGED: ${currentFailure(run.state)?.message ?? ''}`,
  ]);
  run.state.restart = undefined;
}
