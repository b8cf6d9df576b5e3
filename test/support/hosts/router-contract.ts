import { expect, test } from 'vitest';
import type { ClusterSpec, EffectContext, Router, RoutingState } from '../../../core/index.js';

const ctx: EffectContext = {
  signal: new AbortController().signal,
  heartbeat: () => undefined,
  runId: 'router-contract',
};

/**
 * Defines the contract test that every router must pass. Call it from the router's test file.
 * @param setUp returns a cluster of at least two nodes, none of them drained, and a factory for the router
 */
export function routerContract(
  kind: string,
  setUp: () => Promise<{ readonly cluster: ClusterSpec; readonly create: () => Router }>,
): void {
  test(`R-ROUTE-1, R-SAGA-1: ${kind} drains and restores a node idempotently from any worker`, async () => {
    const { cluster, create } = await setUp();
    const [node, ...others] = cluster.nodes;
    if (!node || others.length === 0) throw new Error('the contract needs two nodes or more');
    // Each call uses a new router instance, as a different worker would.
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
