import type { ClusterSpec, EffectContext, FencedSwitchover, Limits } from '../../../../../core/index.js';
import { messageOf, nodeSpec, RollgateError } from '../../../../../core/index.js';
import { waitUntil } from '../../../../util/poll.js';
import { cleanUpSlots } from '../switchover-slots.js';
import { canCommit } from '../commits.js';
import { saveUnarchived } from '../promotion/unarchived.js';
import { isDelayed, pauseSlotSync, repoint, startAsReplica, streamsFrom } from '../replica.js';
import { registerTopology } from '../repmgr/metadata.js';
import { hostUnknown, type SwitchoverDependencies } from './control-file.js';
import { repointDeferred } from './followers.js';
import { clearGuard, clearResumeGuard } from './guard.js';
import { respondsAs, awaitRole, ensureStopped } from './resume.js';

/**
 * A running replica is repointed. Any other node is stopped, reconfigured and started as a replica. The guard
 * is cleared last, because it marks the node's switchover as unfinished.
 */
export const rejoin =
  (deps: SwitchoverDependencies): FencedSwitchover['rejoin'] =>
  async (cluster, node, upstream, { stopMs, staying, ...limits }, ctx) => {
    const { sessions } = deps;
    const host = deps.host(nodeSpec(cluster, node));
    const launch = deps.launch(cluster, node);
    await repointDeferred(sessions, cluster, upstream, ctx);
    const status = await host.lifecycle.status(launch, ctx);
    if (status.kind === 'unknown') throw hostUnknown(node, status.reason);
    if (status.kind === 'running' && (await respondsAs(deps, cluster, node, 'replica'))) {
      await sessions.withClient(cluster, upstream, (client) =>
        repoint(sessions, cluster, node, { id: upstream, client }),
      );
    } else {
      // The old primary may still be archiving or sending WAL. It gets `stopMs` to exit, unless commits on
      // the new primary are blocked until it returns as a synchronous standby.
      const isNeeded = (): Promise<boolean> =>
        sessions.withClient(cluster, upstream, async (client) => !(await canCommit(client)));
      // If the cluster uses repmgr, update its metadata now, because each repmgrd rereads it when the
      // previous primary returns. After a failure, the last step of the switchover tries again.
      await registerTopology(sessions, cluster, upstream).catch((error: unknown) =>
        ctx.warn?.(`could not update repmgr.nodes: ${messageOf(error)}`),
      );
      await ensureStopped(deps, cluster, node, { ...limits, lingerMs: stopMs, isNeeded }, ctx);
      // A standby would recycle the WAL that it did not archive as the primary.
      await saveUnarchived(deps, cluster, { node, upstream }, ctx);
      // This only writes `standby.signal` and the connection settings.
      await startAsReplica(deps, cluster, node, upstream, ctx);
      // The node's original failover slots would make slot synchronization fail.
      await pauseSlotSync(deps, cluster, { node, upstream }, ctx);
      await host.lifecycle.start(launch, ctx);
      await awaitRole(deps, cluster, node, 'replica', limits, ctx);
    }
    if (!(await sessions.withClient(cluster, node, isDelayed)))
      await awaitStream(deps, cluster, node, upstream, limits, ctx);
    await cleanUpSlots(sessions, cluster, node, staying);
    await clearGuard(host, ctx);
    await clearResumeGuard(host, ctx);
  };

/** @throws `NODE_UNHEALTHY` on timeout. */
export async function awaitStream(
  { sessions }: Pick<SwitchoverDependencies, 'sessions'>,
  cluster: ClusterSpec,
  node: string,
  upstream: string,
  limits: Limits,
  ctx: EffectContext,
): Promise<void> {
  const isStreaming = (): Promise<boolean> =>
    sessions.withClient(cluster, upstream, (client) => streamsFrom(client, node));
  if (await waitUntil(isStreaming, { ...limits, pollMs: 20 }, ctx)) return;
  throw new RollgateError(
    'NODE_UNHEALTHY',
    `replica ${node} did not start streaming from ${upstream} within ${limits.timeoutMs} ms`,
    `Check the server log of ${node}. If ${node} has diverged from ${upstream}, rebuild it.`,
  );
}
