import { expect, test } from 'vitest';
import type { ClusterSpec, EffectContext, Router, RoutingState } from '../../../core/index.js';

const ctx: EffectContext = {
  signal: new AbortController().signal,
  heartbeat: () => undefined,
  runId: 'router-contract',
};

/**
 * What every router must do. A new one calls this in its own test.
 *
 * @param setUp a cluster of two nodes or more whose nodes are all routed to, and how a worker makes the router
 */
export function routerContract(
  kind: string,
  setUp: () => Promise<{ readonly cluster: ClusterSpec; readonly create: () => Router }>,
): void {
  test(`R-ROUTE-1, R-SAGA-1: ${kind} takes one node out and puts it back, whichever worker asks, and however often`, async () => {
    const { cluster, create } = await setUp();
    const [node, ...others] = cluster.nodes;
    if (!node || others.length === 0) throw new Error('the contract needs two nodes or more');
    // Each call is made by another worker, which remembers nothing.
    const states = (): Promise<RoutingState[]> =>
      Promise.all(cluster.nodes.map((n) => create().state(cluster, n, ctx)));
    const before = await states();
    expect(['routed', 'not-managed']).toContain(before[0]);

    for (let time = 0; time < 2; time++) await create().drain(cluster, node, ctx);
    const drained = before[0] === 'not-managed' ? 'not-managed' : 'drained';
    expect(await states()).toEqual([drained, ...before.slice(1)]);

    for (let time = 0; time < 2; time++) await create().restore(cluster, node, ctx);
    expect(await states()).toEqual(before);
  });
}
