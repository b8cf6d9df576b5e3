import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { setTimeout as delay } from 'node:timers/promises';
import { expect, it, onTestFinished } from 'vitest';
import { openLink } from '../../../lab/network-cut.js';

it('a link with latency delivers the last response, and closes although the client wrote to a closed server', async () => {
  const server = createServer((socket) => socket.resume().end('goodbye')).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const link = await openLink(`127.0.0.1:${(server.address() as AddressInfo).port}`, 300);
  const client = connect(Number(link.address.split(':')[1]), '127.0.0.1');
  let received = '';
  client.on('data', (chunk) => (received += chunk.toString()));
  while (client.writable) {
    client.write('query');
    await delay(20);
  }
  expect(received).toBe('goodbye');
  await link.close();
});
