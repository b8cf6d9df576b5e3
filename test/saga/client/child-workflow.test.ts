import { Client } from '@temporalio/client';
import { Worker } from '@temporalio/worker';
import { expect, it, onTestFinished } from 'vitest';
import { createRollgateClient } from '../../../client/index.js';
import { inCheckout } from '../../../lab/checkout.js';
import { upgradeCluster } from '../../support/client/parent-workflow.js';
import { createClientFixture, temporalAddress } from '../../support/client/temporal.js';
import { connectWorker } from '../../support/temporal-worker.js';

it('runs as a child workflow, accepts controls and passes its final state to the parent', async () => {
  const stage = await createClientFixture();
  onTestFinished(() => stage.close());
  await stage.startWorker();
  const { connection, cluster } = stage;
  const client = createRollgateClient({ connection, taskQueue: stage.taskQueue });
  const { workflow } = new Client({ connection });
  const native = await connectWorker(temporalAddress());
  onTestFinished(() => native.close());
  const taskQueue = `${stage.taskQueue}-parent`;
  const workflowsPath = inCheckout('test/support/client/parent-workflow.ts');
  const worker = await Worker.create({ connection: native, taskQueue, workflowsPath });

  async function startUntilApproval() {
    const upgrade = stage.upgrade({ approvals: { before: ['start'] } });
    const parent = await workflow.start(upgradeCluster, {
      taskQueue,
      workflowId: `parent/${cluster.name}`,
      args: [{ cluster, upgrade }, stage.taskQueue],
    });
    const status = async () => (await (await client.get(cluster.name)).status()).status.kind;
    await expect.poll(status, { timeout: 60_000 }).toBe('waiting-for-approval');
    return { parent, run: await client.get(cluster.name) };
  }

  await worker.runUntil(async () => {
    const aborted = await startUntilApproval();
    await aborted.run.abort();
    await expect(aborted.parent.result()).rejects.toHaveProperty(
      'cause.cause.details.0.status.outcome',
      'aborted',
    );

    const { parent, run } = await startUntilApproval();
    const planHash = (await run.status()).plan?.hash;
    await workflow.getHandle(run.workflowId).signal('approve', { step: 'prepare', planHash });
    expect((await parent.result()).status).toMatchObject({ outcome: 'completed' });
  });
});
