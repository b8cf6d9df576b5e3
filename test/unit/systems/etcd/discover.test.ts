import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterEach, expect, test } from 'vitest';
import { discoverEtcd } from '../../../../adapters/systems/etcd/discover.js';

const secrets = { resolve: () => Promise.reject(new Error('no login')), redact: (text: string) => text };
const servers: Server[] = [];
afterEach(() => {
  for (const server of servers.splice(0)) server.close();
});

type Answer = readonly [status: number, body: unknown];

/** Starts a fake etcd member and returns its port. */
async function member(say: (path: string) => Answer): Promise<number> {
  const server = createServer((request, response) => {
    const [status, body] = say(request.url ?? '');
    response.writeHead(status).end(JSON.stringify(body));
  });
  servers.push(server);
  await new Promise<void>((done) => server.listen(0, '127.0.0.1', done));
  return (server.address() as AddressInfo).port;
}

test('R-SPEC-2: chooses the advertised address at which each member actually responds', async () => {
  const ports: number[] = [];
  const url = (port = 0, host = '127.0.0.1') => `http://${host}:${port}`;
  for (const index of [0, 1]) {
    const header = { cluster_id: '9', member_id: String(index + 1) };
    const members = () =>
      ports.map((port, i) => ({
        ID: String(i + 1),
        name: `e${i + 1}`,
        peerURLs: [`http://10.0.0.${i + 1}:2380`],
        // Every member also advertises a loopback address that reaches only the first member.
        clientURLs: [url(ports[0]), url(port, 'localhost')],
      }));
    ports.push(
      await member((path) =>
        path.endsWith('/list') ? [200, { members: members() }] : [200, { header, version: '3.5.35' }],
      ),
    );
  }
  const found = await discoverEtcd(new URL(url(ports[1])), {}, secrets);
  expect(found.nodes.map((n) => [n.id, n.version])).toEqual([
    ['e1', '3.5.35'],
    ['e2', '3.5.35'],
  ]);
  expect(found.nodes.map((n) => n.address)).toEqual([
    `127.0.0.1:${ports[0] ?? ''}`,
    `localhost:${ports[1] ?? ''}`,
  ]);
  expect(found.nodes[1]?.decide).toEqual([expect.stringContaining('loopback address')]);
});
