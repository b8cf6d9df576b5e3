import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import {
  connect,
  constants,
  createSecureServer,
  type IncomingHttpHeaders,
  type ServerHttp2Session,
  type ServerHttp2Stream,
} from 'node:http2';
import type { AddressInfo } from 'node:net';
import type { Tls } from './etcd/tls.js';

const permissionDenied = 7;

/**
 * Starts a proxy that makes a Temporal server behave like Temporal Cloud. It rejects clients without a
 * certificate or API key, namespace requests without the namespace header, and the whole operator service,
 * which lists and adds search attributes.
 */
export async function startCloudProxy(
  address: string,
  { tls, apiKey }: { readonly tls: Tls; readonly apiKey: string },
): Promise<{ readonly address: string; readonly refused: readonly string[]; close(): Promise<void> }> {
  const upstream = connect(`http://${address}`);
  const [cert, key, ca] = [tls.cert, tls.key, tls.ca].map((file) => readFileSync(file));
  const server = createSecureServer({ cert, key, ca, requestCert: true, rejectUnauthorized: true });
  const sessions = new Set<ServerHttp2Session>();
  const refused: string[] = [];

  function isAllowed(path: string, headers: IncomingHttpHeaders): boolean {
    const isSystemInfo = path.endsWith('/GetSystemInfo');
    const isOperator = path.startsWith('/temporal.api.operatorservice.');
    const hasNamespace = headers['temporal-namespace'] !== undefined;
    return headers.authorization === `Bearer ${apiKey}` && !isOperator && hasNamespace !== isSystemInfo;
  }

  server.on('session', (session) => {
    sessions.add(session);
    session.once('close', () => sessions.delete(session));
  });
  server.on('stream', (stream, headers) => {
    const path = headers[':path'] ?? '';
    if (isAllowed(path, headers)) {
      forward(stream, upstream.request({ ...headers, ':scheme': 'http' }));
      return;
    }
    refused.push(path);
    stream.respond(
      {
        'content-type': 'application/grpc',
        'grpc-status': permissionDenied,
        'grpc-message': 'Request unauthorized.',
      },
      { endStream: true },
    );
  });
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  return {
    address: `127.0.0.1:${(server.address() as AddressInfo).port}`,
    refused,
    async close() {
      const closed = once(server, 'close');
      server.close();
      for (const session of sessions) session.destroy();
      upstream.destroy();
      await closed;
    },
  };
}

function forward(stream: ServerHttp2Stream, onward: ReturnType<ReturnType<typeof connect>['request']>): void {
  let trailers: IncomingHttpHeaders = {};
  onward.on('response', (headers, flags) => {
    const endsStream = (flags & constants.NGHTTP2_FLAG_END_STREAM) !== 0;
    if (!stream.destroyed)
      stream.respond(headers, endsStream ? { endStream: true } : { waitForTrailers: true });
  });
  onward.on('trailers', (headers: IncomingHttpHeaders) => {
    trailers = headers;
  });
  stream.on('wantTrailers', () => stream.sendTrailers(trailers));
  // Either side may cancel a request, which is how a long poll ends.
  stream.on('error', () => onward.close(constants.NGHTTP2_CANCEL));
  stream.on('close', () => onward.close(constants.NGHTTP2_CANCEL));
  onward.on('error', () => stream.close(constants.NGHTTP2_CANCEL));
  stream.pipe(onward);
  onward.pipe(stream);
}
