import { expect } from 'vitest';
import type { EffectContext, HostLookup, NodeSpec } from '../../../core/index.js';

/** In each round, several runs try to replace the previous winner, whose late release races with them. */
export async function expectAtomicTakeover(
  host: HostLookup,
  node: NodeSpec,
  ctx: EffectContext,
): Promise<void> {
  const common = { cluster: 'orders', temporal: 'ours', since: '2026-01-01T00:00:00Z' };
  let stale = 'first';
  await host(node).lock.acquire({ ...common, runId: stale }, ctx);
  for (let round = 0; round < 10; round++) {
    const attempts = ['a', 'b', 'c', 'd'].map(async (workflowId) => {
      const runId = `${workflowId}-${round}`;
      await host(node).lock.acquire({ ...common, runId, workflowId, replaces: stale }, { ...ctx, runId });
      return runId;
    });
    const [results] = await Promise.all([Promise.allSettled(attempts), host(node).lock.release(stale, ctx)]);
    stale = (await host(node).lock.holder(ctx))?.runId ?? 'none';
    expect(results.flatMap((result) => (result.status === 'fulfilled' ? result.value : []))).toEqual([stale]);
    for (const result of results) {
      if (result.status === 'rejected') expect(result.reason).toMatchObject({ code: 'DATA_HELD' });
    }
  }
}
