import { isAcknowledged } from '../core/risks.js';
import { whyUnhealthy, notKnown } from '../core/gates/checks.js';
import {
  type ClusterView,
  type DataSystem,
  type EffectContext,
  type NodeId,
  findNode,
  otherServer,
  RollgateError,
  valueOf,
} from '../core/index.js';
import { pollInActivity } from './effect.js';
import type { Activities } from '../core/run/all-activities.js';

/* The last checks before an activity stops a node or routes clients to it. Each uses a fresh observation. */

/** Waits because another node may be briefly unavailable after a service restart or a dropped connection. */
export async function awaitSafeToStop(
  system: DataSystem,
  { cluster, node, accept, timeoutMs }: Parameters<Activities['stopNode']>[0],
  ctx: EffectContext,
): Promise<void> {
  const check = async () => findStopBlocker(await system.observe(cluster, ctx), node, accept);
  const details = (error?: Error): object => ({ node, waitingFor: error?.message });
  const blocker = await pollInActivity(check, (error) => !error, { timeoutMs, pollMs: 500, details }, ctx);
  if (blocker) throw blocker;
}

/**
 * Returns an error if commits currently depend on the node. The workflow checked this too, but another node
 * may have failed since.
 * @param accept The acknowledged risks, which may include the risk of stopping this node.
 * @throws If the node is the wrong server, or is or may be the primary, which only a switchover may stop.
 */
function findStopBlocker(view: ClusterView, node: NodeId, accept: readonly string[]): Error | undefined {
  const wrongServer = view.obstacles.find((o) => o.code === otherServer && o.node === node);
  if (wrongServer) {
    const remedy = `The node was not stopped. ${wrongServer.remedy}`;
    throw new RollgateError('IDENTITY_CHANGED', wrongServer.message, remedy);
  }
  const nodeView = findNode(view, node);
  const role = nodeView && valueOf(nodeView.role);
  if (role === 'primary') {
    throw new RollgateError(
      'PRIMARY_MOVED',
      `${node} became the primary after this step was planned`,
      'The node was not stopped. Retry the step to continue from the current state of the cluster.',
    );
  }
  if (role !== undefined) requireSameIdentity(view, node);
  const { verdict, evidence, acknowledgesWrites, window: risk } = nodeView?.stop ?? {};
  const mayStop = verdict === 'pass' || isAcknowledged(risk?.name, accept);
  // A node that the worker cannot reach may still be the standby that acknowledges commits.
  if ((role !== undefined || acknowledgesWrites) && !mayStop) {
    return new RollgateError(
      'GATE_HELD',
      `${node} can no longer be stopped safely: ${evidence ?? 'its status is unavailable'}`,
      'The node was not stopped. Wait until the other nodes are healthy, then retry the step.',
    );
  }
  // An unresponsive node, such as one that never became healthy, serves no clients. Stopping it is safe if
  // another node of its group is the primary.
  const hasOtherPrimary = groupOf(view, node)?.primaries.some((p) => p !== node) === true;
  if (role === undefined && !hasOtherPrimary) {
    throw new RollgateError(
      'NODE_UNHEALTHY',
      `could not determine the role of ${node}, and no other node in its replication group is known to be the primary`,
      'The node was not stopped. Make sure that the worker can reach the cluster, then retry the step.',
    );
  }
  return undefined;
}

const groupOf = ({ groups }: ClusterView, node: NodeId): ClusterView['groups'][number] | undefined =>
  groups.find((g) => g.nodes.some((n) => n.id === node));

function requireSameIdentity(view: ClusterView, node: NodeId): void {
  const group = groupOf(view, node);
  const identityOf = (id: NodeId | undefined): string | undefined => {
    const nodeView = id === undefined ? undefined : findNode(view, id);
    return nodeView && valueOf(nodeView.identity);
  };
  const primary = group?.primaries.find((p) => p !== node);
  const [actual, expected] = [identityOf(node), identityOf(primary)];
  // Without a primary there is nothing to compare. An unknown identifier counts as a mismatch.
  if (primary === undefined || (actual !== undefined && actual === expected)) return;
  throw new RollgateError(
    'IDENTITY_CHANGED',
    `the cluster identifier of ${node} (${actual ?? 'unknown'}) does not match that of primary ${primary} (${expected ?? 'unknown'})`,
    `The node was not stopped. Correct the address of ${node} in the cluster file, then start a new run.`,
  );
}

export function requireServing(view: ClusterView, node: NodeId): void {
  const nodeView = findNode(view, node);
  const primaries = groupOf(view, node)?.primaries ?? [];
  // A node that starts standalone is a second primary until it is attached, and writes to it would be lost.
  if (primaries.length > 1 && primaries.includes(node)) {
    throw new RollgateError(
      'NODE_UNHEALTHY',
      `cannot return ${node} to service because multiple nodes are accepting writes: ${primaries.join(', ')}`,
      'Keep the node that clients have written to as the primary, and reconfigure any other primary as its replica. Then retry the step.',
    );
  }
  const problem = nodeView ? whyUnhealthy(nodeView) : notKnown(`no status is available for ${node}`);
  if (!problem) return;
  throw new RollgateError(
    'NODE_UNHEALTHY',
    `cannot return ${node} to service: ${problem.observed}`,
    `Check the server log on ${node} and fix the problem. Then retry the step.`,
  );
}
