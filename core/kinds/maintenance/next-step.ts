import { isSpecialReplica } from '../../gates/node-traits.js';
import type { MaintenanceSpec } from './spec.js';
import type { GroupView, NodeId, NodeView } from '../../view.js';
import type { Capabilities } from '../../plan/capabilities.js';

/** The work on one node. `restart-first` applies settings that must change before the ordinary sequence starts. */
export interface NodeWork {
  readonly kind: 'restart' | 'maintain' | 'restart-first';
  readonly node: NodeId;
}

export const workOn = ({ task }: MaintenanceSpec, node: NodeId): NodeWork => ({
  kind: task === undefined ? 'restart' : 'maintain',
  node,
});

export const stepIdOf = ({ kind, node }: NodeWork): string => `${kind}/${node}`;

export const titleOf = ({ task = '' }: MaintenanceSpec, { kind, node }: NodeWork): string =>
  kind === 'maintain' ? `Run task ${task} on ${node}` : `Restart ${node}`;

export function maintenanceOrder(group: GroupView, remaining: readonly NodeId[]): NodeId[] {
  const rank = (node: NodeView): number =>
    group.primaries.includes(node.id) ? 2 : Number(isSpecialReplica(node));
  return group.nodes
    .filter(({ id }) => remaining.includes(id))
    .sort((a, b) => rank(a) - rank(b))
    .map(({ id }) => id);
}

/** Forcing an election restarts the leader's service, which is all that a run without a task needs. */
export const isDoneByElection = (
  { task }: MaintenanceSpec,
  capabilities: Capabilities | undefined,
): boolean => task === undefined && capabilities?.switchover === 'election';
