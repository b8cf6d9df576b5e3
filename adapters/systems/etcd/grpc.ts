import { connect, type IncomingHttpHeaders, type SecureClientSessionOptions } from 'node:http2';
import { EtcdError, grpcCode } from './errors.js';

interface GrpcCall {
  /** The server, as `http://host:port` or `https://host:port`. */
  readonly origin: string;
  readonly tls: SecureClientSessionOptions;
  /** The method path, as `/package.Service/Method`. */
  readonly method: string;
  readonly message: Buffer;
  readonly token: string | undefined;
  readonly signal: AbortSignal;
}

/** Each gRPC message starts with a one-byte compression flag and a four-byte length. */
const prefixBytes = 5;

/**
 * Makes one unary gRPC call and returns the encoded response. The etcd client uses it for methods that the
 * JSON gateway of older releases lacks. See https://github.com/grpc/grpc/blob/master/doc/PROTOCOL-HTTP2.md.
 * @throws EtcdError if the member returns an error. Any other error means that there was no response.
 */
export async function callGrpc({ origin, tls, method, message, token, signal }: GrpcCall): Promise<Buffer> {
  const session = connect(origin, tls);
  try {
    return await new Promise((resolve, reject) => {
      const onAbort = (): void => reject(signal.reason as Error);
      signal.addEventListener('abort', onAbort, { once: true });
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
      const saveStatus = (headers: IncomingHttpHeaders): void => void (status = headers);
      // A response without a message carries its status in the headers instead of the trailers.
      call.on('response', saveStatus);
      call.on('trailers', saveStatus);
      call.on('data', (chunk: Buffer) => chunks.push(chunk));
      call.once('error', reject);
      call.once('end', () => {
        signal.removeEventListener('abort', onAbort);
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
