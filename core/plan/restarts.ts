import { gateNames, restartGates } from '../gates/of-step.js';
import { duration } from '../format.js';
import { type GroupView, known, type NodeId, type NodeView } from '../view.js';
import type { PlanInput } from './input.js';
import type { PlanStep } from './plan.js';
import { approved, type Draft, switchOver, windowEffects } from './steps.js';

/**
 * The proof that each node comes up from what lies on its disk (R-PROOF 3): one at a time, the primary last.
 * @param group with the nodes that it has by then, and the primary of now
 * @param isMoved whether a step before has moved the primary, to a node that no plan can name
 */
export function restartSteps(input: PlanInput, group: GroupView, isMoved: boolean): Draft[] {
  const [home = ''] = group.primaries;
  const isFenced = input.capabilities.switchover === 'fence';
  const { action, gates, effects } = switchOver(input, group, home);
  const there: Draft = {
    id: `restart-primary/${group.id}`,
    title: 'Switch over to restart the primary',
    action,
    gates,
    reversibility: 'free',
    effects: [
      ...(isMoved
        ? [`performs a second switchover${group.nodes.some((n) => n.id === home) ? `, back to ${home}` : ''}`]
        : effects),
      isFenced
        ? 'restarts the previous primary as part of the switchover'
        : 'leaves the previous primary to be restarted in a later step',
    ],
  };
  const restarts = (ids: readonly NodeId[]): Draft[] => ids.map((id) => restartStep(input, group, id));
  const ids = group.nodes.map((n) => n.id);
  if (isMoved) return [...restarts(ids), there];
  const back: Draft = {
    id: `return/${group.id}`,
    title: `Switch back to ${home}`,
    gates,
    reversibility: 'free',
    action: { kind: 'return', node: home },
    effects: [`switches over to ${home}, the original primary, without requiring another approval`],
  };
  return [...restarts(ids.filter((id) => id !== home)), there, ...restarts(isFenced ? [] : [home]), back];
}

export const restartStep = (input: PlanInput, group: GroupView, node: NodeId): Draft => ({
  id: `restart/${node}`,
  title: `Restart ${node}`,
  action: { kind: 'restart', node },
  reversibility: 'free',
  gates: gateNames(restartGates(node, group.id, input.change)),
  effects: [
    ...windowEffects(input, node),
    `drains and restarts ${node} to verify that it starts from its on-disk data and configuration`,
    `waits for ${node} to catch up and stay healthy for ${duration(input.change.soak)}`,
  ],
});

/** The group as it will be with these nodes: one that is not there yet is taken for a replica like the others. */
export function withNodes(group: GroupView, ids: readonly NodeId[]): GroupView {
  const like = group.nodes.find((n) => group.primaries.includes(n.id));
  const coming = (id: NodeId): NodeView[] => (like ? [{ ...like, id, role: known('replica') }] : []);
  return { ...group, nodes: ids.flatMap((id) => group.nodes.find((n) => n.id === id) ?? coming(id)) };
}

/**
 * The steps of an upgrade, with that proof before the last one where it is asked for.
 * @param groups with the nodes that they have by then
 */
export function withRestarts(input: PlanInput, steps: PlanStep[], groups: readonly GroupView[]): PlanStep[] {
  if (input.change.restart !== true) return steps;
  const isMoved = ({ id }: GroupView): boolean =>
    steps.some((s) => s.action.kind === 'switchover' && s.action.group === id);
  const restarts = groups.flatMap((group) => restartSteps(input, group, isMoved(group)));
  return approved(input, [...steps.slice(0, -1), ...restarts, ...steps.slice(-1)]);
}
