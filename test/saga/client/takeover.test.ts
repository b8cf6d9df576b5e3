import { randomUUID } from 'node:crypto';
import { Client } from '@temporalio/client';
import { bundleWorkflowCode, DefaultLogger } from '@temporalio/worker';
import { expect, it, onTestFinished } from 'vitest';
import { queryStatus } from '../../../adapters/temporal/executions.js';
import { readCurrentState } from '../../../client/follow-workflow.js';
import { createSessionSource } from '../../../client/session.js';
import { inCheckout } from '../../../lab/checkout.js';
import { TakeoverWorker } from '../../../worker/takeover.js';
import { temporalAddress } from '../../support/client/temporal.js';
import { connectWorker } from '../../support/temporal-worker.js';

it('R-KEEP-2: a worker continues a workflow whose commands differ only in their order', async () => {
  const connection = await connectWorker(temporalAddress());
  onTestFinished(() => connection.close());
  const { workflow } = new Client({ connection });
  const taskQueue = randomUUID();
  const echo = (text: string) => Promise.resolve(text);
  const options = {
    connection,
    taskQueue,
    workflowBundle: await bundleWorkflowCode({
      workflowsPath: inCheckout('test/support/client/racing-workflow.ts'),
      logger: new DefaultLogger('ERROR'),
    }),
    activities: { monitor: echo, step: echo },
    stickyQueueScheduleToStartTimeout: 1000,
  };
  const withWorker = async (body: () => Promise<void>) =>
    (await TakeoverWorker.create(options)).runUntil(body);
  const start = (change: string) =>
    workflow.start('racing', {
      workflowId: randomUUID(),
      taskQueue,
      args: [change],
      workflowTaskTimeout: '2s',
    });
  const [queried, signaled, changed] = [await start('order'), await start('order'), await start('activity')];
  await withWorker(async () => {
    for (const handle of [queried, signaled, changed])
      await expect
        .poll(async () => {
          const { raw } = await handle.describe();
          return !raw.pendingWorkflowTask && raw.pendingActivities?.length;
        })
        .toBe(1);
  });

  await withWorker(async () => {
    expect(await queryStatus(queried)).toBe('waiting');
    for (const handle of [queried, signaled]) {
      await handle.signal('continue');
      expect(await handle.result()).toEqual(['monitor', 'step', 'last']);
    }
    await expect(queryStatus(changed)).rejects.toThrow(/Nondeterminism/);
    await changed.signal('continue');
    await expect
      .poll(async () => (await changed.describe()).raw.pendingWorkflowTask?.attempt)
      .toBeGreaterThan(2);
    const sessions = createSessionSource({ taskQueue });
    onTestFinished(() => sessions.close());
    const key = { workflowId: changed.workflowId, runId: changed.firstExecutionRunId };
    await expect(readCurrentState(sessions, key, (state) => state)).rejects.toThrow(
      /could not execute.*Nondeterminism/,
    );
    await changed.terminate();
  });
  // The history now has the commands of both workers.
  await withWorker(async () => expect(await queryStatus(signaled)).toBe('waiting'));
});
