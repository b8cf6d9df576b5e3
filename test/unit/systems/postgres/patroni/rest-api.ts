import { createServer, type RequestListener, type Server } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { ClusterSpec } from '../../../../../core/index.js';

/* A fake Patroni REST API on loopback ports, with scripted responses and a log of change requests. */

export interface RestApi {
  readonly cluster: ClusterSpec;
  /** The API's `host:port` for each node. */
  readonly addresses: Readonly<Record<string, string>>;
  /** The change requests received, in order, as `METHOD path body`. */
  readonly changes: string[];
  close(): void;
}

interface Options {
  /** Returns the JSON body for a GET request, or a number to send that HTTP status with no body. */
  readonly get: (node: string, path: string) => unknown;
  /** Returns the HTTP status and body for a change request. */
  readonly change?: (authorization: string | undefined) => readonly [number, string];
  readonly tls?: { readonly cert: string; readonly key: string };
  readonly settings?: object;
  /** The delay before each JSON response to a GET request. */
  readonly delayMs?: number;
}

/** Starts an API for each of p1, p2 and p3. Their PostgreSQL ports, 5601 to 5603, are placeholders. */
export async function restApi({ get, change, tls, settings, delayMs }: Options): Promise<RestApi> {
  const changes: string[] = [];
  const servers: Server[] = [];
  const nodes = ['p1', 'p2', 'p3'];
  for (const node of nodes) {
    const listener: RequestListener = (request, response) => {
      let body = '';
      request.on('data', (part) => (body += String(part)));
      request.on('end', () => {
        const { method = '', url = '' } = request;
        if (method === 'GET') {
          const answer = get(node, url);
          if (typeof answer === 'number') return void response.writeHead(answer).end();
          return void setTimeout(() => response.end(JSON.stringify(answer)), delayMs);
        }
        changes.push(`${method} ${url} ${body}`);
        const [status, text] = change?.(request.headers.authorization) ?? [200, '{}'];
        response.writeHead(status).end(text);
      });
    };
    const server = tls ? createTlsServer(tls, listener) : createServer(listener);
    await new Promise<void>((done) => server.listen(0, '127.0.0.1', done));
    servers.push(server);
  }
  const addresses = Object.fromEntries(
    servers.map((server, i) => [nodes[i] ?? '', `127.0.0.1:${(server.address() as AddressInfo).port}`]),
  );
  return {
    changes,
    addresses,
    cluster: ClusterSpec.parse({
      name: 'demo',
      system: 'postgres',
      settings: { user: 'postgres', manager: 'patroni', patroni: { addresses, ...settings } },
      nodes: nodes.map((id, i) => ({
        id,
        address: `127.0.0.1:${5601 + i}`,
        host: { kind: 'installed', dataDir: '/data' },
      })),
    }),
    close: () => servers.forEach((server) => server.close()),
  };
}
