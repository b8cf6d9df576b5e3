import { setTimeout as delay } from 'node:timers/promises';
import { Context } from '@temporalio/activity';
import { expect, it, onTestFinished, vi } from 'vitest';
import { createTemporalHarness } from '../workflows/harness.js';
import { failingOnce } from '../workflows/simulated-stalls.js';

it('replaces the monitors of a waiting run with quiet ones, which stop promptly when the wait ends', async () => {
  const harness = await createTemporalHarness();
  onTestFinished(() => harness.close());
  const model = failingOnce();
  const monitors: Context[] = [];
  Object.defineProperty(model, 'unwritable', {
    get() {
      const context = Context.current();
      if (context.info.activityType === 'watchProbe' && !monitors.includes(context)) monitors.push(context);
      return [];
    },
  });
  const runningTimeouts = () =>
    monitors.filter((m) => !m.cancellationSignal.aborted).map((m) => m.info.heartbeatTimeoutMs);
  const run = await harness.start(model, { soak: '1h' });
  await expect.poll(runningTimeouts).toEqual([60_000]);

  const heartbeat = vi.spyOn(monitors.at(-1) as Context, 'heartbeat');
  await delay(2500);
  expect(heartbeat).not.toHaveBeenCalled();

  await run.update('retry');
  // The next regular heartbeat, which would also deliver the cancellation, is due much later.
  await expect.poll(runningTimeouts, { timeout: 20_000 }).toEqual([5000]);
  await run.update('abort');
  await run.result();
});
