import { randomUUID } from 'node:crypto';
import { Worker } from '@temporalio/worker';
import { beforeAll, expect, it } from 'vitest';
import type { RunMessage } from '../../../core/hooks/run-message.js';
import { outcomeOf } from '../../../core/index.js';
import { inCheckout } from '../../../lab/checkout.js';
import { Model } from '../../fakes/model.js';
import { temporalAddress } from '../../support/client/temporal.js';
import { smokeTest } from '../../support/hooks/check-workflows.js';
import { serveHttp } from '../../support/hooks/http-server.js';
import { connectWorker, workerOptions } from '../../support/temporal-worker.js';
import { createTemporalHarness } from '../workflows/harness.js';

const workflow = { type: smokeTest.name, taskQueue: `team-${randomUUID()}` };
const withoutWorker = { ...workflow, taskQueue: `idle-${randomUUID()}` };

let harness: Awaited<ReturnType<typeof createTemporalHarness>>;
beforeAll(async () => {
  harness = await createTemporalHarness();
  const connection = await connectWorker(temporalAddress());
  const workflowsPath = inCheckout('test/support/hooks/check-workflows.ts');
  const worker = await Worker.create({ connection, taskQueue: workflow.taskQueue, workflowsPath });
  const running = worker.run();
  return async () => {
    worker.shutdown();
    await running;
    await connection.close();
    await harness.close();
  };
});

it('runs check workflows on another task queue, sends notifications, and replays', async () => {
  const { url, bodies } = await serveHttp<RunMessage>();
  const run = await harness.start(new Model(), {
    checks: [
      { name: 'passes', workflow },
      { name: 'silent', workflow, when: ['before-run'] },
      { name: 'command', command: ['true'], when: ['after-switchover'], delay: '10ms' },
    ],
    notify: [{ webhook: url }],
    approvals: { before: ['finish'] },
  });
  await run.until('waits for approval', () => bodies().length > 0);
  await run.handle.signal('approve');
  const state = await run.result();
  expect(outcomeOf(state)).toBe('completed');
  expect(state.timeline.findLast((e) => e.step === 'check/passes/replace/c')?.text).toContain('"node":"c"');
  expect(bodies().map((m) => m.kind)).toEqual(['approval-wanted', 'ended']);
  const { workflowId } = state.run;
  const history = await harness.client.workflow.getHandle(workflowId).fetchHistory();
  await Worker.runReplayHistory(workerOptions, history, workflowId);
});

it.each([
  ['throws', 'checkout is down', { workflow }],
  ['fails', 'returned false', { workflow }],
  ['unclear', 'returned {"ok":false}', { workflow }],
  ['no-worker', withoutWorker.taskQueue, { workflow: withoutWorker, timeout: '1s' }],
])('the check workflow "%s" does not pass', async (name, observed, settings) => {
  const checks = [{ name, interval: '1m', onFailure: 'rollback', ...settings }];
  const { cause } = await (await harness.start(new Model(), { checks })).result();
  expect(cause?.code).toBe('CHECK_FAILED');
  expect(cause?.message).toContain(observed);
});

it('an abort does not wait for the worker of a check workflow', async () => {
  const run = await harness.start(new Model(), {
    checks: [{ name: 'slow', workflow: withoutWorker, timeout: '1h' }],
  });
  await run.until('runs the check', (s) => s.step === 'check/slow/before-run');
  await run.update('abort');
  const state = await run.result();
  expect([outcomeOf(state), state.steps.at(-1)?.result]).toEqual(['aborted', 'interrupted']);
});
