import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import { ClusterSpec } from '../../../../../core/index.js';
import { createInstalledHost } from '../../../../../adapters/hosts/installed/host.js';
import { createPatroniDcs } from '../../../../../adapters/systems/postgres/patroni/dcs.js';
import { installedNode } from '../../../../support/machines/installed-node.js';
import { createStubHost } from '../../../../support/machines/stub-host.js';

const ctx = { signal: new AbortController().signal, heartbeat: () => undefined, runId: 'r-1' };

/** Simulates an etcd cluster with authentication, an unhealthy member and a learner. */
async function startEtcd(): Promise<string> {
  let leader = '1';
  const server = createServer((request, response) => {
    void text(request).then((body) => {
      const { url: path = '', headers } = request;
      const members = ['1', '2', '3'].map((ID) => ({
        ID,
        name: `e${ID}`,
        isLearner: ID === '3',
        peerURLs: [],
        clientURLs: [`http://${address}/${ID}`],
      }));
      if (path.endsWith('/health')) return response.end(`{"health":"${path === '/1/health'}"}`);
      if (body.includes('secret')) return response.end('{"token":"t"}');
      if (headers.authorization !== 't') return response.writeHead(401).end();
      if (path === `/${leader}/v3/maintenance/transfer-leadership`)
        leader = (JSON.parse(body) as { targetID: string }).targetID;
      return response.end(JSON.stringify({ members, leader }));
    });
  });
  await once(server.listen(0, '127.0.0.2'), 'listening');
  onTestFinished(() => void server.close());
  const address = `127.0.0.2:${(server.address() as AddressInfo).port}`;
  return address;
}

test("inspects etcd with Patroni's settings, and transfers its leadership", async () => {
  const stub = createStubHost();
  const configure = (dcs: object) =>
    stub.write('config', JSON.stringify({ data_dir: join(stub.directory, 'data'), ...dcs }));
  const config = configure({ etcd3: { hosts: await startEtcd(), username: 'u', password: 'secret' } });
  stub.write('data/patroni/__init__.py', '');
  stub.write('data/patroni/config.py', 'import json\nConfig = lambda path, validator: json.load(open(path))');
  const patroni = spawn('python3', [stub.write('patroni', 'input("started")'), config]);
  onTestFinished(() => {
    patroni.kill();
    stub.remove();
  });
  await once(patroni.stdout, 'data');
  const cluster = ClusterSpec.parse({
    name: 'c',
    system: 'postgres',
    settings: { user: 'postgres', manager: 'patroni' },
    nodes: [installedNode(stub, 'data', 'patroni')],
  });
  const dcs = createPatroniDcs(createInstalledHost());

  await dcs.transferLeadership(cluster, 'n-2', 'e2', ctx);
  expect(await dcs.members(cluster, 'n-2', ctx)).toEqual([
    { name: 'e1', addresses: ['127.0.0.2'], isHealthy: true, isLeader: false },
    { name: 'e2', addresses: ['127.0.0.2'], isHealthy: false, isLeader: true },
  ]);
  configure({ etcd3: { hosts: await startEtcd() } });
  await expect(dcs.members(cluster, 'n-2', ctx)).rejects.toMatchObject({ code: 'SYSTEM_UNREACHABLE' });
  configure({ consul: {} });
  expect(await dcs.members(cluster, 'n-2', ctx)).toBe('unsupported');
});
