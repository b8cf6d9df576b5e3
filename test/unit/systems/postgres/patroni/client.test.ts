import { expect, onTestFinished, test } from 'vitest';
import { createPatroniClient } from '../../../../../adapters/systems/postgres/patroni/client.js';
import { ClusterStatus } from '../../../../../adapters/systems/postgres/patroni/status.js';
import { createSecretResolver } from '../../../../../adapters/registry/secrets.js';
import { restApi } from './rest-api.js';

test('R-ROLL-7: a Patroni that always needs longer than the shortest timeout gets more time', async () => {
  const api = await restApi({ get: () => ({ members: [] }), delayMs: 3200 });
  onTestFinished(() => api.close());
  const client = createPatroniClient(createSecretResolver());
  await expect
    .poll(() => client.get(api.cluster, 'p1', '/cluster', ClusterStatus), { interval: 500 })
    .toMatchObject({ members: [] });
});
