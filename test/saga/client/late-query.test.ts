import { setTimeout as sleep } from 'node:timers/promises';
import { Client } from '@temporalio/client';
import { expect, it, onTestFinished } from 'vitest';
import { createRollgateClient } from '../../../client/index.js';
import { queryStatus } from '../../../adapters/temporal/executions.js';
import { createClientFixture } from '../../support/client/temporal.js';

/** Starts a run, and stops the only worker while the run waits for an approval. */
async function runWithoutWorker() {
  const stage = await createClientFixture();
  onTestFinished(() => stage.close());
  await stage.startWorker();
  const { connection, cluster, taskQueue } = stage;
  const upgrade = stage.upgrade({ approvals: { before: ['start'] } });
  const run = await createRollgateClient({ connection, taskQueue }).start({ cluster, upgrade });
  await expect
    .poll(async () => (await run.status()).status.kind, { timeout: 60_000 })
    .toBe('waiting-for-approval');
  const planHash = (await run.status()).plan?.hash;
  await stage.stopWorker();
  const handle = new Client({ connection }).workflow.getHandle(run.workflowId);
  return { stage, run, handle, approve: () => handle.signal('approve', { step: 'prepare', planHash }) };
}

it('a query that waited for a worker does not advance the run with an outdated clock', async () => {
  const { stage, run, handle, approve } = await runWithoutWorker();
  const queries = Promise.all([1, 2, 3, 4].map(() => queryStatus(handle)));
  // The queries must be queued before the signal schedules a workflow task.
  await sleep(1000);
  const approvedAt = Date.now();
  await approve();
  await stage.startWorker();
  await queries;
  const { timeline, status } = await run.wait();
  expect(status).toMatchObject({ outcome: 'completed' });
  const approval = timeline.findLast(({ kind }) => kind === 'decision');
  expect(Date.parse(approval?.at ?? '')).toBeGreaterThanOrEqual(approvedAt);
});

it('reports a run that was terminated with unhandled events', async () => {
  const { stage, run, handle, approve } = await runWithoutWorker();
  await approve();
  await handle.terminate();
  await stage.startWorker();
  // Earlier releases and the Temporal CLI send the query once.
  expect(await handle.query('status')).toHaveProperty('timeline');
  expect((await run.status()).status).toMatchObject({ outcome: 'failed' });
});
