import { expect, it } from 'vitest';
import { fenceFrom, type FenceEvidence } from '../../../core/index.js';
import { Model, modelDependencies } from '../../fakes/model.js';
import { requireSwitchover } from '../../../activities/effect.js';

it('R-ROLL-7: a promotion compiles only with a fence', async () => {
  const model = new Model();
  const cluster = model.cluster('orders');
  const switchover = requireSwitchover('fence', modelDependencies(model).system(cluster));
  const evidence: FenceEvidence = {
    group: 'default',
    node: 'a',
    epoch: 1,
    position: { offset: 100, text: '100' },
    stopped: true,
    clean: true,
    guard: 'the model',
    at: '2026-01-01T00:00:00.000Z',
  };
  const old = model.node('a');
  old.running = false;
  old.guard = { runId: 'r', was: 'primary', at: evidence.at };
  const ctx = { signal: new AbortController().signal, heartbeat: () => undefined, runId: 'r' };
  const limits = { timeoutMs: 1000, pollMs: 10, begun: false };
  // This function is never called. `npm run types` fails if the compiler accepts it.
  const unfenced = (): unknown =>
    // @ts-expect-error evidence that no system has turned into a fence
    switchover.promote(cluster, 'b', evidence, limits, ctx);
  expect(unfenced).toBeTypeOf('function');
  expect(await switchover.promote(cluster, 'b', fenceFrom(evidence), limits, ctx)).toMatchObject({
    node: 'b',
  });
});
