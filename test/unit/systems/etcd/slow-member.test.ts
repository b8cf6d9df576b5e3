import { expect, onTestFinished, test } from 'vitest';
import { ClusterSpec } from '../../../../core/spec.js';
import { createEtcdClient } from '../../../../adapters/systems/etcd/client.js';
import { readLeaderView } from '../../../../adapters/systems/etcd/membership/change.js';
import { createSecretResolver } from '../../../../adapters/registry/secrets.js';
import { serveTcp } from '../../../support/tcp-server.js';

test('the error for a member that does not answer in time names the timeout and its setting', async () => {
  const address = await serveTcp((socket) => socket.resume());
  const cluster = ClusterSpec.parse({
    name: 'slow',
    system: 'etcd',
    settings: { peers: { e1: address }, requestTimeout: '100ms' },
    nodes: [{ id: 'e1', address, host: { kind: 'local' } }],
  });
  const client = createEtcdClient(createSecretResolver());
  onTestFinished(() => client.close());
  const ctx = { signal: new AbortController().signal, heartbeat: () => undefined, runId: 'r' };
  await expect(readLeaderView({ client, cluster, ctx })).rejects.toMatchObject({
    code: 'SYSTEM_UNREACHABLE',
    message: expect.stringMatching(/e1.*timeout/i) as unknown,
    remedy: expect.stringContaining('requestTimeout') as unknown,
  });
});
