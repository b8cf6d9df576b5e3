import { Worker as Thread } from 'node:worker_threads';
import type { Info } from '@temporalio/activity';
import { defaultPayloadConverter, type PayloadCodec } from '@temporalio/common';
import proto from '@temporalio/proto';
import type { ActivityInterceptorsFactory, NativeConnectionOptions } from '@temporalio/worker';
import { messageOf } from '../../core/errors.js';
import type { ThreadMessage, ThreadSettings } from './thread.js';

/* Starting processes on a loaded host can block the event loop for longer than a switchover's heartbeat timeout. */

const tickMs = 200;
/** A worker whose event loop is blocked for longer counts as failed, so that a hang cannot keep writes paused. */
const defaultMaxStallMs = 5000;

interface LivenessOptions {
  readonly connection: Pick<NativeConnectionOptions, 'address' | 'tls' | 'apiKey' | 'metadata'>;
  readonly namespace: string;
  readonly identity: string;
  readonly payloadCodecs?: readonly PayloadCodec[] | undefined;
  readonly maxStallMs?: number;
  readonly warn: (reason: string) => void;
}

function threadSettings({
  connection,
  namespace,
  maxStallMs = defaultMaxStallMs,
}: LivenessOptions): ThreadSettings {
  const { address = 'localhost', apiKey, metadata, tls = apiKey !== undefined } = connection;
  const { serverRootCACertificate: ca, clientCertPair, serverNameOverride } = (tls !== true && tls) || {};
  const pem = (bytes: Uint8Array | undefined): string | undefined => bytes && Buffer.from(bytes).toString();
  return {
    url: `${tls ? 'https' : 'http'}://${/:\d+$/.test(address) ? address : `${address}:7233`}`,
    tls: {
      ca: pem(ca),
      cert: pem(clientCertPair?.crt),
      key: pem(clientCertPair?.key),
    },
    serverName: serverNameOverride,
    headers: {
      ...metadata,
      ...(apiKey !== undefined && { authorization: `Bearer ${apiKey}` }),
      'temporal-namespace': namespace,
    },
    tickMs,
    maxStallMs,
  };
}

/** Temporal replaces the stored details with those of each heartbeat, so the request must repeat them. */
async function encodeRequest(
  { namespace, identity, payloadCodecs = [] }: LivenessOptions,
  { taskToken, activityId, workflowExecution }: Info,
  details: unknown,
): Promise<Uint8Array> {
  const context = {
    type: 'activity',
    namespace,
    activityId,
    workflowId: workflowExecution?.workflowId,
    isLocal: false,
  } as const;
  let payloads = [defaultPayloadConverter.toPayload(details)];
  for (const codec of payloadCodecs) payloads = await codec.encode(payloads, context);
  const { RecordActivityTaskHeartbeatRequest: Request } = proto.temporal.api.workflowservice.v1;
  return Request.encode({ taskToken, namespace, identity, details: { payloads } }).finish();
}

/** Starts a thread that keeps the activities of the intercepted workers alive while the event loop is blocked. */
export function startLiveness(options: LivenessOptions): {
  readonly interceptor: ActivityInterceptorsFactory;
  stop(): Promise<void>;
} {
  const { maxStallMs = defaultMaxStallMs, warn } = options;
  const thread = new Thread(new URL('./thread.js', import.meta.url), { workerData: threadSettings(options) });
  thread.on('message', warn).on('error', (error) => warn(messageOf(error)));
  const post = (...message: ThreadMessage): void => thread.postMessage(message);
  const ticker = setInterval(post, tickMs / 2);
  let lastId = 0;
  return {
    interceptor: (context) => ({
      inbound: {
        async execute(input, next) {
          const { info, heartbeat } = context;
          if ((info.heartbeatTimeoutMs ?? Infinity) > maxStallMs) return next(input);
          const id = ++lastId;
          let [isRunning, latest] = [true, ''];
          const update = (details: unknown): void => {
            const json = JSON.stringify([details]);
            if (json === latest) return;
            latest = json;
            encodeRequest(options, info, details).then(
              (request) => isRunning && latest === json && post(id, request),
              (error: unknown) => warn(messageOf(error)),
            );
          };
          update(info.heartbeatDetails);
          // The SDK has no interceptor for heartbeats.
          const value = (details?: unknown): void => {
            heartbeat(details);
            update(details);
          };
          Object.defineProperty(context, 'heartbeat', { value });
          try {
            return await next(input);
          } finally {
            isRunning = false;
            post(id);
          }
        },
      },
    }),
    async stop() {
      clearInterval(ticker);
      await thread.terminate();
    },
  };
}
