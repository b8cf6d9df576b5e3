import { gateNames, restartGates } from '../gates/step-gates.js';
import { duration } from '../format.js';
import { type GroupView, known, type NodeId, type NodeView } from '../view.js';
import { choosesPrimary, switchoverRestartsPrimary } from './capabilities.js';
import type { PlanInput } from './input.js';
import type { PlanStep } from './plan.js';
import { withApprovals, type Draft, draftSwitchover, riskEffects } from './steps.js';
import { typeOf } from './step-types.js';

/**
 * The restarts verify that each node starts from its on-disk state. See R-PROOF 3 in test/RULES.md.
 * @param group The group with the nodes that it will have by then, and with its current primary.
 * @param hasSwitched Whether an earlier step switches over.
 */
export function restartSteps(input: PlanInput, group: GroupView, hasSwitched: boolean): Draft[] {
  const [primary = ''] = group.primaries;
  const restartsPrimary = switchoverRestartsPrimary(input.capabilities);
  const switchesBack = choosesPrimary(input.capabilities);
  const { action, gates, effects } = draftSwitchover(input, group, primary);
  const switchover = (switchoverEffects: readonly string[], restartListed: 'above' | 'below'): Draft => ({
    id: `restart-primary/${group.id}`,
    type: 'switchover',
    title: 'Switch over to restart the primary',
    action,
    gates,
    reversibility: 'free',
    effects: [
      ...switchoverEffects,
      restartsPrimary
        ? 'restarts the previous primary as part of the switchover'
        : `leaves the previous primary running; its restart step, listed ${restartListed}, runs after this switchover`,
    ],
  });
  const restarts = (ids: readonly NodeId[]): Draft[] => ids.map((id) => restartStep(input, group, id));
  const ids = group.nodes.map((n) => n.id);
  if (hasSwitched) {
    // The plan cannot know which node the first switchover promotes, so it lists every restart first. The
    // workflow restarts that node last.
    const destination = switchesBack && ids.includes(primary) ? `, back to ${primary}` : '';
    return [...restarts(ids), switchover([`performs a second switchover${destination}`], 'above')];
  }
  return [
    ...restarts(ids.filter((id) => id !== primary)),
    switchover(effects, 'below'),
    ...restarts(restartsPrimary ? [] : [primary]),
    ...(switchesBack ? [switchBackStep(input, group)] : []),
  ];
}

export function switchBackStep(input: PlanInput, group: GroupView): Draft {
  const [primary = ''] = group.primaries;
  return {
    id: `return/${group.id}`,
    type: 'switch-back',
    title: `Switch back to ${primary}`,
    gates: draftSwitchover(input, group, primary).gates,
    reversibility: 'free',
    action: { kind: 'return', node: primary },
    effects: [`switches over to ${primary}, the original primary, without requiring another approval`],
  };
}

export const restartStep = (input: PlanInput, group: GroupView, node: NodeId): Draft => ({
  id: `restart/${node}`,
  type: 'restart',
  title: `Restart ${node}`,
  action: { kind: 'restart', node },
  reversibility: 'free',
  gates: gateNames(restartGates(node, group.id, input.change)),
  effects: [
    ...riskEffects(input, node),
    `drains and restarts ${node} to verify that it starts from its on-disk data and configuration`,
    `waits for ${node} to catch up and stay healthy for ${duration(input.change.soak)}`,
  ],
});

/** A node that has not joined yet is modeled as a replica. */
export function withNodes(group: GroupView, ids: readonly NodeId[]): GroupView {
  const template = group.nodes.find((n) => group.primaries.includes(n.id));
  const newReplica = (id: NodeId): NodeView[] =>
    template ? [{ ...template, id, role: known('replica') }] : [];
  return { ...group, nodes: ids.flatMap((id) => group.nodes.find((n) => n.id === id) ?? newReplica(id)) };
}

/** @param groups The groups with the nodes that they will have by then. */
export function withRestarts(input: PlanInput, steps: PlanStep[], groups: readonly GroupView[]): PlanStep[] {
  if (input.change.restart !== true) return steps;
  const hasSwitched = ({ id }: GroupView): boolean =>
    steps.some((s) => s.action.kind === 'switchover' && s.action.group === id);
  const restarts = groups.flatMap((group) => restartSteps(input, group, hasSwitched(group)));
  const drafts = steps.map((step) => ({ ...step, type: typeOf(step) }));
  return withApprovals(input, [...drafts.slice(0, -1), ...restarts, ...drafts.slice(-1)]);
}
