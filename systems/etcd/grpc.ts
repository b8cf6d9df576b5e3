import { connect, type IncomingHttpHeaders, type SecureClientSessionOptions } from 'node:http2';
import { EtcdError, grpcCode } from './refusal.js';

interface GrpcCall {
  /** `http://host:port` or https. */
  readonly origin: string;
  readonly tls: SecureClientSessionOptions;
  /** `/package.Service/Method` */
  readonly method: string;
  readonly message: Buffer;
  readonly token: string | undefined;
  readonly signal: AbortSignal;
}

/** A flag and the length of the message. */
const prefixBytes = 5;

/**
 * One call of gRPC itself, for what the gateway of a release does not have:
 * https://github.com/grpc/grpc/blob/master/doc/PROTOCOL-HTTP2.md
 * @returns the message of the answer
 * @throws EtcdError what the member answered; any other error when no answer came
 */
export async function callGrpc({ origin, tls, method, message, token, signal }: GrpcCall): Promise<Buffer> {
  const session = connect(origin, tls);
  try {
    return await new Promise((resolve, reject) => {
      const give = (): void => reject(signal.reason as Error);
      signal.addEventListener('abort', give, { once: true });
      session.once('error', reject);
      const call = session.request({
        ':method': 'POST',
        ':path': method,
        'content-type': 'application/grpc',
        te: 'trailers',
        ...(token !== undefined && { token }),
      });
      const prefix = Buffer.alloc(prefixBytes);
      prefix.writeUInt32BE(message.length, 1);
      const chunks: Buffer[] = [];
      let status: IncomingHttpHeaders = {};
      const tell = (headers: IncomingHttpHeaders): void => void (status = headers);
      // Without a message the status comes with the headers.
      call.on('response', tell);
      call.on('trailers', tell);
      call.on('data', (chunk: Buffer) => chunks.push(chunk));
      call.once('error', reject);
      call.once('end', () => {
        signal.removeEventListener('abort', give);
        const code = Number(status['grpc-status'] ?? grpcCode.unknown);
        const reason = String(status['grpc-message'] ?? 'the gRPC response contained no status message');
        if (code === 0) resolve(Buffer.concat(chunks).subarray(prefixBytes));
        else reject(new EtcdError(code, decodeURIComponent(reason)));
      });
      call.end(Buffer.concat([prefix, message]));
    });
  } finally {
    session.destroy();
  }
}
