import {
  type ClientHttp2Session,
  connect,
  type IncomingHttpHeaders,
  type SecureClientSessionOptions,
} from 'node:http2';
import { parentPort, workerData } from 'node:worker_threads';
import { serverNameOptions } from '../../adapters/util/server-name.js';

/*
 * Repeats the last heartbeat of each activity while the main thread is busy. It sends requests that are already encoded,
 * because Temporal's client would add a second of CPU time to every start.
 * https://github.com/grpc/grpc/blob/master/doc/PROTOCOL-HTTP2.md
 */

export interface ThreadSettings {
  readonly url: string;
  readonly tls: SecureClientSessionOptions;
  readonly serverName: string | undefined;
  readonly headers: Readonly<Record<string, string>>;
  readonly tickMs: number;
  readonly maxStallMs: number;
}

/** An activity's ID, and its request unless it has ended. A tick has no ID. */
export type ThreadMessage = readonly [id?: number, request?: Uint8Array];

const { url, tls, serverName, headers, tickMs, maxStallMs } = workerData as ThreadSettings;
const requests = new Map<number, Uint8Array>();
let lastTickAt = performance.now();
let session: ClientHttp2Session | undefined;

const report = (error: Error): void => parentPort?.postMessage(error.message);

/** NOT_FOUND (5) only means that the activity has ended. */
function checkStatus({ 'grpc-status': status = '0', 'grpc-message': message }: IncomingHttpHeaders): void {
  if (status !== '0' && status !== '5')
    report(new Error(`gRPC status ${String(status)}: ${String(message)}`));
}

function send(request: Uint8Array): void {
  if (!session || session.closed || session.destroyed)
    session = connect(url, { ...tls, ...serverNameOptions(serverName) }).on('error', report);
  const prefix = Buffer.alloc(5);
  prefix.writeUInt32BE(request.length, 1);
  session
    .request({
      ...headers,
      ':method': 'POST',
      ':path': '/temporal.api.workflowservice.v1.WorkflowService/RecordActivityTaskHeartbeat',
      'content-type': 'application/grpc',
      'grpc-timeout': '2S',
      te: 'trailers',
    })
    .on('error', report)
    .on('response', checkStatus)
    .on('trailers', checkStatus)
    .end(Buffer.concat([prefix, request]))
    .resume();
}

parentPort?.on('message', ([id, request]: ThreadMessage) => {
  if (id === undefined) lastTickAt = performance.now();
  else if (request) requests.set(id, request);
  else requests.delete(id);
});

setInterval(() => {
  const stallMs = performance.now() - lastTickAt;
  if (stallMs > 1.5 * tickMs && stallMs < maxStallMs) for (const request of requests.values()) send(request);
  else {
    // An idle connection can break unnoticed.
    session?.close();
    session = undefined;
  }
}, tickMs);
