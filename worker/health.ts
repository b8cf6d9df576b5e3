import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import { messageOf, RollgateError } from '../core/index.js';

/**
 * Unlike the metrics, which a native thread serves, a response shows that the worker's event loop is not
 * blocked.
 */
export async function serveHealth(address: string, isRunning: () => boolean): Promise<Server> {
  const server = createServer((_request, response) => void response.writeHead(isRunning() ? 200 : 503).end());
  try {
    const [, host, port] = /^\[?(.*?)\]?:(\d+)$/.exec(address) ?? [];
    if (port === undefined) throw new Error('the address has no port');
    await once(server.listen(Number(port), host), 'listening');
    return server;
  } catch (error) {
    throw new RollgateError(
      'USAGE',
      `could not serve health checks on ${address}: ${messageOf(error)}`,
      'Specify a local IP address and an unused port, such as 0.0.0.0:8080.',
      { cause: error },
    );
  }
}
