import { randomUUID } from 'node:crypto';
import { Client } from '@temporalio/client';
import { expect, it, onTestFinished } from 'vitest';
import { createRollgateClient } from '../../../client/index.js';
import { createClientFixture } from '../../support/client/temporal.js';

async function setUp() {
  const fixture = await createClientFixture();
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
    request,
    start,
    startUntilApproval,
    client: createRollgateClient({ connection, taskQueue }),
  };
}

it('runs under any workflow ID, rejects a second run, forwards controls and returns a summary', async () => {
  const { request, start, startUntilApproval, client } = await setUp();
  const launcher = await startUntilApproval();
  const run = await client.get(request.cluster);
  expect((await client.get(launcher.workflowId)).runId).toBe(run.runId);

  const second = await start('rollingUpgrade', request);
  await expect(second.result()).rejects.toMatchObject({
    cause: { type: 'RUN_ALREADY_RUNNING', nonRetryable: true },
  });
  await expect(launcher.executeUpdate('approve', { args: [{ planHash: 'wrong' }] })).rejects.toMatchObject({
    cause: { type: 'CONTROL_REFUSED' },
  });
  await launcher.signal('approve', { by: 'ann' });
  expect(await launcher.result()).toMatchObject({
    apiVersion: 'rollgate/v1',
    runId: run.runId,
    outcome: 'completed',
    writes: { lost: 0 },
  });
});

it.each(['cancel', 'terminate'] as const)('aborts the run in an orderly way on %s', async (action) => {
  const { request, startUntilApproval, client } = await setUp();
  for (const workflowId of [undefined, `rollgate/${request.cluster}`]) {
    const launcher = await startUntilApproval(workflowId);
    await launcher[action]();
    expect((await (await client.get(request.cluster)).result()).status).toMatchObject({ outcome: 'aborted' });
    await expect(launcher.result()).rejects.toMatchObject({
      cause:
        action === 'cancel'
          ? { type: 'aborted', details: [{ kind: 'RunSummary' }] }
          : { name: 'TerminatedFailure' },
    });
  }
});

it('fails on invalid input with a coded, non-retryable error', async () => {
  const { start } = await setUp();
  for (const type of ['rollingUpgrade', 'releaseTrain', 'planRollingUpgrade'])
    for (const input of [undefined, { cluster: 'unknown', to: '1.1' }])
      await expect((await start(type, input)).result()).rejects.toMatchObject({
        cause: { type: 'SPEC_INVALID', nonRetryable: true },
      });
});
