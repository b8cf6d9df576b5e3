import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterAll, assert, expect, onTestFinished, test, vi } from 'vitest';
import { createApi } from '../../../adapters/hosts/kubernetes/api.js';
import { discoverCluster } from '../../../adapters/discovery/index.js';
import { readSet, type StatefulSet } from '../../../adapters/hosts/kubernetes/objects.js';
import { discoveryFor } from '../../../adapters/discovery/systems.js';
import { postgresDiscovery } from '../../../adapters/systems/postgres/discover/index.js';
import { valkeyDiscovery } from '../../../adapters/systems/valkey/discover.js';
import { etcdDiscovery } from '../../../adapters/systems/etcd/discover.js';
import type { AddressDiscovery } from '../../../adapters/systems/discovery.js';
import { DatabaseLogin } from '../../../adapters/discovery/setup/database-login.js';

// Test files share a process, so neither earlier nor later files may share these modules.
vi.hoisted(() => vi.resetModules());
afterAll(() => vi.resetModules());
vi.mock('../../../adapters/hosts/kubernetes/api.js');
vi.mock('../../../adapters/hosts/kubernetes/objects.js');
vi.mock('../../../adapters/hosts/kubernetes/set-checks.js', () => ({ setObstacles: () => [] }));

const systemAt = (url: URL | string) => discoveryFor({ url, tls: {} });

test('selects the system by the form of the address', async () => {
  expect(await systemAt('host=db')).toBe(postgresDiscovery.byAddress);
  expect(await systemAt(new URL('postgresql://db'))).toBe(postgresDiscovery.byAddress);
  expect(await systemAt(new URL('rediss://db'))).toBe(valkeyDiscovery.byAddress);
  await expect(systemAt(new URL('mysql://db'))).rejects.toMatchObject({ code: 'USAGE' });
});

test('distinguishes Patroni from etcd by the response', async () => {
  let body = {};
  const server = createServer((_, response) => response.end(JSON.stringify(body))).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const url = new URL(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  expect(await systemAt(url)).toBe(etcdDiscovery.byAddress);
  body = { state: 'running', role: 'primary', patroni: { version: '4.1.0', scope: 'main', name: 'a' } };
  expect(await systemAt(url)).toBe(postgresDiscovery.byAddress);
});

function discoverImage(image: string) {
  const container = { name: 'server', image };
  const object = { metadata: { namespace: 'ns' }, spec: { serviceName: 'db' } };
  const set = { pods: ['db-0'], container, template: { containers: [container] }, object };
  vi.mocked(createApi).mockReturnValue(vi.fn());
  vi.mocked(readSet).mockResolvedValue(set as unknown as StatefulSet);
  return discoverCluster({ url: 'k8s://ns/db', tls: {}, signal: new AbortController().signal });
}

test.each([
  ['quay.io/coreos/etcd:v3.6.5', 'etcd', 2379],
  ['hashicorp/vault-enterprise:1.20.0', 'vault', 8200],
  ['etcd/not-etcd:1.0', 'program', 80],
])('describes a StatefulSet with image %s as %s', async (image, system, port) => {
  expect((await discoverImage(image)).spec).toMatchObject({
    system,
    nodes: [{ address: `db-0.db.ns.svc:${port}` }],
  });
});

test.each(['zalando/spilo-17:4.0', 'redis:8'])('rejects a StatefulSet with image %s', async (image) => {
  await expect(discoverImage(image)).rejects.toMatchObject({ code: 'USAGE' });
});

test('init asks for a user and then a password if an anonymous login is rejected', async () => {
  assert(etcdDiscovery.byAddress);
  const attempts: unknown[] = [];
  const system: AddressDiscovery = {
    ...etcdDiscovery.byAddress,
    init: { ...etcdDiscovery.byAddress.init, isLoginRejected: () => true },
    async discover({ login, secrets }) {
      const password = login?.password && (await secrets.resolve(login.password));
      attempts.push([login?.user, password]);
      if (password !== 'right') throw new Error('rejected');
      return { name: 'main', system: 'etcd', settings: {}, nodes: [] };
    },
  };
  const questions = {
    isInteractive: true,
    text: vi.fn().mockResolvedValue('root'),
    secret: vi.fn().mockResolvedValueOnce('wrong').mockResolvedValueOnce('right'),
    confirm: vi.fn(),
    tell: vi.fn(),
  };
  const ctx = { signal: new AbortController().signal, heartbeat: vi.fn(), runId: 'init' };
  const setup = { options: { to: 'latest' }, tls: {}, env: {}, questions, ctx };
  await new DatabaseLogin(setup, system).discover(new URL('http://db'));
  expect(attempts).toEqual([
    [undefined, undefined],
    ['root', 'wrong'],
    ['root', 'right'],
  ]);
});
