import type { ClusterSpec, EffectContext, NodeId, Router } from '../core/index.js';
import { nodeSpec } from '../core/index.js';

/** Clients that write to a cluster while its primary moves: if its router can, they wait and see no error. */
export interface Clients {
  /** Whether clients write to this node, as far as this call has seen to it. */
  areAt(node: NodeId): boolean;
  /** Whether the router can let clients wait. */
  readonly canWait: boolean;
  /** Whether clients wait because of this call. */
  readonly wait: boolean;
  /** They will be sent to this node in a moment: the router does beforehand what it can. */
  expect(heir: NodeId): Promise<void>;
  /** @throws CLIENTS_NOT_HELD, ROUTER_UNREACHABLE, ROUTER_REFUSED; no client waits then */
  hold(primary: NodeId): Promise<void>;
  /** @returns how long clients had to wait, ms; `undefined`: they did not */
  sendTo(primary: NodeId): Promise<number | undefined>;
  /** Prolong their wait no more: the router lets clients go by itself. */
  leave(): void;
}

/** A router holds clients briefly, in case we die. A fence on a busy machine takes longer: prolong it. */
const prolongEveryMs = 1000;
/** After so long a router may have changed, and is asked anew, ms. */
const preparedForMs = 2000;

export function clientsOf(router: Router, cluster: ClusterSpec, ctx: EffectContext): Clients {
  let at: NodeId | undefined;
  let since: number | undefined;
  let timer: NodeJS.Timeout | undefined;
  let prolonging: Promise<void> | undefined;
  let prepared: { heir: NodeId; until: number; rest: () => Promise<void> } | undefined;
  const prolong = (): void => {
    // A failure costs little: clients are let go early, at worst.
    prolonging ??= router.prolong?.(cluster, ctx).then(
      () => (prolonging = undefined),
      () => (prolonging = undefined),
    );
  };
  const leave = (): void => clearInterval(timer);
  return {
    leave,
    canWait: router.hold !== undefined,
    areAt: (node) => at === node || !router.release,
    get wait() {
      return since !== undefined;
    },
    async expect(heir) {
      const until = performance.now() + preparedForMs;
      // What fails here is tried again by the release, which says so.
      const rest = await router
        .prepareRelease?.(cluster, nodeSpec(cluster, heir), ctx)
        .catch(() => undefined);
      prepared = rest && { heir, until, rest };
    },
    async hold(primary) {
      if (!router.hold) return;
      at = undefined;
      const began = performance.now();
      await router.hold(cluster, nodeSpec(cluster, primary), ctx);
      since ??= began;
      leave();
      timer = setInterval(prolong, prolongEveryMs);
    },
    async sendTo(primary) {
      leave();
      await prolonging;
      const rest =
        prepared?.heir === primary && performance.now() < prepared.until ? prepared.rest : undefined;
      prepared = undefined;
      await (rest ? rest() : router.release?.(cluster, nodeSpec(cluster, primary), ctx));
      const waited = since === undefined ? undefined : Math.round(performance.now() - since);
      [at, since] = [primary, undefined];
      return waited;
    },
  };
}
