import { setTimeout as delay } from 'node:timers/promises';
import { Context } from '@temporalio/activity';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { createTemporalHarness } from '../workflows/harness.js';
import { failingOnce } from '../workflows/simulated-stalls.js';
import { createTrainRuns } from '../../../activities/train/runs.js';

let harness: Awaited<ReturnType<typeof createTemporalHarness>>;
beforeAll(async () => {
  harness = await createTemporalHarness();
});
afterAll(() => harness.close());

it('lets a train query a waiting run only when its history has grown', async () => {
  const { client } = harness;
  const runs = createTrainRuns({
    client,
    connection: client.connection,
    taskQueue: '',
    missing: [],
  });
  const run = await harness.start(failingOnce(), { approvals: { before: ['start'] } });
  const { cluster, id: runId } = (await run.until('approval', (s) => s.status.kind !== 'running')).run;
  const look = () =>
    runs.look({ cluster, runId, attempt: 1 }, { train: 't', trainId: 't', to: '1.1', attempt: 1 });
  const query = vi.spyOn(client.workflowService, 'queryWorkflow');
  for (let i = 0; i < 20; i++)
    expect(await look()).toMatchObject({ waits: { phase: 'waiting-for-approval' } });
  // The monitors that the wait replaces may still add events.
  expect(query.mock.calls.length).toBeOneOf([1, 2, 3, 4, 5]);
  await run.update('reject');
  await expect.poll(look).toMatchObject({ waits: { phase: 'blocked' } });
  await run.update('abort');
  await run.result();
});

it('replaces the monitors of a waiting run with quiet ones, which stop promptly when the wait ends', async () => {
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
