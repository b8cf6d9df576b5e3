import { patched } from '@temporalio/workflow';
import type { GateVerdict } from '../../core/gates/gate.js';
import { type NodeId, valueOf } from '../../core/view.js';
import { act } from './activities.js';
import { now } from './failure.js';
import { requirePass } from './gates.js';
import { addEvent } from './record.js';
import type { Run } from './run.js';

export const sendCanary = (run: Run, name: string, from: NodeId, replicas: NodeId[]): Promise<GateVerdict> =>
  act('proveReplication', `Verify replication from ${from} to ${replicas.join(', ')}`, {
    ...run.target,
    token: `${name}/${now()}`,
    from,
    on: replicas,
    timeoutMs: run.settings.timeouts.rejoin,
    pollMs: run.settings.poll,
  });

export function requireCanary(run: Run, canary: GateVerdict, from: NodeId, node: NodeId): void {
  const remedy = `Find out why writes on ${from} are not replicated to ${node}, then retry the step.`;
  requirePass(run, { ...canary, node }, 'CANARY_MISSING', remedy);
}

export const needsInitialCanary = ({ state }: Run): boolean =>
  state.plan?.steps.some(({ id, gates }) => id === 'prepare' && gates.includes('canary-replicated')) ===
    true && patched('canary-before-the-first-stop');

/**
 * Every node must show a canary after its restart. Try one before any node is stopped, so that a cluster
 * whose replicas cannot show it fails while it is unchanged. Replicas that are down or behind are left to the
 * health checks of later steps. Special-purpose replicas, such as delayed ones, are excluded.
 */
export async function testInitialReplication(run: Run): Promise<void> {
  const view = await act('observeCluster', 'Check the cluster status', run.target);
  for (const { id, nodes, primaries } of view.groups) {
    const [from] = primaries;
    const replicas = nodes
      .filter((n) => valueOf(n.role) === 'replica' && valueOf(n.inSync) === true && !n.aside)
      .map((n) => n.id);
    if (from === undefined || primaries.length > 1 || replicas.length === 0) {
      addEvent(
        run,
        'step',
        `Skipped the initial replication test because group ${id} does not have exactly one primary and at least one in-sync replica`,
      );
      continue;
    }
    const canary = await sendCanary(run, `prepare/${id}`, from, replicas);
    const remedy =
      'No node was stopped. Make sure that the replicas are replicating and accept read queries, then retry the step.';
    requirePass(run, canary, 'CANARY_MISSING', remedy);
  }
}
