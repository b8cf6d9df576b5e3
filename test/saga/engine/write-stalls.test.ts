import { expect, it, onTestFinished } from 'vitest';
import { outcomeOf } from '../../../core/index.js';
import type { LocalHandle } from '../../fakes/temporal/client.js';
import { createShortHistoryHarness } from '../workflows/harness.js';
import { failingOnce, simulateStalls } from '../workflows/simulated-stalls.js';

it('R-SAGA-1: a blocked run continues as new through 10,000 write stalls, with a bounded state', async () => {
  const harness = await createShortHistoryHarness();
  onTestFinished(() => harness.close());
  const model = failingOnce();
  const run = await harness.start(model);
  const { status, steps } = await run.until('blocked', (s) => s.status.kind === 'blocked');
  await simulateStalls(model, 10_000);
  const state = await run.status();
  expect(state).toMatchObject({ status, steps });
  expect(JSON.stringify(state).length).toBeLessThan(400 * 2 ** 10);
  expect((run.handle as LocalHandle).executions()).toBeGreaterThan(10_000 / 20);
  await run.update('retry');
  expect(outcomeOf(await run.result())).toBe('completed');
});
