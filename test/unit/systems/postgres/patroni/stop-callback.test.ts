import { expect, onTestFinished, test } from 'vitest';
import { ClusterSpec } from '../../../../../core/index.js';
import { createInstalledHost } from '../../../../../adapters/hosts/installed/host.js';
import { createPatroniClient } from '../../../../../adapters/systems/postgres/patroni/client.js';
import { runStopCallback } from '../../../../../adapters/systems/postgres/patroni/stop-callback.js';
import { createSecretResolver } from '../../../../../adapters/registry/secrets.js';
import { createStubHost } from '../../../../support/machines/stub-host.js';
import { installedNode } from '../../../../support/machines/installed-node.js';

test('R-ROLL-7: on_stop runs only while the node is fenced, and its failure is reported', async () => {
  const stub = createStubHost();
  onTestFinished(() => stub.remove());
  const ctx = { signal: new AbortController().signal, heartbeat: () => undefined, runId: 'test' };
  const cluster = ClusterSpec.parse({
    name: 'demo',
    system: 'postgres',
    nodes: [installedNode(stub, 'data', 'patroni')],
  });
  const host = createInstalledHost();
  const deps = { host, client: createPatroniClient(createSecretResolver()) };
  const run = () => runStopCallback(deps, cluster, 'n-1', ['callback', 'on_stop', 'primary', 'demo'], ctx);
  stub.stand('callback');
  await run();
  expect(stub.calls('callback')).toEqual([]);
  stub.write('data/standby.signal', '');
  await run();
  expect(stub.calls('callback')).toEqual(['on_stop primary demo']);
  stub.stand('callback', 'exit 1');
  await expect(run()).rejects.toMatchObject({ code: 'HOST_UNKNOWN' });
});
