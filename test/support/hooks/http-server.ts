import { once } from 'node:events';
import { createServer, type IncomingHttpHeaders } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { onTestFinished } from 'vitest';

interface Received<T> {
  readonly url: string;
  readonly headers: IncomingHttpHeaders;
  readonly body: T;
  readonly at: number;
}

type Reply = readonly [status: number, body?: string, headers?: Record<string, string>] | 'hang';

/** Serves and records HTTP requests on the loopback interface until the current test ends. */
export async function serveHttp<T>(reply: (request: Received<T>, count: number) => Reply = () => [204]) {
  const requests: Received<T>[] = [];
  const server = createServer((request, response) => {
    void text(request).then((json) => {
      const { url = '', headers } = request;
      const received = { url, headers, body: JSON.parse(json || 'null') as T, at: Date.now() };
      const result = reply(received, requests.push(received));
      if (result !== 'hang') response.writeHead(result[0], result[2]).end(result[1]);
    });
  });
  onTestFinished(() => {
    server.closeAllConnections();
    server.close();
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as AddressInfo;
  return { server, requests, url: `http://127.0.0.1:${port}`, bodies: () => requests.map((r) => r.body) };
}
