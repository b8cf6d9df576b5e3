import { once } from 'node:events';
import { createServer, type Server } from 'node:net';
import { Worker } from 'node:worker_threads';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { connect } from '../../../../adapters/systems/postgres/server/sessions.js';

/** A server that only completes the startup handshake. Its thread keeps running while the test is blocked. */
const greeter = `
const { createServer } = require('node:net');
const { parentPort } = require('node:worker_threads');
const server = createServer((socket) => {
  socket.on('error', () => undefined);
  socket.once('data', () => setTimeout(() => {
    socket.write(Buffer.from([0x52, 0, 0, 0, 8, 0, 0, 0, 0, 0x5a, 0, 0, 0, 5, 0x49]));
  }, 100));
});
server.listen(0, '127.0.0.1', () => parentPort.postMessage(server.address().port));
`;
let thread: Worker;
let silent: Server;
let port: number;
beforeAll(async () => {
  thread = new Worker(greeter, { eval: true });
  [port] = (await once(thread, 'message')) as [number];
  silent = createServer(() => undefined).listen(0, '127.0.0.1');
  await once(silent, 'listening');
});
afterAll(async () => {
  silent.close();
  await thread.terminate();
});

const options = (at: number) => ({ host: '127.0.0.1', port: at, user: 'x', connectionTimeoutMillis: 300 });

test('reads a pending response before timing out after an event loop stall', async () => {
  const session = connect(options(port));
  // Let the startup packet go out before blocking.
  await new Promise((resolve) => setTimeout(resolve, 50));
  const until = performance.now() + 1000;
  while (performance.now() < until);
  const { end } = await session;
  await end();
});

test('times out if the server never responds', async () => {
  const address = silent.address();
  const at = typeof address === 'object' && address ? address.port : 0;
  await expect(connect(options(at))).rejects.toThrow('timeout expired');
});
