import { setTimeout as sleep } from 'node:timers/promises';
import {
  type ClusterSpec,
  type EffectContext,
  type FencedSwitchover,
  type Handover,
  type LaunchSpec,
  messageOf,
  type NodeId,
  nodeSpec,
  type NodeState,
  RollgateError,
} from '../../../core/index.js';
import { waitUntil } from '../../../util/poll.js';
import { settingsOf } from '../server/sessions.js';
import { saveUnarchived } from '../upgrade/promotion/unarchived.js';
import { standbySignal } from '../upgrade/replica.js';
import { liftResuming } from '../upgrade/switchover/guard.js';
import { requireNoPrimary } from '../upgrade/switchover/node-state.js';
import { awaitStream } from '../upgrade/switchover/rejoin.js';
import { answersAs, awaitRole } from '../upgrade/switchover/resume.js';
import { createSwitchover } from '../upgrade/switchover/switchover.js';
import { handOver } from './handover.js';
import { type Dependencies, endedByOthers, endLingering, lead, wakeEveryMs, wakeWhenEnded } from './lead.js';
import { logFailure } from './log-failure.js';
import { quickenStore } from './quick-store.js';
import { rehearse } from './rehearse.js';
import type { Member } from './status.js';
import { ClusterStatus, confirms, hasTag, isLeader, isSynchronous, SharedSettings } from './status.js';
import { findStopCallback, runStopCallback } from './stop-callback.js';

/** For so long the maintenance mode is not asked for again before the primary is stopped, ms. */
const modeKnownMs = 500;
/** How long a restart may take, ms: Patroni answers when it is over. */
const restartMs = 120_000;
/** A replica that has lost its primary asks for it again after so long, and a bit: `wal_retrieve_retry_interval`, ms. */
const streamMs = 8000;
/** A primary that died has this long to come back before another one leads, ms: its log was flushed by the preparation. */
const recoverMs = 15_000;

/**
 * The switchover of a cluster that Patroni manages. In maintenance mode Patroni starts and promotes nothing by itself, so the
 * fence and the proof of the exact position are ours. The lock is moved first: the old primary's Patroni gives it up because
 * its server is down, and the candidate's takes it and promotes, with its callbacks. So whoever ends the maintenance mode at
 * whichever moment gets a cluster whose lock and primary agree.
 */
export function createPatroniSwitchover(deps: Dependencies): FencedSwitchover {
  const { sessions, client, maintenance, host: hostOf } = deps;
  /** Patroni goes on while a server is stopped under it. */
  const launch = (cluster: ClusterSpec, node: NodeId): LaunchSpec => ({
    ...deps.launch(cluster, node),
    supervisor: 'idle',
  });
  const idle = { ...deps, launch };
  const own = createSwitchover({ ...idle, lead: (...input) => lead(idle, ...input) });

  /** By node address. They are read before the fence, so that clients do not wait for it. */
  const stopCallbacks = new Map<string, readonly string[]>();
  const notifyStopped = async (
    cluster: ClusterSpec,
    node: NodeId,
    candidate: NodeId,
    ctx: EffectContext,
  ): Promise<void> => {
    const command =
      stopCallbacks.get(nodeSpec(cluster, node).address) ??
      (await findStopCallback(deps, cluster, node, candidate, ctx));
    await runStopCallback(deps, cluster, node, command, ctx);
  };

  const isPaused = async (cluster: ClusterSpec): Promise<boolean> =>
    (await maintenance.look(cluster)).pause === true;
  /** @param closed the node whose machine starts it as the primary when nobody works on this for a while */
  const requireMaintenance = async (
    cluster: ClusterSpec,
    closed: NodeId,
    ctx: EffectContext,
  ): Promise<void> => {
    if ((await maintenance.holds(cluster, closed, ctx)) && (await isPaused(cluster))) return;
    throw endedByOthers(cluster);
  };

  /** Patroni, once out of the mode, ends a primary that has not its lock, with what was written there. */
  const endMaintenance = async (cluster: ClusterSpec, ctx: EffectContext): Promise<void> => {
    const { pause, members } = await maintenance.look(cluster);
    const leader = members.find(isLeader)?.name;
    if (pause !== true) return maintenance.end(cluster, ctx);
    if (leader !== undefined && (await answersAs(deps, cluster, leader, 'primary'))) {
      // Patroni is about to restart the previous primary as a standby. An unreachable host must not prevent that, and `rejoin` tries again.
      const stopped = members.filter(
        ({ name, state }) =>
          name !== leader && state !== 'streaming' && cluster.nodes.some(({ id }) => id === name),
      );
      for (const { name: node } of stopped)
        await saveUnarchived(deps, cluster, { node, upstream: leader }, ctx).catch(
          logFailure(ctx, `save the unarchived WAL of ${node}`),
        );
      return maintenance.end(cluster, ctx);
    }
    await Promise.all(cluster.nodes.map(({ id }) => maintenance.wake(cluster, id)));
    throw new RollgateError(
      'NO_PRIMARY',
      leader === undefined
        ? 'no node holds the Patroni leader lock'
        : `${leader} holds the Patroni leader lock but does not accept writes`,
      'Check the Patroni logs. rollgate keeps the cluster in maintenance mode until the primary holds the leader lock.',
    );
  };

  const handover = (cluster: ClusterSpec): Handover | undefined =>
    settingsOf(cluster).patroni.switchover === 'patroni'
      ? (from, options, ctx) => handOver(deps, cluster, from, options, ctx)
      : undefined;

  return {
    ...own,
    // Patroni manages primary_conninfo and its own metadata.
    reconcile: undefined,
    handover,
    rehearse: (...input) => rehearse(deps, ...input),

    async look(cluster, group, options, ctx) {
      const [nodes, seen] = await Promise.all([
        own.look(cluster, group, options, ctx),
        maintenance.look(cluster).catch(messageOf),
      ]);
      if (typeof seen === 'string') {
        // Without the leader lock and the tags, no node is known to be the primary or a candidate.
        await sleep(wakeEveryMs, undefined, { signal: ctx.signal });
        return nodes.map(({ node }) => ({ node, kind: 'unknown', reason: seen }));
      }
      const isLed = nodes.some((n) => n.kind === 'primary');
      if (seen.pause === true) {
        // Nobody is promoted as long as a node is out of our reach. If that lasts the machines give Patroni its cluster back.
        const isStuck = !isLed && nodes.some((n) => n.kind === 'unknown');
        // While clients wait, nothing else is waited for.
        const kept = isStuck
          ? undefined
          : maintenance.keep(cluster, ctx).catch(logFailure(ctx, 'reset the watchdog timers'));
        if (!options.quick) await kept;
      } else if (!isLed) {
        // Patroni chooses the primary now: if we chose too, there might be two.
        await sleep(wakeEveryMs, undefined, { signal: ctx.signal });
        return nodes.map(({ node }) => ({ node, kind: 'unknown', reason: 'Patroni is electing a primary' }));
      }
      const { members } = seen;
      // If commits wait for some standbys, Patroni by itself lets only one of those lead.
      const isBound = handover(cluster) !== undefined && members.some(confirms);
      const barred = members
        .filter((m) => hasTag(m, 'nofailover') || (isBound && !confirms(m)))
        .map((m) => m.name);
      return keptByLock(nodes, members).map((n) => (barred.includes(n.node) ? withoutPosition(n) : n));
    },

    async prepare(cluster, from, _candidates, ctx) {
      // A checkpoint writes what the shutdown would have to; slots are Patroni's.
      await Promise.all(
        cluster.nodes.map(({ id }) =>
          sessions.on(cluster, id, (session) => session.query('CHECKPOINT'), { statementTimeoutMs: 300_000 }),
        ),
      );
      await sessions.on(cluster, from, (session) => session.query('SELECT pg_switch_wal()'));
      if (!handover(cluster)) await maintenance.begin(cluster, ctx);
    },

    async makeReady(cluster, primary, heir, ctx) {
      const { address } = nodeSpec(cluster, primary);
      stopCallbacks.set(address, await findStopCallback(deps, cluster, primary, primary, ctx));
      // Sessions are kept for a moment only, and those of the last look may be gone when clients wait for the next one.
      for (const { id } of cluster.nodes)
        void answersAs(deps, cluster, id, 'replica').catch(logFailure(ctx, `open a session on ${id}`));
      // The mode may have ended: the canary took too long, or a colleague has ended it.
      if (!(await isPaused(cluster))) await maintenance.begin(cluster, ctx);
      // The primary may have died since the canary: until the successor streams again, another may be ahead.
      await awaitStream(deps, cluster, heir, primary, { timeoutMs: streamMs, pollMs: 20 }, ctx).catch(
        logFailure(ctx, `verify that ${heir} is streaming`),
      );
      ctx.signal.throwIfAborted();
    },

    quicken: (cluster, ctx) => quickenStore(deps, cluster, ctx),

    async fence(cluster, primary, options, ctx) {
      await requireMaintenance(cluster, primary, ctx);
      const askedAt = performance.now();
      const beforeStop = async (): Promise<void> => {
        await options.beforeStop?.();
        // Clients may have taken their time to end their transactions.
        if (performance.now() - askedAt >= modeKnownMs) await requireMaintenance(cluster, primary, ctx);
      };
      const fence = await own.fence(cluster, primary, { ...options, beforeStop }, ctx);
      // Its Patroni gives the lock up by itself sooner or later, so that need not wait for our look at the candidates. What fails
      // here is done again by `lead`.
      void wakeWhenEnded(idle, cluster, primary, ctx).catch(
        logFailure(ctx, `trigger the Patroni HA loop on ${primary}`),
      );
      // Patroni does not wait for its callbacks either.
      void notifyStopped(cluster, primary, options.heir, ctx).catch(
        logFailure(ctx, 'run the on_stop callback'),
      );
      return fence;
    },

    async promote(cluster, candidate, fence, options, ctx) {
      await requireMaintenance(cluster, fence.node, ctx);
      return own.promote(cluster, candidate, fence, options, ctx);
    },

    async abandon(cluster, node, options, ctx) {
      await requireMaintenance(cluster, node, ctx);
      await own.abandon(cluster, node, options, ctx);
    },

    /** Patroni knows what has become of the lock, and brings the cluster back from there. */
    async revive(cluster, _node, { timeoutMs }, ctx) {
      await maintenance.end(cluster, ctx);
      await awaitLeader(deps, cluster, timeoutMs, ctx);
    },

    /**
     * The old primary goes on before the maintenance mode ends. Its Patroni may have given up the lock: then another node,
     * which lacks the last writes, could win the race for it.
     */
    async resume(cluster, node, options, ctx) {
      const spec = nodeSpec(cluster, node);
      const host = hostOf(spec);
      if (!(await answersAs(deps, cluster, node, 'primary'))) {
        await awaitLock(deps, cluster, node, options.timeoutMs, ctx);
        await requireMaintenance(cluster, node, ctx);
        const others = cluster.nodes.map((n) => n.id).filter((id) => id !== node);
        await requireNoPrimary(
          idle,
          cluster,
          others,
          `Do not start ${node} manually. Patroni will restart it as a replica.`,
          ctx,
        );
        await endLingering(idle, cluster, node, options, ctx);
        await host.files.remove(standbySignal, ctx);
        await client.send(cluster, node, 'POST', '/restart', {}, Math.max(options.timeoutMs, restartMs));
        await awaitRole(idle, cluster, node, 'primary', options, ctx);
        await awaitLeader(deps, cluster, options.timeoutMs, ctx, node);
      }
      await host.files.remove(standbySignal, ctx);
      await liftResuming(host, ctx);
    },

    /** A primary that has died is started first, as Patroni does: it has everything. */
    async recover(cluster, node, { pollMs }, ctx) {
      if (!(await maintenance.isOurs(cluster))) return;
      // Another node that has the lock is being promoted.
      const holder = (await maintenance.look(cluster)).members.find(isLeader)?.name;
      if (holder !== undefined && holder !== node) return;
      // The node's machine may be starting it at this moment.
      await requireMaintenance(cluster, node, ctx);
      const limits = { timeoutMs: recoverMs, pollMs };
      try {
        const others = cluster.nodes.map((n) => n.id).filter((id) => id !== node);
        await requireNoPrimary(
          idle,
          cluster,
          others,
          `Do not start ${node} manually. Patroni will restart it as a replica.`,
          ctx,
        );
        await client.send(cluster, node, 'POST', '/restart', {}, limits.timeoutMs);
        await awaitRole(idle, cluster, node, 'primary', limits, ctx);
        await awaitLeader(deps, cluster, limits.timeoutMs, ctx, node);
      } catch (error) {
        ctx.signal.throwIfAborted();
        logFailure(ctx, `restart ${node} as the primary, so Patroni will elect a primary`)(error);
        await maintenance.end(cluster, ctx);
      }
    },

    async restrain(cluster, node, limits, ctx) {
      if (await isPaused(cluster)) {
        await requireMaintenance(cluster, node, ctx);
        return own.restrain(cluster, node, limits, ctx);
      }
      const spec = nodeSpec(cluster, node);
      const stop = new AbortController();
      // Patroni first lets another standby confirm the commits, as soon as the leader notices.
      const waking = wakeLeader(deps, cluster, {
        ...ctx,
        signal: AbortSignal.any([ctx.signal, stop.signal]),
      });
      try {
        await hostOf(spec).lifecycle.stop(deps.launch(cluster, node), limits, ctx);
      } finally {
        stop.abort();
        await waking;
      }
    },

    async rejoin(cluster, node, upstream, { timeoutMs, pollMs }, ctx) {
      await endMaintenance(cluster, ctx);
      await saveUnarchived(deps, cluster, { node, upstream }, ctx);
      const spec = nodeSpec(cluster, node);
      const runs = await client
        .get(cluster, node, '/cluster', ClusterStatus)
        .catch(logFailure(ctx, 'query Patroni'));
      if (!runs) await hostOf(spec).lifecycle.start(deps.launch(cluster, node), ctx);
      await awaitStream(deps, cluster, node, upstream, { timeoutMs, pollMs }, ctx);
      await awaitSynchronous(deps, cluster, upstream, timeoutMs, ctx);
    },

    tidy: (cluster, _node, ctx) => endMaintenance(cluster, ctx),
  };
}

/** A node that may not lead is no candidate, whatever it has. */
const withoutPosition = (standing: NodeState): NodeState =>
  standing.kind === 'replica'
    ? { node: standing.node, kind: 'replica', ...(standing.guard && { guard: standing.guard }) }
    : standing;

/** Patroni keeps whoever has its lock, and ends any other primary: no client may be sent to that one. */
function keptByLock(nodes: readonly NodeState[], members: readonly Member[]): readonly NodeState[] {
  const leader = members.find(isLeader)?.name;
  const [primary, second] = nodes.filter((n) => n.kind === 'primary');
  if (!primary || second || leader === undefined || leader === primary.node) return nodes;
  const reason = `${leader} holds the Patroni leader lock`;
  return nodes.map((n) => (n === primary ? { node: n.node, kind: 'unknown', reason } : n));
}

/** Another node that has the lock may still be promoted, e.g. when its `pre_promote` has ended. */
async function awaitLock(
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
    // The holder's Patroni gives the lock up when it notices that its server is stopped.
    void maintenance.keep(cluster, ctx).catch(logFailure(ctx, 'reset the watchdog timers'));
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

/** @param wanted the node that has to lead; default: any */
async function awaitLeader(
  { client, maintenance }: Dependencies,
  cluster: ClusterSpec,
  timeoutMs: number,
  ctx: EffectContext,
  wanted?: NodeId,
): Promise<void> {
  const leads = async (): Promise<boolean> => {
    for (const { id } of cluster.nodes) await maintenance.wake(cluster, id);
    for (const { id } of cluster.nodes) {
      const seen = await client
        .get(cluster, id, '/cluster', ClusterStatus)
        .catch(logFailure(ctx, 'query Patroni'));
      if (seen) return seen.members.some((m) => isLeader(m) && (wanted === undefined || m.name === wanted));
    }
    return false;
  };
  if (await waitUntil(leads, { timeoutMs, pollMs: wakeEveryMs }, ctx)) return;
  throw new RollgateError(
    'NO_PRIMARY',
    `${wanted === undefined ? 'no node acquired' : `${wanted} did not acquire`} the Patroni leader lock within ${timeoutMs} ms`,
    'Check the Patroni logs.',
  );
}

/** After every promotion commits wait for nobody, until Patroni has chosen who confirms them. */
async function awaitSynchronous(
  { client, maintenance }: Dependencies,
  cluster: ClusterSpec,
  primary: NodeId,
  timeoutMs: number,
  ctx: EffectContext,
): Promise<void> {
  if (!isSynchronous(await client.get(cluster, primary, '/config', SharedSettings))) return;
  const isBack = async (): Promise<boolean> => {
    if ((await client.get(cluster, primary, '/cluster', ClusterStatus)).members.some(confirms)) return true;
    await maintenance.wake(cluster, primary);
    return false;
  };
  if (await waitUntil(isBack, { timeoutMs, pollMs: 500 }, ctx)) return;
  throw new RollgateError(
    'NODE_UNHEALTHY',
    `Patroni did not select a synchronous standby within ${timeoutMs} ms`,
    `Check the Patroni log on ${primary}. Until a synchronous standby is selected, new commits may exist only on the primary.`,
  );
}

/** Wake the leader again and again, until told to stop. */
async function wakeLeader(
  { client, maintenance }: Dependencies,
  cluster: ClusterSpec,
  ctx: EffectContext,
): Promise<void> {
  const { signal } = ctx;
  const [any] = cluster.nodes;
  while (any && !signal.aborted) {
    // This rejects only on abort, which ends the loop.
    await sleep(1000, undefined, { signal }).catch(() => undefined);
    const seen = await client
      .get(cluster, any.id, '/cluster', ClusterStatus)
      .catch(logFailure(ctx, 'query Patroni'));
    // All nodes are woken if there is no answer: one of them leads.
    const leader = seen?.members.find(isLeader)?.name;
    await Promise.all(
      (leader === undefined ? cluster.nodes.map((n) => n.id) : [leader]).map((id) =>
        maintenance.wake(cluster, id),
      ),
    );
  }
}
