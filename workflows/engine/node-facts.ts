import { patched } from '@temporalio/workflow';
import type { NodeId } from '../../core/view.js';
import { act } from './activities.js';
import { addUnverified } from './follow-ups.js';
import type { Run } from './run.js';
import { isAcknowledged } from '../../core/risks.js';
import { currentFailure } from '../../core/run/status.js';
import type { NodeCheck, RestartBaseline } from '../../core/safety/state.js';
import type { SafetyCheck } from '../../core/run/deletion-checks.js';
import { unverifiedIn } from '../../core/safety/unverified.js';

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
  await verifyEarlierRestart(run);
  run.state.restart = await readBaseline(run, { node, candidates });
}

async function readBaseline(
  run: Run,
  check: Pick<NodeCheck, 'node' | 'candidates' | 'isJoint'>,
): Promise<RestartBaseline | undefined> {
  const { state, settings, target } = run;
  const { node, candidates } = check;
  const summary =
    candidates.length === 0
      ? `Check what a restart would change on ${node}`
      : `Check that ${candidates.join(' or ')} can replace ${node}`;
  const { baseline, unverified } = await act('checkNodeFacts', summary, {
    ...target,
    ...check,
    unverified: unverifiedIn(state),
    accept: settings.accept,
    changes: state.plan?.safety?.changes ?? [],
    onlyRestarts: run.procedure.appliesSettings?.(run).onlyRestarts === true,
    appliesEdits: !!run.procedure.appliesSettings || isAcknowledged('pending-restart', settings.accept),
  });
  addUnverified(run, unverified);
  return baseline;
}

async function compareWith(run: Run, baseline: RestartBaseline): Promise<void> {
  const { unverified } = await act(
    'verifyNodeFacts',
    `Verify that ${baseline.node} is unchanged after its restart`,
    {
      ...run.target,
      baseline,
      accept: run.settings.accept,
      unverified: unverifiedIn(run.state),
    },
  );
  addUnverified(run, unverified);
}

/** Fails the step unless the node is as {@link checkNodeFacts} found it. */
export async function verifyRestart(run: Run, node: NodeId): Promise<void> {
  const { state } = run;
  if (state.restart?.node !== node || !comparesNodes(run)) return;
  state.restart.hasRestarted = true;
  await compareWith(run, state.restart);
  state.restart = undefined;
}

/** Repeats a verification that failed at the end of a step, because a retry does not select that step again. */
export async function verifyEarlierRestart(run: Run): Promise<void> {
  if (run.state.restart?.hasRestarted) await verifyRestart(run, run.state.restart.node);
}

/** Does the work of {@link checkNodeFacts} for nodes that stop together. */
export async function checkJointRestart(run: Run, nodes: readonly NodeId[]): Promise<void> {
  if (!comparesNodes(run) || !patched('joint-restarts-are-compared')) return;
  const baselines = [];
  for (const node of nodes) baselines.push(await readBaseline(run, { node, candidates: [], isJoint: true }));
  run.state.jointRestart = baselines.filter((baseline) => baseline !== undefined);
}

export async function verifyJointRestart(run: Run): Promise<void> {
  const { jointRestart = [] } = run.state;
  for (; jointRestart[0]; jointRestart.shift()) await compareWith(run, jointRestart[0]);
}

/** Restoring an overridden setting reloads the nodes, whose files may have been edited during external maintenance. */
export async function checkReload(run: Run, candidates: readonly NodeId[]): Promise<void> {
  const reloads = run.state.borrowed.some(({ kind }) => kind === 'setting' || kind === 'retention');
  if (!reloads || !comparesNodes(run) || !patched('reloads-are-checked')) return;
  const { unverified } = await act('checkReload', 'Check for configuration edits that a reload would apply', {
    ...run.target,
    candidates,
    accept: run.settings.accept,
  });
  addUnverified(run, unverified);
}

/** Lets the node continue as it is. The candidate rule still applies before it can be promoted. */
export function skipNodeCheck(run: Run, code: SafetyCheck): void {
  const { state } = run;
  addUnverified(run, [`an operator skipped the check for ${code}: ${currentFailure(state)?.message ?? ''}`]);
  if (code !== 'RESTART_CHANGED') return;
  state.restart = undefined;
  state.jointRestart?.shift();
}
