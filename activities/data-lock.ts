import {
  type ClusterSpec,
  describeHolder,
  type EffectContext,
  type Holder,
  isAnothers,
  type NodeId,
  RollgateError,
} from '../core/index.js';
import type { ActivityDependencies } from './effect.js';

/** Why the lock that was found on a node cannot be taken over, or `undefined` if its run is known to have ended. */
export async function lockConflict(
  { temporal, workflows }: Pick<ActivityDependencies, 'temporal' | 'workflows'>,
  cluster: ClusterSpec,
  node: NodeId,
  found: Holder,
): Promise<{ readonly message: string; readonly remedy: string } | undefined> {
  const own = { cluster: cluster.name, temporal };
  if (isAnothers(found, own)) return describeHolder(node, found, own);
  const workflowId = await workflows?.otherRunning(found);
  return workflowId === undefined ? undefined : describeHolder(node, { ...found, workflowId }, own);
}

/**
 * Lock the data of every node for a run. A lock is taken over only from a run that has ended.
 * @throws DATA_HELD
 */
export async function lockData(
  deps: ActivityDependencies,
  cluster: ClusterSpec,
  runId: string,
  ctx: EffectContext,
): Promise<void> {
  const locks = await Promise.all(
    cluster.nodes.map(async (node) => {
      const found = await deps.host(node).holder(node, ctx);
      if (!found || found.runId === runId) return { node };
      // The host rejects this case itself, and its error names the lock file that an operator may have to remove.
      if (isAnothers(found, { cluster: cluster.name, temporal: deps.temporal })) return { node };
      const conflict = await lockConflict(deps, cluster, node.id, found);
      if (conflict) throw new RollgateError('DATA_HELD', conflict.message, conflict.remedy);
      return { node, replaces: found.runId };
    }),
  );
  // A terminated run leaves its probe running. A probe on another host stops when its time limit expires.
  for (const ended of new Set(locks.flatMap((lock) => lock.replaces ?? [])))
    await deps.probe.stop(ended, ctx);
  const holder = {
    cluster: cluster.name,
    temporal: deps.temporal,
    runId,
    workflowId: deps.workflows?.ownId(),
    since: new Date().toISOString(),
  };
  await Promise.all(
    locks.map(({ node, replaces }) => deps.host(node).hold(node, { ...holder, replaces }, ctx)),
  );
}
