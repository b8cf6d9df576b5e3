import { expect, it, onTestFinished } from 'vitest';
import { nodeSpec } from '../../../../core/index.js';
import { createSecretResolver } from '../../../../adapters/registry/secrets.js';
import { createSessions } from '../../../../adapters/systems/postgres/server/sessions.js';
import { writeSettings } from '../../../../adapters/systems/postgres/server/system-setting.js';
import {
  bypassVirtualIp,
  restoreVirtualIp,
  whyVirtualIpIsUnused,
} from '../../../../adapters/systems/postgres/upgrade/virtual-ip.js';
import { realCluster } from './fixture.js';
import { createServer, connect, type AddressInfo } from 'node:net';
import { once } from 'node:events';
import { pipeline } from 'node:stream';

it('a delayed replica returns to the virtual IP', async () => {
  const sessions = createSessions(createSecretResolver());
  const real = await realCluster();
  onTestFinished(() => real.dispose());
  const primaryPort = Number(nodeSpec(real.cluster, 'pg-1').address.split(':')[1]);
  // A forwarded port stands in for the virtual IP. Each reconnection resets one of its connections.
  const forwarder = createServer((client) =>
    pipeline(client, connect(primaryPort, '127.0.0.1'), client, () => client.destroy()),
  );
  await once(forwarder.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void forwarder.close());
  const { port } = forwarder.address() as AddressInfo;
  const cluster = {
    ...real.cluster,
    settings: { ...real.cluster.settings, primaryAddress: `127.0.0.1:${port}` },
  };
  const expectUpstream = (expected: number) =>
    expect
      .poll(() => real.sql('pg-3', 'SHOW primary_conninfo'), { timeout: 20_000 })
      .toEqual([{ primary_conninfo: expect.stringMatching(`port='?${expected}`) }]);
  await restoreVirtualIp(sessions, cluster, 'pg-1', real.ctx);
  await sessions.withClient(cluster, 'pg-3', (client) =>
    writeSettings(client, 'pg-3', { recovery_min_apply_delay: '1h' }, real.ctx),
  );
  await real.sql('pg-1', 'CREATE TABLE delayed ()');

  await bypassVirtualIp(sessions, cluster, 'pg-1', real.ctx);
  await expectUpstream(primaryPort);
  await restoreVirtualIp(sessions, cluster, 'pg-1', real.ctx);
  await expectUpstream(port);
  expect(await whyVirtualIpIsUnused(sessions, cluster, 'pg-1')).toBeUndefined();
});
