import type { ClusterSpec, EffectContext, NodeId, Router } from '../core/index.js';
import { nodeSpec } from '../core/index.js';
import { preparedReleaseMsOf } from '../core/switchover/prepared-release.js';

/**
 * Controls client traffic during one attempt of a switchover or cutover.
 *
 *   after         routedTo  pausedAt  clients
 *   (start)       unset     unset     unknown, because an earlier attempt may have paused them
 *   hold          unset     set       paused
 *   sendTo(node)  node      unset     routed to the node
 */
export interface Clients {
  /** Returns whether this attempt has routed the clients to `node`, or they need no routing. */
  areRoutedTo(node: NodeId): boolean;
  readonly canPause: boolean;
  /** Whether this attempt has paused the clients and not yet resumed them. */
  readonly arePaused: boolean;
  /** Lets the router do its slow work in advance, shortly before the clients are sent to `candidate`. */
  prepareRelease(candidate: NodeId): Promise<void>;
  /**
   * Pauses the clients, and keeps renewing the pause.
   * @throws `CLIENTS_NOT_HELD`, `ROUTER_UNREACHABLE` or `ROUTER_REFUSED`. A watchdog ends any partial pause.
   */
  hold(primary: NodeId): Promise<void>;
  /**
   * Resumes the clients on `primary`. Returns the length of the pause in ms, or `undefined` if there was
   * none.
   */
  sendTo(primary: NodeId, options?: { readonly keepsRoles: boolean }): Promise<number | undefined>;
  /** Keeps renewing a pause that an earlier attempt started. */
  keepRenewing(): void;
  /** Stops renewing the pause, so that the router resumes the clients when it expires. */
  stopRenewing(): void;
}

/**
 * A pause expires quickly in case the worker crashes. Fencing a busy host takes longer, so the pause is
 * renewed.
 */
const renewEveryMs = 1000;

const lastPauses = new Map<string, number>();

/** Returns the `performance.now()` at which this process last started to pause the cluster's clients. */
export const lastPauseOf = (cluster: ClusterSpec): number => lastPauses.get(cluster.name) ?? -Infinity;

export function createClientControl(router: Router, cluster: ClusterSpec, ctx: EffectContext): Clients {
  let routedTo: NodeId | undefined;
  let pausedAt: number | undefined;
  let timer: NodeJS.Timeout | undefined;
  let renewal: Promise<void> | undefined;
  let prepared: { candidate: NodeId; until: number; complete: () => Promise<void> } | undefined;
  const renew = (): void => {
    // A failure is ignored because, at worst, the clients resume early.
    renewal ??= router.prolong?.(cluster, ctx).then(
      () => (renewal = undefined),
      () => (renewal = undefined),
    );
  };
  const stopRenewing = (): void => clearInterval(timer);
  const keepRenewing = (): void => {
    stopRenewing();
    timer = setInterval(renew, renewEveryMs);
  };
  return {
    keepRenewing,
    stopRenewing,
    canPause: router.hold !== undefined,
    areRoutedTo: (node) => routedTo === node || !router.release,
    get arePaused() {
      return pausedAt !== undefined;
    },
    async prepareRelease(candidate) {
      const until = performance.now() + preparedReleaseMsOf(router);
      // After a failure, `sendTo` performs the full release and reports any error.
      const complete = await router
        .prepareRelease?.(cluster, nodeSpec(cluster, candidate), ctx)
        .catch(() => undefined);
      prepared = complete && { candidate, until, complete };
    },
    async hold(primary) {
      if (!router.hold) return;
      routedTo = undefined;
      const startedAt = performance.now();
      lastPauses.set(cluster.name, startedAt);
      await router.hold(cluster, nodeSpec(cluster, primary), ctx);
      pausedAt ??= startedAt;
      keepRenewing();
    },
    async sendTo(primary, options) {
      stopRenewing();
      await renewal;
      const complete =
        prepared?.candidate === primary && performance.now() < prepared.until ? prepared.complete : undefined;
      prepared = undefined;
      await (complete ? complete() : router.release?.(cluster, nodeSpec(cluster, primary), ctx, options));
      const pausedMs = pausedAt === undefined ? undefined : Math.round(performance.now() - pausedAt);
      [routedTo, pausedAt] = [primary, undefined];
      return pausedMs;
    },
  };
}
