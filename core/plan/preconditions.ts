import { findNode, type NodeId, nodesOf, wrongGroup } from '../view.js';
import { groupRefusals, versionRefusals } from './group-refusals.js';
import { usesExternalUpdater, type PlanInput, planNodes } from './input.js';
import {
  primarySoftwareRefusals,
  nodeRefusals,
  unreachableRefusal,
  softwareRefusals,
} from './node-refusals.js';
import type { PlanNode, PlanStep, Refusal } from './plan.js';
import { obstacleRefusals, probeRefusals, unknownStepRefusals } from './refusals.js';
import { unsupportedLevelRefusals } from './supported-levels.js';

/**
 * See R-PLAN 2 in test/RULES.md.
 * @param changes The nodes whose version the run would change.
 */
export function preconditionRefusals(
  input: PlanInput,
  changes: readonly PlanNode[],
  steps: readonly PlanStep[],
): readonly Refusal[] {
  return [
    ...membershipRefusals(input),
    // With `restart`, the nodes that already run the target version are stopped too.
    ...stateRefusals(input, input.change.restart === true ? planNodes(input) : changes),
    ...versionRefusals(input, changes),
    // If the operator's own tooling installs the software, rollgate needs no installation files. It only has
    // to be able to restart the primary in a switchover.
    ...(usesExternalUpdater(input.change) ? primarySoftwareRefusals : softwareRefusals)(input, changes),
    ...unsupportedLevelRefusals(input, changes),
    ...probeRefusals(input.change.probe.enabled, input.view.system, input.capabilities),
    ...approvalRefusals(input, steps),
  ];
}

/**
 * Returns the failed checks that prevent a "nothing to do" verdict, namely unreachable and foreign nodes.
 * Other health problems do not matter to a run that changes nothing.
 */
export function upToDateRefusals(input: PlanInput): readonly Refusal[] {
  return [
    ...membershipRefusals(input),
    ...input.view.groups.flatMap((g) => g.nodes.flatMap((n) => unreachableRefusal(n) ?? [])),
    ...input.view.groups.flatMap((g) =>
      groupRefusals(input, g, /* changed nodes */ []).filter((r) => r.code === 'FOREIGN_NODE'),
    ),
  ];
}

/** Checks the health of the cluster, independently of the target version. */
export function stateRefusals(input: PlanInput, changes: readonly PlanNode[]): readonly Refusal[] {
  // If nodes are in the wrong group, the other checks would advise creating a second primary or a duplicate
  // replica.
  const misplaced = input.view.obstacles.filter((o) => o.code === wrongGroup);
  if (misplaced.length > 0) return obstacleRefusals(misplaced, /* accepted risks */ []);
  const isChanged = (id: NodeId): boolean => changes.some((c) => c.id === id);
  return [
    // List the blockers first, because they may be the cause of the other failed checks.
    ...obstacleRefusals(input.view.obstacles, input.change.accept),
    ...input.view.groups.flatMap((group) => [
      ...groupRefusals(input, group, changes),
      ...group.nodes.flatMap((node) => nodeRefusals(input, group, node, isChanged(node.id))),
    ]),
  ];
}

export function membershipRefusals({ cluster, view }: PlanInput): Refusal[] {
  const missing = cluster.nodes.filter((n) => !findNode(view, n.id));
  const surplus = nodesOf(view).filter((n) => !cluster.nodes.some((declared) => declared.id === n.id));
  return [
    ...missing.map((n): Refusal => ({
      code: 'NODE_UNREACHABLE',
      node: n.id,
      message: `${n.id} (${n.address}) is listed in the cluster file but was not found in the cluster`,
      remedy: `Check that ${n.id} is running and that the worker can reach it.`,
    })),
    ...surplus.map((n): Refusal => ({
      code: 'FOREIGN_NODE',
      node: n.id,
      message: `${n.id} (${n.address}) is part of the cluster but is not listed in the cluster file`,
      remedy: `Add ${n.id} to the cluster file, or remove it from the cluster.`,
    })),
  ];
}

/** Completed steps count as known, so that the spec can be run again. */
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
