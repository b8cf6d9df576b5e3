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
} from '../../../core/index.js';
import { sleep } from '../../../util/poll.js';
import { settingsOf } from '../server/sessions.js';
import { awaitStream } from '../upgrade/switchover/rejoin.js';
import { answersAs } from '../upgrade/switchover/resume.js';
import { createSwitchover } from '../upgrade/switchover/switchover.js';
import { handOver } from './handover.js';
import { type Dependencies, lead, wakeEveryMs, wakeWhenEnded } from './lead.js';
import { logFailure } from './log-failure.js';
import { quickenStore } from './quick-store.js';
import { rehearse } from './rehearse.js';
import type { Member } from './status.js';
import { confirms, hasTag, isLeader } from './status.js';
import { findStopCallback, runStopCallback } from './stop-callback.js';
import {
  endMaintenance,
  isPaused,
  type PatroniSwitchoverDeps,
  requireMaintenance,
} from './switchover-context.js';
import { recover, rejoin, restrain, resume, revive } from './switchover-recovery.js';

/** For so long the maintenance mode is not asked for again before the primary is stopped, ms. */
const modeKnownMs = 500;
/** A replica that has lost its primary asks for it again after so long, and a bit: `wal_retrieve_retry_interval`, ms. */
const streamMs = 8000;

/**
 * The switchover of a cluster that Patroni manages. In maintenance mode Patroni starts and promotes nothing by itself, so the
 * fence and the proof of the exact position are ours. The lock is moved first: the old primary's Patroni gives it up because
 * its server is down, and the candidate's takes it and promotes, with its callbacks. So whoever ends the maintenance mode at
 * whichever moment gets a cluster whose lock and primary agree.
 */
export function createPatroniSwitchover(base: Dependencies): FencedSwitchover {
  /** Patroni keeps running while its server is stopped. */
  const launch = (cluster: ClusterSpec, node: NodeId): LaunchSpec => ({
    ...base.launch(cluster, node),
    supervisor: 'idle',
  });
  const idle = { ...base, launch };
  const postgres = createSwitchover({ ...idle, lead: (...input) => lead(idle, ...input) });
  const deps: PatroniSwitchoverDeps = { ...base, idle, postgres, stopCallbacks: new Map() };
  const handover = (cluster: ClusterSpec): Handover | undefined =>
    usesHandover(cluster) ? (from, options, ctx) => handOver(deps, cluster, from, options, ctx) : undefined;

  return {
    ...postgres,
    // Patroni manages primary_conninfo and its own metadata.
    reconcile: undefined,
    handover,
    rehearse: (...input) => rehearse(deps, ...input),
    look: look(deps),
    prepare: prepare(deps),
    makeReady: makeReady(deps),

    quicken: (cluster, ctx) => quickenStore(deps, cluster, ctx),
    fence: fence(deps),

    async promote(cluster, candidate, fence, options, ctx) {
      await requireMaintenance(deps, cluster, fence.node, ctx);
      return postgres.promote(cluster, candidate, fence, options, ctx);
    },

    async abandon(cluster, node, options, ctx) {
      await requireMaintenance(deps, cluster, node, ctx);
      await postgres.abandon(cluster, node, options, ctx);
    },
    revive: revive(deps),
    resume: resume(deps),
    recover: recover(deps),
    restrain: restrain(deps),
    rejoin: rejoin(deps),

    tidy: (cluster, _node, ctx) => endMaintenance(deps, cluster, ctx),
  };
}

const usesHandover = (cluster: ClusterSpec): boolean => settingsOf(cluster).patroni.switchover === 'patroni';

const look =
  (deps: PatroniSwitchoverDeps): FencedSwitchover['look'] =>
  async (cluster, group, options, ctx) => {
    const { maintenance, postgres } = deps;
    const [nodes, seen] = await Promise.all([
      postgres.look(cluster, group, options, ctx),
      maintenance.look(cluster).catch(messageOf),
    ]);
    if (typeof seen === 'string') {
      // Without the leader lock and the tags, no node is known to be the primary or a candidate.
      await sleep(wakeEveryMs, ctx.signal);
      return nodes.map(({ node }) => ({ node, kind: 'unknown', reason: seen }));
    }
    const isLed = nodes.some((n) => n.kind === 'primary');
    if (seen.pause === true) {
      // An unreachable node prevents any promotion. If that persists, let the watchdogs return control to Patroni.
      const isStuck = !isLed && nodes.some((n) => n.kind === 'unknown');
      // Do not wait for the watchdogs while writes are blocked.
      const kept = isStuck
        ? undefined
        : maintenance.keep(cluster, ctx).catch(logFailure(ctx, 'reset the watchdog timers'));
      if (!options.quick) await kept;
    } else if (!isLed) {
      // Patroni chooses the primary now: if we chose too, there might be two.
      await sleep(wakeEveryMs, ctx.signal);
      return nodes.map(({ node }) => ({ node, kind: 'unknown', reason: 'Patroni is electing a primary' }));
    }
    const { members } = seen;
    // In synchronous mode, Patroni switches over only to a synchronous standby.
    const isBound = usesHandover(cluster) && members.some(confirms);
    const barred = members
      .filter((m) => hasTag(m, 'nofailover') || (isBound && !confirms(m)))
      .map((m) => m.name);
    return keptByLock(nodes, members).map((n) => (barred.includes(n.node) ? withoutPosition(n) : n));
  };

const prepare =
  (deps: PatroniSwitchoverDeps): FencedSwitchover['prepare'] =>
  async (cluster, from, _candidates, ctx) => {
    const { maintenance, sessions } = deps;
    // A checkpoint writes what the shutdown would have to; slots are Patroni's.
    await Promise.all(
      cluster.nodes.map(({ id }) =>
        sessions.on(cluster, id, (session) => session.query('CHECKPOINT'), { statementTimeoutMs: 300_000 }),
      ),
    );
    await sessions.on(cluster, from, (session) => session.query('SELECT pg_switch_wal()'));
    if (!usesHandover(cluster)) await maintenance.begin(cluster, ctx);
  };

const makeReady =
  (deps: PatroniSwitchoverDeps): FencedSwitchover['makeReady'] =>
  async (cluster, primary, heir, ctx) => {
    const { maintenance, stopCallbacks } = deps;
    const { address } = nodeSpec(cluster, primary);
    stopCallbacks.set(address, await findStopCallback(deps, cluster, primary, primary, ctx));
    // Idle sessions expire quickly. Reopen them now instead of while writes are blocked.
    for (const { id } of cluster.nodes)
      void answersAs(deps, cluster, id, 'replica').catch(logFailure(ctx, `open a session on ${id}`));
    // Maintenance mode may have expired during the canary write, or an operator may have ended it.
    if (!(await isPaused(deps, cluster))) await maintenance.begin(cluster, ctx);
    // The primary may have died since the canary: until the successor streams again, another may be ahead.
    await awaitStream(deps, cluster, heir, primary, { timeoutMs: streamMs, pollMs: 20 }, ctx).catch(
      logFailure(ctx, `verify that ${heir} is streaming`),
    );
    ctx.signal.throwIfAborted();
  };

const fence =
  (deps: PatroniSwitchoverDeps): FencedSwitchover['fence'] =>
  async (cluster, primary, options, ctx) => {
    const { idle, postgres } = deps;
    await requireMaintenance(deps, cluster, primary, ctx);
    const askedAt = performance.now();
    const beforeStop = async (): Promise<void> => {
      await options.beforeStop?.();
      // Clients may have taken their time to end their transactions.
      if (performance.now() - askedAt >= modeKnownMs) await requireMaintenance(deps, cluster, primary, ctx);
    };
    const fence = await postgres.fence(cluster, primary, { ...options, beforeStop }, ctx);
    // Patroni releases the leader lock eventually in any case, so trigger that before checking the candidates.
    // If this fails, `lead` repeats it.
    void wakeWhenEnded(idle, cluster, primary, ctx).catch(
      logFailure(ctx, `trigger the Patroni HA loop on ${primary}`),
    );
    // Patroni does not wait for its callbacks either.
    void notifyStopped(deps, cluster, primary, options.heir, ctx).catch(
      logFailure(ctx, 'run the on_stop callback'),
    );
    return fence;
  };

const notifyStopped = async (
  deps: PatroniSwitchoverDeps,
  cluster: ClusterSpec,
  node: NodeId,
  candidate: NodeId,
  ctx: EffectContext,
): Promise<void> => {
  const command =
    deps.stopCallbacks.get(nodeSpec(cluster, node).address) ??
    (await findStopCallback(deps, cluster, node, candidate, ctx));
  await runStopCallback(deps, cluster, node, command, ctx);
};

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
