import { findNode, type NodeId, nodesOf, wrongGroup } from '../view.js';
import { groupRefusals, versionRefusals } from './group-refusals.js';
import { isByCaller, type PlanInput, planNodes } from './input.js';
import { installedOfPrimary, nodeRefusals, unreachableRefusal, versionsOnHosts } from './node-refusals.js';
import type { PlanNode, PlanStep, Refusal } from './plan.js';
import { obstacleRefusals, probeRefusals, unknownStepRefusals } from './refusals.js';
import { notUnderstoodRefusals } from './understands.js';

/** Every reason why a run that changes something must not start (R-PLAN 2). */
export function refusalsOf(
  input: PlanInput,
  changes: readonly PlanNode[],
  steps: readonly PlanStep[],
): readonly Refusal[] {
  return [
    ...membershipRefusals(input),
    // Nodes that are on the target are taken down too, where all are restarted.
    ...stateRefusals(input, input.change.restart === true ? planNodes(input) : changes),
    ...versionRefusals(input, changes),
    ...(isByCaller(input.change) ? installedOfPrimary : versionsOnHosts)(input, changes),
    ...notUnderstoodRefusals(input, changes),
    ...probeRefusals(input.change.probe.enabled, input.view.system, input.capabilities),
    ...approvalRefusals(input, steps),
  ];
}

/**
 * Why "every node is on the target" cannot be said: a member that has not answered, or an answer from somebody
 * else. What is wrong with the cluster otherwise is no reason to refuse doing nothing.
 */
export function refusalsOfDone(input: PlanInput): readonly Refusal[] {
  return [
    ...membershipRefusals(input),
    ...input.view.groups.flatMap((g) => g.nodes.flatMap((n) => unreachableRefusal(n) ?? [])),
    ...input.view.groups.flatMap((g) => groupRefusals(input, g, []).filter((r) => r.code === 'FOREIGN_NODE')),
  ];
}

/** What is wrong with the cluster itself, whatever the target. */
export function stateRefusals(input: PlanInput, changes: readonly PlanNode[]): readonly Refusal[] {
  // The remedies of the others would make a second primary, or a replica that is there already.
  const misplaced = input.view.obstacles.filter((o) => o.code === wrongGroup);
  if (misplaced.length > 0) return obstacleRefusals(misplaced, []);
  const isChanged = (id: NodeId): boolean => changes.some((c) => c.id === id);
  return [
    // They name causes; what follows may be their consequence.
    ...obstacleRefusals(input.view.obstacles, input.change.accept),
    ...input.view.groups.flatMap((group) => [
      ...groupRefusals(input, group, changes),
      ...group.nodes.flatMap((node) => nodeRefusals(input, group, node, isChanged(node.id))),
    ]),
  ];
}

/** The cluster file and the observation must speak of the same nodes. */
export function membershipRefusals({ cluster, view }: PlanInput): Refusal[] {
  const missing = cluster.nodes.filter((n) => !findNode(view, n.id));
  const surplus = nodesOf(view).filter((n) => !cluster.nodes.some((declared) => declared.id === n.id));
  return [
    ...missing.map((n) => ({
      code: 'NODE_UNREACHABLE',
      node: n.id,
      message: `${n.id} (${n.address}) is listed in the cluster file but was not found in the cluster`,
      remedy: `Check that ${n.id} is running and that the worker can reach it.`,
    })),
    ...surplus.map((n) => ({
      code: 'FOREIGN_NODE',
      node: n.id,
      message: `${n.id} (${n.address}) is part of the cluster but is not listed in the cluster file`,
      remedy: `Add ${n.id} to the cluster file, or remove it from the cluster.`,
    })),
  ];
}

/**
 * A step of a node that is on the target by now is known: the spec of a run that is started again stays valid.
 */
function approvalRefusals(input: PlanInput, steps: readonly PlanStep[]): Refusal[] {
  const { change, cluster, view, rules } = input;
  const known = new Set([
    'start',
    'switchover',
    ...(rules.levels ? ['switch'] : []),
    ...steps.map((s) => s.id),
    ...cluster.nodes.map((n) => `replace/${n.id}`),
    ...view.groups.map((g) => `switchover/${g.id}`),
    ...(rules.levels ? view.groups.flatMap((g) => [`switch/${g.id}`, `cancel/${g.id}`]) : []),
  ]);
  return unknownStepRefusals(change.approvals.before, known);
}
