import type { Router } from '../core/index.js';
import { together } from './together.js';

/**
 * Several routers that clients pass one after the other. A node leaves the one nearest to the nodes first, so that those
 * before it find only what is left. Clients are held by all that can, and let go when everything behind them is right.
 *
 * @param routers the first that clients meet first
 */
export function inARow(routers: readonly Router[]): Router {
  const fromTheNodes = routers.toReversed();
  const holders = routers.filter((r) => r.hold);
  const inOrder = async (releaseOf: (router: Router) => Promise<void> | undefined): Promise<void> => {
    for (const router of fromTheNodes) if (!router.hold) await releaseOf(router);
    await all(holders.map(async (r) => releaseOf(r)));
  };
  const release: NonNullable<Router['release']> = (...input) => inOrder((r) => r.release?.(...input));
  const prepareRelease: NonNullable<Router['prepareRelease']> = async (...input) => {
    const rests = await Promise.all(routers.map(async (r) => r.prepareRelease?.(...input)));
    return () => inOrder((r) => rests[routers.indexOf(r)]?.() ?? r.release?.(...input));
  };
  return {
    async drain(cluster, node, ctx) {
      // One that takes no node out would let its clients come back to this one.
      const last: Router[] = [];
      for (const router of fromTheNodes) {
        if ((await router.state(cluster, node, ctx)) === 'not-managed') last.push(router);
        else await router.drain(cluster, node, ctx);
      }
      for (const router of last) await router.drain(cluster, node, ctx);
    },
    async restore(cluster, node, ctx) {
      for (const router of fromTheNodes) await router.restore(cluster, node, ctx);
    },
    state: async (cluster, node, ctx) =>
      together(await Promise.all(routers.map((r) => r.state(cluster, node, ctx)))),
    obstacles: async (cluster, ...input) =>
      (await Promise.all(routers.map(async (r) => (await r.obstacles?.(cluster, ...input)) ?? []))).flat(),
    ...(routers.some((r) => r.waiting) && {
      waiting: async (cluster, ctx) =>
        (await Promise.all(routers.map(async (r) => (await r.waiting?.(cluster, ctx)) ?? []))).flat(),
    }),
    ...(routers.some((r) => r.release) && { release }),
    ...(routers.some((r) => r.prepareRelease) && { prepareRelease }),
    ...(holders.length > 0 && {
      prolong: (cluster, ctx) => all(holders.map(async (r) => r.prolong?.(cluster, ctx))),
      async hold(cluster, primary, ctx) {
        try {
          await all(holders.map(async (r) => r.hold?.(cluster, primary, ctx)));
        } catch (error) {
          // One that is not held makes no use of the others.
          await release(cluster, primary, ctx);
          throw error;
        }
      },
    }),
  };
}

/** Each is waited for, whatever becomes of the others. @throws what the first has thrown */
async function all(calls: readonly Promise<void>[]): Promise<void> {
  const ends = await Promise.allSettled(calls);
  const failed = ends.find((e) => e.status === 'rejected');
  if (failed) throw failed.reason;
}
