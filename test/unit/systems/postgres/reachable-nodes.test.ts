import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { expect, test } from 'vitest';
import { ClusterSpec } from '../../../../core/spec.js';
import { findRespondingNodes } from '../../../../adapters/systems/postgres/server/primary.js';

test('R-MIG-2: a server that rejects TLS counts as reachable, but a closed port does not', async () => {
  const refusing = createServer((socket) => socket.once('data', () => socket.end('N')));
  await once(refusing.listen(0, '127.0.0.1'), 'listening');
  const { port } = refusing.address() as AddressInfo;
  const nodes = [
    { id: 'refuses', address: `127.0.0.1:${port}`, host: { kind: 'local' } },
    { id: 'silent', address: '127.0.0.1:1', host: { kind: 'local' } },
  ];
  const cluster = ClusterSpec.parse({ name: 'b', system: 'postgres', nodes });
  const config = (_: unknown, { address }: { address: string }) => {
    const [host, at] = address.split(':');
    return Promise.resolve({ host, port: Number(at), user: 'u', ssl: { rejectUnauthorized: false } });
  };
  try {
    expect(await findRespondingNodes({ config } as never, cluster)).toEqual(['refuses']);
  } finally {
    refusing.close();
  }
});
