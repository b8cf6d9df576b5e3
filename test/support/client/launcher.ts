import { randomUUID } from 'node:crypto';
import { Client } from '@temporalio/client';
import { expect, onTestFinished } from 'vitest';
import { createRollgateClient } from '../../../client/index.js';
import { createClientFixture } from './temporal.js';

/** Serves a model cluster by name, and starts workflows as an outside caller does. */
export async function setUpLauncher(address?: string) {
  const fixture = await createClientFixture(address);
  onTestFinished(() => fixture.close());
  await fixture.startWorker();
  const { connection, taskQueue, cluster } = fixture;
  const { workflow } = new Client({ connection });
  const start = (type: string, input: unknown, workflowId: string = randomUUID()) =>
    workflow.start(type, { taskQueue, workflowId, args: [input] });
  const request = { cluster: cluster.name, to: '1.1', soak: '0ms', poll: '10ms', maxObservationAge: '1m' };
  async function startUntilApproval(workflowId?: string) {
    const launcher = await start(
      'rollingUpgrade',
      { ...request, approvals: { before: ['start'] } },
      workflowId,
    );
    await expect.poll(() => launcher.query('summary')).toMatchObject({ phase: 'waiting-for-approval' });
    return launcher;
  }
  return {
    fixture,
    workflow,
    request,
    start,
    startUntilApproval,
    client: createRollgateClient({ connection, taskQueue }),
  };
}
