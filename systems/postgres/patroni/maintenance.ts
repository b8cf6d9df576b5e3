import type { ClusterSpec, EffectContext, HostLookup, NodeId, NodeSpec } from '../../../core/index.js';
import { nodeSpec, RollgateError } from '../../../core/index.js';
import { sleep, waitUntil } from '../../../util/poll.js';
import type { PatroniClient } from './client.js';
import { endMaintenanceErrand, errandName, patienceMs } from './watchdog.js';
import { changeNothing, changeShared, readShared } from './shared-settings.js';
import { ClusterStatus, NodeStatus } from './status.js';
import { dataDirOf, requireTool } from './tool.js';

/** Patroni's maintenance mode around a switchover: https://patroni.readthedocs.io/en/latest/pause.html */
export interface Maintenance {
  /** Returns when every Patroni knows of it; whatever happens to us, the machines end it after a while. */
  begin(cluster: ClusterSpec, ctx: EffectContext): Promise<void>;
  /** Put off the moment at which the machines end it, as far as they answer. */
  keep(cluster: ClusterSpec, ctx: EffectContext): Promise<void>;
  /**
   * @returns false when the machine of this node ends it at this moment, and so may start its server as the primary
   * @throws HOST_UNKNOWN when it does not answer
   */
  holds(cluster: ClusterSpec, node: NodeId, ctx: EffectContext): Promise<boolean>;
  /** `holds` without asking: false also when that machine was last heard too long ago, e.g. because we were frozen. */
  surelyHolds(cluster: ClusterSpec, node: NodeId): boolean;
  /** Whether it was us who began it. */
  isOurs(cluster: ClusterSpec): Promise<boolean>;
  /** Let Patroni go on, if it was us who stopped it. Idempotent. */
  end(cluster: ClusterSpec, ctx: EffectContext): Promise<void>;
  /** The cluster by the word of whichever Patroni answers first. @throws SYSTEM_UNREACHABLE */
  look(cluster: ClusterSpec): Promise<ClusterStatus>;
  /** Let the Patroni of a node look around now, not only after `loop_wait`. @returns false when it does not answer */
  wake(cluster: ClusterSpec, node: NodeId): Promise<boolean>;
}

/** How long all Patronis may take to notice, ms: one amid a retry takes up to `retry_timeout`. */
const noticeMs = 20_000;
/** A Patroni that has just noticed may still be in a round that it began before, ms. */
const settleMs = 1500;
/** How often the errands are put off, ms. */
const keepEveryMs = 4000;
/** The margin before a machine ends the mode, ms: what is asked of Patroni has to be done by then. */
const marginMs = 5000;

export function createMaintenance(client: PatroniClient, hostOf: HostLookup): Maintenance {
  const askedAt = new Map<string, number>();
  /** When the errand of each node was put off. This clock goes on while our process is frozen. */
  const putOffAt = new Map<string, number>();
  const keyOf = (cluster: ClusterSpec, node: NodeId): string => JSON.stringify([cluster.name, node]);

  const wake: Maintenance['wake'] = (cluster, node) =>
    changeNothing(client, cluster, node).then(
      () => true,
      () => false,
    );
  const ofAny = <T>({ nodes }: ClusterSpec, ask: (node: NodeId) => Promise<T>): Promise<T> =>
    Promise.any(nodes.map(({ id }) => ask(id))).catch((error: unknown) => {
      throw error instanceof AggregateError ? error.errors[0] : error;
    });
  // Not `GET /patroni`, which tries for seconds to reach a server that is stopped.
  const look: Maintenance['look'] = (cluster) =>
    ofAny(cluster, (id) => client.get(cluster, id, '/cluster', ClusterStatus));
  const isKnownTo = async (cluster: ClusterSpec, node: NodeId): Promise<boolean> =>
    (await client.get(cluster, node, '/patroni', NodeStatus)).pause === true;
  const isOurs: Maintenance['isOurs'] = async (cluster) =>
    Boolean((await readShared(client, cluster)).rollgate);
  /** Every node still serves, so every Patroni must know: a silent one may act without knowing. */
  const isKnownToAll = async (cluster: ClusterSpec): Promise<boolean> => {
    const told = await Promise.all(
      cluster.nodes.map(async ({ id }) => {
        const knows = await isKnownTo(cluster, id).catch(() => false);
        if (!knows) await wake(cluster, id);
        return knows;
      }),
    );
    return told.every(Boolean);
  };
  const scopeOf = async (cluster: ClusterSpec): Promise<string> =>
    (await look(cluster)).scope ??
    // Before 3.2.0 a node says it only of itself.
    (await ofAny(cluster, (id) => client.get(cluster, id, '/patroni', NodeStatus))).patroni.scope;
  const setErrand = async (
    cluster: ClusterSpec,
    node: NodeSpec,
    scope: string,
    ctx: EffectContext,
  ): Promise<boolean> => {
    const host = hostOf(node);
    if (!host.has('watchdog')) throw unsupported(node.id);
    const now = performance.now();
    const errand = endMaintenanceErrand(scope, node.id, dataDirOf(node));
    const taken = await host.watchdog.arm(errand, ctx);
    if (taken) putOffAt.set(keyOf(cluster, node.id), now);
    return taken;
  };
  /** The machines first end what an earlier attempt has left, which takes patronictl some seconds. */
  const setErrands = async (cluster: ClusterSpec, scope: string, ctx: EffectContext): Promise<void> => {
    const taken = async (): Promise<boolean> =>
      (await Promise.all(cluster.nodes.map((node) => setErrand(cluster, node, scope, ctx)))).every(Boolean);
    if (!(await waitUntil(taken, { timeoutMs: noticeMs, pollMs: 500 }, ctx))) throw ending(cluster);
  };
  const surelyHolds: Maintenance['surelyHolds'] = (cluster, node) =>
    performance.now() - (putOffAt.get(keyOf(cluster, node)) ?? -Infinity) < patienceMs - marginMs;

  return {
    wake,
    look,
    isOurs,
    surelyHolds,
    async begin(cluster, ctx) {
      const scope = await scopeOf(cluster);
      await Promise.all(cluster.nodes.map((node) => requireTool(hostOf(node), scope, ctx)));
      await setErrands(cluster, scope, ctx);
      try {
        await changeShared(client, cluster, { pause: true, rollgate: { run: ctx.runId } });
      } finally {
        // If we were frozen, the machines found nothing to end: set the errands anew, even when told to stop.
        if (!cluster.nodes.every(({ id }) => surelyHolds(cluster, id)))
          await setErrands(cluster, scope, { ...ctx, signal: AbortSignal.timeout(2 * noticeMs) });
      }
      const known = (): Promise<boolean> => isKnownToAll(cluster);
      if (!(await waitUntil(known, { timeoutMs: noticeMs, pollMs: 100 }, ctx))) {
        throw new RollgateError(
          'SYSTEM_REFUSED',
          `some Patroni members of ${cluster.name} did not enter maintenance mode within ${noticeMs} ms`,
          'Check the Patroni logs. Maintenance mode ends automatically.',
        );
      }
      await sleep(settleMs, ctx.signal);
    },
    async keep(cluster, ctx) {
      if (performance.now() - (askedAt.get(cluster.name) ?? -Infinity) < keepEveryMs) return;
      askedAt.set(cluster.name, performance.now());
      const scope = await scopeOf(cluster);
      // A machine that is gone must not delay the others.
      await Promise.allSettled(cluster.nodes.map((node) => setErrand(cluster, node, scope, ctx)));
      ctx.signal.throwIfAborted();
    },
    async holds(cluster, node, ctx) {
      if (surelyHolds(cluster, node)) return true;
      return setErrand(cluster, nodeSpec(cluster, node), await scopeOf(cluster), ctx);
    },
    async end(cluster, ctx) {
      if (!(await isOurs(cluster))) return;
      const scope = await scopeOf(cluster);
      await changeShared(client, cluster, { pause: null, rollgate: null });
      await Promise.allSettled(
        cluster.nodes.map(async (node) => {
          // A Patroni that does not answer learns it from the store. When it wakes it may begin the mode once more, by a
          // request of ours that it has not read yet: its machine waits for that.
          if ((await wake(cluster, node.id)) && hostOf(node).has('watchdog'))
            await hostOf(node).watchdog.cancel(errandName(scope, node.id), ctx);
        }),
      );
      askedAt.delete(cluster.name);
    },
  };
}

const ending = (cluster: ClusterSpec): RollgateError =>
  new RollgateError(
    'HOST_UNKNOWN',
    `rollgate's watchdog timers on the hosts of ${cluster.name} are still ending Patroni maintenance mode after an earlier switchover attempt`,
    'rollgate retries the operation automatically.',
  );

const unsupported = (node: NodeId): RollgateError =>
  new RollgateError(
    'SPEC_INVALID',
    `the host.kind of ${node} does not support watchdog timers, so a worker crash would leave Patroni in maintenance mode`,
    'Use host.kind "installed" for nodes that Patroni manages.',
  );
