import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type Server } from 'node:net';

/*
 * A node's port is unused while the node restarts, so it is not enough that a port is free when it is chosen. Each process therefore
 * reserves whole ranges, by listening on the first port of a range until it exits. All ranges are below the ephemeral ports, which
 * outgoing connections use.
 */

const firstPort = 15_000;
const rangeSize = 50;
const rangeCount = 300;

const ports = reservedPorts();

/** A free TCP port on 127.0.0.1 that no other call returns, in any process, as long as this process runs. */
export const freePort = async (): Promise<number> => {
  const { done, value } = await ports.next();
  if (done) throw new Error(`no free port range from ${firstPort} to ${firstPort + rangeSize * rangeCount}`);
  return value;
};

async function* reservedPorts(): AsyncGenerator<number, undefined> {
  const offset = randomInt(rangeCount);
  for (let i = 0; i < rangeCount; i++) {
    const start = firstPort + ((offset + i) % rangeCount) * rangeSize;
    const reservation = await tryListen(start);
    if (!reservation) continue;
    reservation.unref();
    for (let port = start + 1; port < start + rangeSize; port++) {
      const server = await tryListen(port);
      if (!server) continue;
      await once(server.close(), 'close');
      yield port;
    }
  }
}

async function tryListen(port: number): Promise<Server | undefined> {
  const server = createServer((socket) => socket.destroy());
  try {
    await once(server.listen(port, '127.0.0.1'), 'listening');
    return server;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EADDRINUSE') return undefined;
    throw error;
  }
}
