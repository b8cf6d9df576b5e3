import {
  type ClusterSpec,
  describeHolder,
  type EffectContext,
  type Holder,
  isLockConflict,
  type NodeId,
  type NodeSpec,
  RollgateError,
} from '../core/index.js';
import type { Activities } from '../core/run/all-activities.js';
import type { LockScope, SkippedNode, Target } from '../core/run/activities.js';
import type { ActivityDependencies } from './effect.js';

/*
 * A run locks each node's data directory on its host. This prevents concurrent runs on the same data, even
 * under different cluster names or Temporal namespaces.
 *
 * Locking also stops the host's timers for automatic package updates. Runs that need no host access set
 * `accessibleOnly`, which skips inaccessible hosts and leaves those timers running.
 */

/** Returns why an existing lock cannot be taken over, or `undefined` if its run is known to have ended. */
export async function lockConflict(
  { temporal, workflows }: Pick<ActivityDependencies, 'temporal' | 'workflows'>,
  cluster: ClusterSpec,
  node: NodeId,
  lock: Holder,
): Promise<{ readonly message: string; readonly remedy: string } | undefined> {
  const caller = { cluster: cluster.name, temporal };
  if (isLockConflict(lock, caller)) return describeHolder(node, lock, caller);
  const workflowId = await workflows?.otherRunning(lock);
  return workflowId === undefined ? undefined : describeHolder(node, { ...lock, workflowId }, caller);
}

/**
 * Locks the data of every node, and returns the nodes that `accessibleOnly` allowed it to skip. A lock is
 * taken over only from a run that has ended.
 * @throws `DATA_HELD`.
 */
export async function lockData(
  deps: ActivityDependencies,
  { cluster, runId, accessibleOnly }: Target & LockScope,
  ctx: EffectContext,
): Promise<SkippedNode[]> {
  const { skipped, onEach } = createHostCalls(deps, { accessibleOnly }, ctx);
  const existing = new Map<NodeId, Holder | undefined>();
  await onEach(cluster.nodes, async (node) => {
    existing.set(node.id, await deps.host(node).lock.holder(ctx));
  });
  const stale = new Map<NodeId, string>();
  for (const [node, lock] of existing) {
    if (!lock || lock.runId === runId) continue;
    // The lock is from another cluster name or namespace. `acquire` rejects it below, with an error that
    // names the lock file that an operator may have to remove.
    if (isLockConflict(lock, { cluster: cluster.name, temporal: deps.temporal })) continue;
    const conflict = await lockConflict(deps, cluster, node, lock);
    if (conflict) throw new RollgateError('DATA_HELD', conflict.message, conflict.remedy);
    stale.set(node, lock.runId);
  }
  // A terminated run leaves its probe running. A probe on another host stops when its time limit expires.
  for (const ended of new Set(stale.values())) await deps.probe.stop(ended, ctx);
  const holder = {
    cluster: cluster.name,
    temporal: deps.temporal,
    runId,
    workflowId: deps.workflows?.ownId(),
    since: new Date().toISOString(),
  };
  // The host takes over only the lock named in `replaces`, because another run may have locked the node since
  // the check.
  const acquire = (node: NodeSpec): Promise<void> =>
    deps
      .host(node)
      .lock.acquire({ ...holder, replaces: stale.get(node.id) }, ctx, { lockOnly: accessibleOnly });
  // Concurrent runs compete for one node first. Otherwise each could lock some nodes, and both would fail.
  const nodes = cluster.nodes.filter(({ id }) => existing.has(id)).sort((a, b) => (a.id < b.id ? -1 : 1));
  await onEach(nodes.slice(0, 1), acquire);
  await onEach(nodes.slice(1), acquire);
  return skipped;
}

/**
 * `timersOnly`, which is used during long waits, keeps the locks and only restarts the package update timers.
 */
export async function unlockData(
  deps: ActivityDependencies,
  { cluster, runId, timersOnly, accessibleOnly }: Parameters<Activities['releaseData']>[0],
  ctx: EffectContext,
): Promise<SkippedNode[]> {
  const { skipped, onEach } = createHostCalls(deps, { accessibleOnly }, ctx);
  await onEach(cluster.nodes, async (node) => {
    const host = deps.host(node);
    await (timersOnly ? host.lock.releaseTimers?.(runId, ctx) : host.lock.release(runId, ctx));
  });
  return skipped;
}

interface HostCalls {
  readonly skipped: SkippedNode[];
  /**
   * Calls all nodes concurrently. Waits for every call before throwing, so that an undo action cannot race
   * with one.
   */
  readonly onEach: (nodes: readonly NodeSpec[], call: (node: NodeSpec) => Promise<void>) => Promise<void>;
}

function createHostCalls(
  { secrets }: ActivityDependencies,
  { accessibleOnly }: LockScope,
  ctx: EffectContext,
): HostCalls {
  const skipped: SkippedNode[] = [];
  return {
    skipped,
    async onEach(nodes, call) {
      const calls = nodes.map((node) =>
        call(node).catch((error: unknown) => {
          ctx.signal.throwIfAborted();
          // `DATA_HELD` comes from an accessible host on which another run has the lock, so it is never
          // skipped.
          if (!accessibleOnly || !(error instanceof RollgateError) || error.code === 'DATA_HELD') throw error;
          skipped.push({ node: node.id, reason: secrets.redact(error.message) });
        }),
      );
      await Promise.allSettled(calls);
      await Promise.all(calls);
    },
  };
}
