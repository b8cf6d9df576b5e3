import { type ClusterView, type NodeId, nodesOf, valueOf } from '../view.js';
import type { Gate, GateName } from './gate.js';

/** These gates depend only on one node, its upstream and its primary. */
const localGates: readonly GateName[] = [
  'node-healthy',
  'version-reported',
  'in-flight-finished',
  'lag-zero',
  'caught-up',
  'soak-held',
];

/**
 * Returns the nodes that must be polled to notice a change in `gates`, or `undefined` if that takes all nodes.
 * @param view The latest observation of the whole cluster.
 */
export function nodesToPoll(gates: readonly Gate[], view: ClusterView): NodeId[] | undefined {
  const needed = new Set<NodeId | undefined>();
  for (const gate of gates) {
    if (!localGates.includes(gate.gate) || !('node' in gate)) return undefined;
    const group = view.groups.find((g) => g.nodes.some((n) => n.id === gate.node));
    const node = group?.nodes.find((n) => n.id === gate.node);
    if (!node || group?.primaries.length !== 1) return undefined;
    needed.add(node.id).add(valueOf(node.upstream)).add(group.primaries[0]);
  }
  const all = nodesOf(view).map((n) => n.id);
  return all.every((id) => needed.has(id)) ? undefined : all.filter((id) => needed.has(id));
}
