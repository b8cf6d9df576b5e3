import type { Connection } from '@temporalio/client';
import { MockActivityEnvironment } from '@temporalio/testing';
import { DefaultLogger } from '@temporalio/worker';
import { expect, test } from 'vitest';
import { asRollgateError, grpcCode } from '../../../adapters/temporal/errors.js';
import { createWorkflowLookup } from '../../../worker/workflow-lookup.js';

const notFound = (details: string): Error =>
  Object.assign(new Error(details), { code: grpcCode.notFound, details, metadata: {} });
const noNamespace = notFound('Namespace default is not found.');
const noWorkflow = notFound('workflow not found for ID: rollgate/orders');

test('a missing namespace is not reported as a missing run', () => {
  expect(asRollgateError(noNamespace, 'rollgate/orders').code).toBe('TEMPORAL_UNREACHABLE');
  expect(asRollgateError(noWorkflow, 'rollgate/orders').code).toBe('RUN_NOT_FOUND');
});

test('a lock is stale if its workflow is missing, but not if the namespace is', async () => {
  const lock = { cluster: 'orders', runId: 'run', workflowId: 'rollgate/other', temporal: 't', since: '' };
  const otherRunning = (error: Error) => {
    const connection = {
      withDeadline: (_: number, call: () => unknown) => call(),
      workflowService: { describeWorkflowExecution: () => Promise.reject(error) },
    } as unknown as Connection;
    const environment = new MockActivityEnvironment({}, { logger: new DefaultLogger('ERROR') });
    return environment.run(() => createWorkflowLookup(connection, 'default').otherRunning(lock));
  };
  expect(await otherRunning(noWorkflow)).toBeUndefined();
  await expect(otherRunning(noNamespace)).rejects.toThrow(noNamespace.message);
});
