import {
  type ClusterSpec,
  type EffectContext,
  type FencedSwitchover,
  type NodeId,
  nodeSpec,
  RollgateError,
} from '../../../../core/index.js';
import { sleepUnlessAborted, waitUntil } from '../../../util/poll.js';
import { saveUnarchived } from '../upgrade/promotion/unarchived.js';
import { standbySignal } from '../upgrade/replica.js';
import { clearResumeGuard } from '../upgrade/switchover/guard.js';
import { requireNoPrimary } from '../upgrade/switchover/node-state.js';
import { awaitStream } from '../upgrade/switchover/rejoin.js';
import { respondsAs, awaitRole } from '../upgrade/switchover/resume.js';
import { type Dependencies, stopLingering, wakeEveryMs } from './leader-lock.js';
import { logFailure } from '../../../util/log-failure.js';
import { ClusterStatus, isSyncStandby, isLeader, isSynchronous, DynamicConfig } from './status.js';
import {
  endMaintenance,
  isInMaintenance,
  type PatroniSwitchoverDeps,
  requireMaintenance,
} from './switchover-context.js';

/** Patroni responds to a restart request only after the restart. */
const restartMs = 120_000;
/** How long a crashed primary may take to restart before Patroni elects another. `prepare` has run a checkpoint. */
const recoverMs = 15_000;

/**
 * Handles an interrupted promotion by ending maintenance mode, so that Patroni recovers according to the
 * leader lock.
 */
export const delegateRecoveryToPatroni =
  (deps: PatroniSwitchoverDeps): FencedSwitchover['revive'] =>
  async (cluster, _node, { timeoutMs }, ctx) => {
    await deps.maintenance.end(cluster, ctx);
    await awaitLeader(deps, cluster, timeoutMs, ctx);
  };

/**
 * Restarts the previous primary before maintenance mode ends. It may have released the leader lock, and a replica
 * that lacks the last writes could otherwise acquire it.
 */
export const restorePrimary =
  (deps: PatroniSwitchoverDeps): FencedSwitchover['resume'] =>
  async (cluster, node, options, ctx) => {
    const { client, idle } = deps;
    const host = deps.host(nodeSpec(cluster, node));
    if (!(await respondsAs(deps, cluster, node, 'primary'))) {
      await awaitLeaderLockRelease(deps, cluster, node, options.timeoutMs, ctx);
      await requireMaintenance(deps, cluster, node, ctx);
      await requireNoOtherPrimary(idle, cluster, node, ctx);
      // The fenced server may still be exiting, or may have been started as a standby.
      await stopLingering(idle, cluster, node, options, ctx);
      await host.files.remove(standbySignal, ctx);
      await client.send(cluster, node, 'POST', '/restart', {}, Math.max(options.timeoutMs, restartMs));
      await awaitRole(idle, cluster, node, 'primary', options, ctx);
      await awaitLeader(deps, cluster, options.timeoutMs, ctx, node);
    }
    await host.files.remove(standbySignal, ctx);
    // A primary that never stopped may also have had `standby.signal`. Remove the marker of an unfinished
    // restart too.
    await clearResumeGuard(host, ctx);
  };

/**
 * Stops a replica, which also cancels a pending promotion. In maintenance mode only the server stops, and its
 * Patroni keeps running.
 */
export const cancelPromotion =
  (deps: PatroniSwitchoverDeps): FencedSwitchover['restrain'] =>
  async (cluster, node, limits, ctx) => {
    if (await isInMaintenance(deps, cluster)) {
      await requireMaintenance(deps, cluster, node, ctx);
      return deps.postgres.restrain(cluster, node, limits, ctx);
    }
    const stop = new AbortController();
    // Before a synchronous standby stops, Patroni waits for the leader's HA loop to select another one.
    const signal = AbortSignal.any([ctx.signal, stop.signal]);
    const waking = wakeLeader(deps, cluster, { ...ctx, signal });
    try {
      await deps.host(nodeSpec(cluster, node)).lifecycle.stop(deps.launch(cluster, node), limits, ctx);
    } finally {
      stop.abort();
      await waking;
    }
  };

/** Ends maintenance mode, and waits until Patroni has made the node a streaming replica. */
export const rejoin =
  (deps: PatroniSwitchoverDeps): FencedSwitchover['rejoin'] =>
  async (cluster, node, upstream, { timeoutMs, pollMs }, ctx) => {
    await endMaintenance(deps, cluster, ctx);
    // As a standby, a previous primary would recycle the WAL that it has not archived yet.
    await saveUnarchived(deps, cluster, { node, upstream }, ctx);
    const status = await deps.client
      .get(cluster, node, '/cluster', ClusterStatus)
      .catch(logFailure(ctx, 'query Patroni'));
    // An unresponsive Patroni may be stopped, so start its service.
    if (!status) await deps.host(nodeSpec(cluster, node)).lifecycle.start(deps.launch(cluster, node), ctx);
    await awaitStream(deps, cluster, node, upstream, { timeoutMs, pollMs }, ctx);
    await awaitSynchronous(deps, cluster, upstream, timeoutMs, ctx);
  };

/** Like Patroni, tries to restart a crashed primary first, because it has every write. */
export const restartCrashedPrimary =
  (deps: PatroniSwitchoverDeps): FencedSwitchover['recover'] =>
  async (cluster, node, { pollMs }, ctx) => {
    const { client, idle, maintenance } = deps;
    // Recovery is rollgate's task only while rollgate has suspended Patroni.
    if (!(await maintenance.isOwnedByRollgate(cluster))) return;
    // Another node that has the lock is being promoted.
    const holder = (await maintenance.look(cluster)).members.find(isLeader)?.name;
    if (holder !== undefined && holder !== node) return;
    // The node's watchdog may be starting it concurrently.
    await requireMaintenance(deps, cluster, node, ctx);
    const limits = { timeoutMs: recoverMs, pollMs };
    try {
      await requireNoOtherPrimary(idle, cluster, node, ctx);
      await client.send(cluster, node, 'POST', '/restart', {}, limits.timeoutMs);
      await awaitRole(idle, cluster, node, 'primary', limits, ctx);
      await awaitLeader(deps, cluster, limits.timeoutMs, ctx, node);
    } catch (error) {
      ctx.signal.throwIfAborted();
      logFailure(ctx, `restart ${node} as the primary, so Patroni will elect a primary`)(error);
      await maintenance.end(cluster, ctx);
    }
  };

function requireNoOtherPrimary(
  deps: Dependencies,
  cluster: ClusterSpec,
  node: NodeId,
  ctx: EffectContext,
): Promise<void> {
  const others = cluster.nodes.map((n) => n.id).filter((id) => id !== node);
  const remedy = `Do not start ${node} manually. Patroni will restart it as a replica.`;
  return requireNoPrimary(deps, cluster, others, remedy, ctx);
}

/**
 * Waits until no other node holds the leader lock. A holder could still be promoted, for example after its
 * `pre_promote` script.
 */
async function awaitLeaderLockRelease(
  { maintenance }: Dependencies,
  cluster: ClusterSpec,
  node: NodeId,
  timeoutMs: number,
  ctx: EffectContext,
): Promise<void> {
  let holder: NodeId | undefined;
  const isFree = async (): Promise<boolean> => {
    holder = (await maintenance.look(cluster)).members.find(isLeader)?.name;
    if (holder === undefined || holder === node) return true;
    // The holder's Patroni releases the lock when it notices that its server has stopped.
    void maintenance.renew(cluster, ctx).catch(logFailure(ctx, 'reset the watchdog timers'));
    await maintenance.wake(cluster, holder);
    return false;
  };
  if (await waitUntil(isFree, { timeoutMs, pollMs: wakeEveryMs }, ctx)) return;
  throw new RollgateError(
    'NO_PRIMARY',
    `${node} cannot resume as the primary because ${holder ?? ''} still holds the Patroni leader lock`,
    `Check the Patroni log on ${holder ?? ''}. Patroni may be waiting for its pre_promote script.`,
  );
}

/** Waits until `expected`, or by default any node, holds the leader lock. */
async function awaitLeader(
  { client, maintenance }: Dependencies,
  cluster: ClusterSpec,
  timeoutMs: number,
  ctx: EffectContext,
  expected?: NodeId,
): Promise<void> {
  const hasLeader = async (): Promise<boolean> => {
    for (const { id } of cluster.nodes) await maintenance.wake(cluster, id);
    for (const { id } of cluster.nodes) {
      const status = await client
        .get(cluster, id, '/cluster', ClusterStatus)
        .catch(logFailure(ctx, 'query Patroni'));
      if (status)
        return status.members.some((m) => isLeader(m) && (expected === undefined || m.name === expected));
    }
    return false;
  };
  if (await waitUntil(hasLeader, { timeoutMs, pollMs: wakeEveryMs }, ctx)) return;
  throw new RollgateError(
    'NO_PRIMARY',
    `${expected === undefined ? 'no node acquired' : `${expected} did not acquire`} the Patroni leader lock within ${timeoutMs} ms`,
    'Check the Patroni logs.',
  );
}

/** After a promotion, commits are asynchronous until then. */
async function awaitSynchronous(
  { client, maintenance }: Dependencies,
  cluster: ClusterSpec,
  primary: NodeId,
  timeoutMs: number,
  ctx: EffectContext,
): Promise<void> {
  if (!isSynchronous(await client.get(cluster, primary, '/config', DynamicConfig))) return;
  const hasSyncStandby = async (): Promise<boolean> => {
    if ((await client.get(cluster, primary, '/cluster', ClusterStatus)).members.some(isSyncStandby))
      return true;
    await maintenance.wake(cluster, primary);
    return false;
  };
  if (await waitUntil(hasSyncStandby, { timeoutMs, pollMs: 500 }, ctx)) return;
  throw new RollgateError(
    'NODE_UNHEALTHY',
    `Patroni did not select a synchronous standby within ${timeoutMs} ms`,
    `Check the Patroni log on ${primary}. Until a synchronous standby is selected, new commits may exist only on the primary.`,
  );
}

/** Triggers the leader's HA loop every second until `ctx.signal` is aborted. */
async function wakeLeader(
  { client, maintenance }: Dependencies,
  cluster: ClusterSpec,
  ctx: EffectContext,
): Promise<void> {
  const [first] = cluster.nodes;
  while (first && !ctx.signal.aborted) {
    await sleepUnlessAborted(1000, ctx.signal);
    const status = await client
      .get(cluster, first.id, '/cluster', ClusterStatus)
      .catch(logFailure(ctx, 'query Patroni'));
    // If the leader is unknown, trigger every node.
    const leader = status?.members.find(isLeader)?.name;
    const targets = leader === undefined ? cluster.nodes.map((n) => n.id) : [leader];
    await Promise.all(targets.map((id) => maintenance.wake(cluster, id)));
  }
}
