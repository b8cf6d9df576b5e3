import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { Context } from '@temporalio/activity';
import { Client } from '@temporalio/client';
import type { PayloadCodec } from '@temporalio/common';
import { bundleWorkflowCode, DefaultLogger, Worker } from '@temporalio/worker';
import { expect, it, onTestFinished } from 'vitest';
import { inCheckout } from '../../../lab/checkout.js';
import type * as Liveness from '../../../worker/liveness/liveness.js';
import { temporalAddress } from '../../support/client/temporal.js';
import { connectWorker, workerOptions } from '../../support/temporal-worker.js';

// The thread needs its compiled file.
const { startLiveness } = (await import(inCheckout('dist/worker/liveness/liveness.js'))) as typeof Liveness;
const workflowBundle = await bundleWorkflowCode({
  workflowsPath: inCheckout('test/support/client/busy-workflow.ts'),
  logger: new DefaultLogger('ERROR'),
});

const reverse: PayloadCodec['encode'] = (payloads) =>
  Promise.resolve(payloads.map((payload) => ({ ...payload, data: payload.data?.toReversed() })));
const payloadCodecs = [{ encode: reverse, decode: reverse }];

async function block(ms: number) {
  const { info, heartbeat } = Context.current();
  if (info.attempt === 1) {
    heartbeat({ step: 'promote' });
    await sleep(10);
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
  }
  return { isRetry: info.attempt > 1, resumed: info.heartbeatDetails as unknown };
}

it.each([
  ['keeps its activity', 60_000, 5000, { isRetry: false }],
  [
    'for too long loses its activity, but not the progress',
    3000,
    8000,
    { isRetry: true, resumed: { step: 'promote' } },
  ],
])('a worker whose event loop is blocked %s', async (_, maxStallMs, blockMs, expected) => {
  const address = temporalAddress();
  const connection = await connectWorker(address);
  onTestFinished(() => connection.close());
  const warnings: string[] = [];
  const liveness = startLiveness({
    connection: { address },
    namespace: 'default',
    identity: 'busy',
    payloadCodecs,
    maxStallMs,
    warn: (reason) => warnings.push(reason),
  });
  onTestFinished(() => liveness.stop());
  const common = { connection, dataConverter: { payloadCodecs } };
  const taskQueue = randomUUID();
  const worker = await Worker.create({
    ...workerOptions,
    ...common,
    taskQueue,
    workflowBundle,
    activities: { block },
    interceptors: { activity: [liveness.interceptor] },
  });
  const run = () =>
    new Client(common).workflow.execute('busy', { workflowId: randomUUID(), taskQueue, args: [blockMs] });
  expect([await worker.runUntil(run), warnings]).toEqual([expected, []]);
});
