import { ActivityFailure } from '@temporalio/workflow';
import { wholeGates } from '../../core/gates/of-step.js';
import { outOfService as outOfServiceStatuses } from '../../core/kinds/rolling-upgrade/next-step.js';
import { seesToPrimary } from '../../core/plan/capabilities.js';
import type { Plan } from '../../core/plan/plan.js';
import type { RunState } from '../../core/run/state.js';
import { type ClusterView, type GroupId, type NodeId, type NodeView, valueOf } from '../../core/view.js';
import { act } from '../engine/activities.js';
import { failureOf } from '../engine/failure.js';
import { passGates } from '../engine/gates.js';
import { addEvent, progressOf, remember, setStatus } from '../engine/record.js';
import { type Run, shielded } from '../engine/run.js';
import { holdData } from '../engine/safeguards.js';
import { settle } from '../engine/saga.js';
import { asidesIn } from './replace.js';
import { confirmSwitchover, settlePrimary } from './switchover.js';

/** Writes come first: whatever has happened, each group has its primary, and what was stopped for it is back. */
export async function settleGroups(run: Run, leave = outOfService(run.state)): Promise<void> {
  const { nodes, plan } = run.state;
  for (const group of new Set(nodes.map((n) => n.group))) {
    if (seesToPrimary(plan?.means)) await shielded(run, () => settlePrimary(run, group, undefined, leave));
    else if (plan?.means?.attaches === true) await attachGroup(run, group);
  }
}

/** Each node that answers follows the primary. One that the run has started does so too, though it may call itself a primary. */
async function attachGroup(run: Run, group: GroupId): Promise<void> {
  const own = run.state.nodes.filter((n) => n.group === group);
  // A node that is attached loses what it alone has, and a caller may have given it something.
  if (own.some((n) => n.withCaller !== undefined)) return;
  const started = outOfService(run.state).filter((id) => own.some((n) => n.id === id));
  try {
    await shielded(run, () => settlePrimary(run, group, undefined, started));
  } catch (error) {
    // The next step tries again, or replaces the release that cannot be attached: a rollback has to get that far.
    if (started.length === 0 || run.ending !== undefined || !(error instanceof ActivityFailure)) throw error;
    addEvent(
      run,
      'failure',
      `Could not configure replication in group ${group}: ${failureOf(error).message}`,
    );
  }
}

/** Nodes that a step has taken down and that the next one brings back, on the right version. */
export const outOfService = ({ nodes }: RunState): NodeId[] =>
  nodes.filter((n) => outOfServiceStatuses.includes(n.status)).map((n) => n.id);

/** Bring back what a run had stopped that was terminated in the middle of a change. */
export async function goOn(run: Run, seen: Plan, groups: readonly GroupId[]): Promise<void> {
  run.state.plan = seen;
  addEvent(
    run,
    'step',
    `Recovering the cluster before planning: ${seen.refusals.map((r) => r.message).join('; ')}`,
  );
  await holdData(run);
  const { nodes } = run.target.cluster;
  for (const group of groups) {
    const { did, primary = '' } = await shielded(run, () => settlePrimary(run, group));
    // Whoever stops a replica takes it out of client routing first.
    for (const node of new Set(did.map((d) => d.node))) {
      await act('restoreNode', `Restore client routing for ${node}`, { ...run.target, node });
    }
    const replicas = nodes.filter((n) => n.group === group && n.id !== primary).map((n) => n.id);
    await passGates(run, {
      what: `group ${group} recovers from the terminated run`,
      timeoutMs: run.settings.timeouts.gate,
      gates: wholeGates({ group, primary, replicas }, run.settings),
    });
  }
}

/** The look with which a turn begins, after what cannot wait has been put right. */
export async function observeSettled(run: Run): Promise<ClusterView> {
  await settleGroups(run);
  await confirmSwitchover(run);
  const view = await act('observeCluster', 'Check the cluster status', run.target);
  remember(run, view);
  await releasePromoted(run, view);
  return view;
}

/** A node that was out of service, and that somebody has promoted since, gets its clients back. */
async function releasePromoted(run: Run, view: ClusterView): Promise<void> {
  for (const node of outOfService(run.state)) {
    const isPrimary = view.groups.some((g) => g.primaries.includes(node));
    if (!isPrimary || progressOf(run, node).withCaller !== undefined) continue;
    await act('restoreNode', `Restore client routing for ${node}, which is now the primary`, {
      ...run.target,
      node,
    });
    settle(run, `routing/${node}`);
    setStatus(run, node, 'pending');
  }
}

/** Why a primary or a replica must be put right first, in a system where that is rollgate's to do. */
export function whyReconcileFirst(run: Run, view: ClusterView | undefined): string | undefined {
  if (!seesToPrimary(run.state.plan?.means)) return undefined;
  const asides = asidesIn(run);
  for (const { id, primaries, nodes } of view?.groups ?? []) {
    const [primary] = primaries;
    if (primary === undefined) return `no node in group ${id} is accepting writes`;
    const upstreamOf = (n: NodeView): NodeId | undefined => valueOf(n.upstream);
    const lost = nodes.find((n) => !asides[n.id] && ![undefined, primary].includes(upstreamOf(n)));
    if (lost && primaries.length === 1)
      return `${lost.id} is replicating from ${upstreamOf(lost) ?? ''} instead of ${primary}`;
  }
  return undefined;
}
