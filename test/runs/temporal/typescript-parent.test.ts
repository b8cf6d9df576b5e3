import { Worker } from '@temporalio/worker';
import { expect, it, onTestFinished } from 'vitest';
import type { release } from '../../../docs/examples/temporal/release.js';
import { schemaError } from '../../support/client/workflow-schema.js';
import { examplePath, setUpExamples } from '../../support/temporal-examples.js';
import { connectWorker } from '../../support/temporal-worker.js';

it('a TypeScript parent plans and upgrades a cluster by name, and reads the result', async () => {
  const { temporal, startWorker, expectUpgraded, rollgate } = await setUpExamples();
  startWorker();
  const connection = await connectWorker(temporal.address);
  onTestFinished(() => connection.close());
  const taskQueue = 'releases';
  const worker = await Worker.create({ connection, taskQueue, workflowsPath: examplePath('release.ts') });
  const result = await worker.runUntil(
    temporal.client.workflow.execute<typeof release>('release', {
      taskQueue,
      workflowId: 'release',
      args: ['orders', '17.10', '200ms'],
    }),
  );
  await expectUpgraded(result);
  expect(schemaError('rollingUpgrade', { result })).toBeUndefined();
  const { stdout } = await rollgate('list', '-o', 'json').ended;
  expect(JSON.parse(stdout)).toMatchObject([{ cluster: 'orders', runId: result.runId, target: '17.10' }]);
});
