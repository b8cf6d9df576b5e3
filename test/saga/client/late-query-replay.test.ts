import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { Context } from '@temporalio/activity';
import { Client, type WorkflowHandle } from '@temporalio/client';
import { bundleWorkflowCode, DefaultLogger } from '@temporalio/worker';
import { expect, it, onTestFinished } from 'vitest';
import { inCheckout } from '../../../lab/checkout.js';
import { queryStatus } from '../../../adapters/temporal/executions.js';
import { QuerySafeWorker } from '../../../worker/late-queries.js';
import { temporalAddress } from '../../support/client/temporal.js';
import { connectWorker } from '../../support/temporal-worker.js';

async function awaitIdle(handle: WorkflowHandle, activities: number): Promise<void> {
  for (;;) {
    const { raw } = await handle.describe();
    if (!raw.pendingWorkflowTask && raw.pendingActivities?.length === activities) return;
    await sleep(50);
  }
}

it('tells a late query from that of an idle workflow after a task without commands', async () => {
  const connection = await connectWorker(temporalAddress());
  onTestFinished(() => connection.close());
  const { workflow } = new Client({ connection });
  const taskQueue = randomUUID();
  const workflowBundle = await bundleWorkflowCode({
    workflowsPath: inCheckout('test/support/client/waiting-workflow.ts'),
    logger: new DefaultLogger('ERROR'),
  });
  const hold = async () => {
    const handle = workflow.getHandle(Context.current().info.workflowExecution?.workflowId ?? '');
    await handle.signal('cancel');
    await awaitIdle(handle, 1);
  };
  const options = {
    connection,
    taskQueue,
    workflowBundle,
    activities: { hold },
    stickyQueueScheduleToStartTimeout: 1000,
  };
  const withWorker = async <T>(body: () => Promise<T>) =>
    (await QuerySafeWorker.create(options)).runUntil(body);
  const start = (abandons: boolean) =>
    workflow.start('waiting', { workflowId: randomUUID(), taskQueue, args: [abandons] });
  const idle = await Promise.all([false, true].map(start));
  const late = await Promise.all(Array.from({ length: 12 }, (_, i) => start(i > 3)));
  await withWorker(() => Promise.all([...idle, ...late].map((handle) => awaitIdle(handle, 0))));

  const queries = Promise.all(late.map((handle) => queryStatus(handle)));
  // The queries must be queued before the signal schedules a workflow task.
  await sleep(2000);
  for (const handle of late) await handle.signal('continue');
  await withWorker(async () => {
    await queries;
    for (const handle of late) expect(await handle.result()).toBe(true);
    for (const handle of idle) expect(await handle.query('status')).toBe('waiting');
  });
});
