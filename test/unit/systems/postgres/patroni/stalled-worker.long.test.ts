import { expect, onTestFinished, test } from 'vitest';
import { createPatroniClient } from '../../../../../adapters/systems/postgres/patroni/client.js';
import { ClusterStatus } from '../../../../../adapters/systems/postgres/patroni/status.js';
import { createSecretResolver } from '../../../../../adapters/registry/secrets.js';
import { restApi } from './rest-api.js';
import { maxResponseTimeoutMs } from '../../../../../adapters/systems/postgres/server/response-times.js';

test('R-ROLL-7: a stall of the worker does not make Patroni appear unreachable', async () => {
  // The API runs in this process, so its handler stalls the client too.
  const api = await restApi({
    get() {
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, maxResponseTimeoutMs + 500);
      return { members: [] };
    },
  });
  onTestFinished(() => api.close());
  const client = createPatroniClient(createSecretResolver());
  expect(await client.get(api.cluster, 'p1', '/cluster', ClusterStatus)).toMatchObject({ members: [] });
});
