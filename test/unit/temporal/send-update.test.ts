import type { Client } from '@temporalio/client';
import { expect, it, vi } from 'vitest';
import { grpcCode } from '../../../adapters/temporal/errors.js';
import { sendUpdate } from '../../../adapters/temporal/executions.js';

function sendAfterFailure(code: number) {
  const error = new Error('update failed', { cause: Object.assign(new Error('gRPC error'), { code }) });
  const executeUpdate = vi.fn().mockRejectedValueOnce(error).mockResolvedValue({ accepted: true });
  const client = { workflow: { getHandle: () => ({ executeUpdate }) } } as unknown as Client;
  return {
    error,
    calls: executeUpdate.mock.calls,
    reply: sendUpdate(client, { workflowId: 'w', runId: 'r' }, 'pause', {}),
  };
}

it('repeats an update with the same ID if Temporal discards its workflow task', async () => {
  const { reply, calls } = sendAfterFailure(grpcCode.failedPrecondition);
  expect(await reply).toEqual({ accepted: true });
  expect(calls[1]).toEqual(calls[0]);
});

it('does not repeat an update after any other error', async () => {
  const { reply, error } = sendAfterFailure(grpcCode.permissionDenied);
  await expect(reply).rejects.toBe(error);
});
