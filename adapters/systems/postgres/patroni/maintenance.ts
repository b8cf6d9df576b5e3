import type { ClusterSpec, EffectContext, HostLookup, NodeId, NodeSpec } from '../../../../core/index.js';
import { nodeSpec, RollgateError } from '../../../../core/index.js';
import { sleep, waitUntil } from '../../../util/poll.js';
import type { PatroniClient } from './client.js';
import { maintenanceWatchdog, watchdogName, watchdogTimeoutMs } from './watchdog.js';
import { triggerHaLoop, patchConfig, readDynamicConfig } from './dynamic-config.js';
import { ClusterStatus, NodeStatus } from './status.js';
import { dataDirOf, requirePatronictl } from './patronictl.js';

/**
 * Controls Patroni's maintenance mode, which disables automatic failover during a switchover. A watchdog on
 * each host ends the mode unless a worker keeps renewing its timer, so a worker crash cannot leave the
 * cluster paused. https://patroni.readthedocs.io/en/latest/pause.html
 */
export interface Maintenance {
  /** Arms the watchdogs, enables maintenance mode, and waits until every member has entered it. */
  begin(cluster: ClusterSpec, ctx: EffectContext): Promise<void>;
  /** Renews the watchdog timers on all reachable hosts, at most once per `renewEveryMs`. */
  renew(cluster: ClusterSpec, ctx: EffectContext): Promise<void>;
  /**
   * Renews a node's watchdog if necessary. Returns false if it has fired and may be starting the server as
   * the primary.
   * @throws `HOST_UNKNOWN` if the host is unreachable.
   */
  ensureArmed(cluster: ClusterSpec, node: NodeId, ctx: EffectContext): Promise<boolean>;
  /**
   * Returns, without contacting the host, whether the watchdog was renewed too recently to fire within
   * `marginMs`.
   */
  isRecentlyArmed(cluster: ClusterSpec, node: NodeId): boolean;
  /** Returns whether rollgate, rather than an operator, enabled maintenance mode. */
  isOwnedByRollgate(cluster: ClusterSpec): Promise<boolean>;
  /** Ends maintenance mode if rollgate enabled it. This is idempotent. */
  end(cluster: ClusterSpec, ctx: EffectContext): Promise<void>;
  /**
   * Returns the cluster status from the first member that responds.
   * @throws `SYSTEM_UNREACHABLE`.
   */
  look(cluster: ClusterSpec): Promise<ClusterStatus>;
  /** Triggers a member's HA loop without waiting for `loop_wait`. Returns false if the request fails. */
  wake(cluster: ClusterSpec, node: NodeId): Promise<boolean>;
}

/**
 * How long members may take to enter maintenance mode. A member that is retrying a call needs up to
 * `retry_timeout`.
 */
const noticeMs = 20_000;
/** The time allowed for HA loops that started before maintenance mode to finish. */
export const loopGraceMs = 1500;
const renewEveryMs = 4000;
/** The time reserved for a promotion request to complete before a watchdog fires. */
export const marginMs = 5000;

export function createMaintenance(client: PatroniClient, hostOf: HostLookup): Maintenance {
  const renewedAt = new Map<string, number>();
  /** When each node's watchdog was last armed. The clock keeps running while this process is suspended. */
  const armedAt = new Map<string, number>();
  const keyOf = (cluster: ClusterSpec, node: NodeId): string => JSON.stringify([cluster.name, node]);

  const wake: Maintenance['wake'] = (cluster, node) =>
    triggerHaLoop(client, cluster, node).then(
      () => true,
      () => false,
    );
  const firstResponse = <T>({ nodes }: ClusterSpec, request: (node: NodeId) => Promise<T>): Promise<T> =>
    Promise.any(nodes.map(({ id }) => request(id))).catch((error: unknown) => {
      throw error instanceof AggregateError ? error.errors[0] : error;
    });
  // Avoid `GET /patroni`, which spends seconds trying to reach a stopped server.
  const readStatus: Maintenance['look'] = (cluster) =>
    firstResponse(cluster, (id) => client.get(cluster, id, '/cluster', ClusterStatus));
  const isPausedOn = async (cluster: ClusterSpec, node: NodeId): Promise<boolean> =>
    (await client.get(cluster, node, '/patroni', NodeStatus)).pause === true;
  const isOwnedByRollgate: Maintenance['isOwnedByRollgate'] = async (cluster) =>
    Boolean((await readDynamicConfig(client, cluster)).rollgate);
  /**
   * Requires confirmation from every member, because an unreachable Patroni could still act on its running
   * server.
   */
  const isPausedOnAll = async (cluster: ClusterSpec): Promise<boolean> => {
    const results = await Promise.all(
      cluster.nodes.map(async ({ id }) => {
        const isPaused = await isPausedOn(cluster, id).catch(() => false);
        if (!isPaused) await wake(cluster, id);
        return isPaused;
      }),
    );
    return results.every(Boolean);
  };
  const readScope = async (cluster: ClusterSpec): Promise<string> =>
    (await readStatus(cluster)).scope ??
    // Before Patroni 3.2.0, only `/patroni` reports the scope.
    (await firstResponse(cluster, (id) => client.get(cluster, id, '/patroni', NodeStatus))).patroni.scope;
  const armWatchdog = async (
    cluster: ClusterSpec,
    node: NodeSpec,
    scope: string,
    ctx: EffectContext,
  ): Promise<boolean> => {
    const host = hostOf(node);
    if (!host.has('watchdog')) throw unsupported(node.id);
    const now = performance.now();
    const watchdog = maintenanceWatchdog(scope, node.id, dataDirOf(node));
    const isArmed = await host.watchdog.arm(watchdog, ctx);
    if (isArmed) armedAt.set(keyOf(cluster, node.id), now);
    return isArmed;
  };
  /** Arms all watchdogs. A watchdog from an earlier attempt may need several seconds to finish first. */
  const armWatchdogs = async (cluster: ClusterSpec, scope: string, ctx: EffectContext): Promise<void> => {
    const tryArm = async (): Promise<boolean> =>
      (await Promise.all(cluster.nodes.map((node) => armWatchdog(cluster, node, scope, ctx)))).every(Boolean);
    if (!(await waitUntil(tryArm, { timeoutMs: noticeMs, pollMs: 500 }, ctx))) throw watchdogsBusy(cluster);
  };
  const isRecentlyArmed: Maintenance['isRecentlyArmed'] = (cluster, node) =>
    performance.now() - (armedAt.get(keyOf(cluster, node)) ?? -Infinity) < watchdogTimeoutMs - marginMs;

  return {
    wake,
    look: readStatus,
    isOwnedByRollgate,
    isRecentlyArmed,
    async begin(cluster, ctx) {
      const scope = await readScope(cluster);
      await Promise.all(cluster.nodes.map((node) => requirePatronictl(hostOf(node), scope, ctx)));
      await armWatchdogs(cluster, scope, ctx);
      try {
        // The `rollgate` key distinguishes this pause from an operator's. The watchdogs are armed first, so
        // that a worker crash immediately after this request cannot leave the cluster paused.
        await patchConfig(client, cluster, { pause: true, rollgate: { run: ctx.runId } });
      } finally {
        // If this worker was suspended, the watchdogs may have fired before the pause. Rearm them even after
        // cancellation.
        if (!cluster.nodes.every(({ id }) => isRecentlyArmed(cluster, id)))
          await armWatchdogs(cluster, scope, { ...ctx, signal: AbortSignal.timeout(2 * noticeMs) });
      }
      const allPaused = (): Promise<boolean> => isPausedOnAll(cluster);
      if (!(await waitUntil(allPaused, { timeoutMs: noticeMs, pollMs: 100 }, ctx))) {
        throw new RollgateError(
          'SYSTEM_REFUSED',
          `some Patroni members of ${cluster.name} did not enter maintenance mode within ${noticeMs} ms`,
          'Check the Patroni logs. Maintenance mode ends automatically.',
        );
      }
      await sleep(loopGraceMs, ctx.signal);
    },
    async renew(cluster, ctx) {
      if (performance.now() - (renewedAt.get(cluster.name) ?? -Infinity) < renewEveryMs) return;
      renewedAt.set(cluster.name, performance.now());
      const scope = await readScope(cluster);
      // An unreachable host must not delay the others.
      await Promise.allSettled(cluster.nodes.map((node) => armWatchdog(cluster, node, scope, ctx)));
      ctx.signal.throwIfAborted();
    },
    async ensureArmed(cluster, node, ctx) {
      if (isRecentlyArmed(cluster, node)) return true;
      return armWatchdog(cluster, nodeSpec(cluster, node), await readScope(cluster), ctx);
    },
    async end(cluster, ctx) {
      if (!(await isOwnedByRollgate(cluster))) return;
      const scope = await readScope(cluster);
      await patchConfig(client, cluster, { pause: null, rollgate: null });
      await Promise.allSettled(
        cluster.nodes.map(async (node) => {
          // An unresponsive Patroni reads the change from the DCS. Its watchdog stays armed, because that
          // Patroni may still process a pending pause request.
          if ((await wake(cluster, node.id)) && hostOf(node).has('watchdog'))
            await hostOf(node).watchdog.cancel(watchdogName(scope, node.id), ctx);
        }),
      );
      renewedAt.delete(cluster.name);
    },
  };
}

// HOST_UNKNOWN is retryable, and the watchdogs finish without an operator.
const watchdogsBusy = (cluster: ClusterSpec): RollgateError =>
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
