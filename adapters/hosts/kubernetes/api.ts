import { once } from 'node:events';
import http, { type IncomingMessage } from 'node:http';
import https, { type RequestOptions } from 'node:https';
import { text } from 'node:stream/consumers';
import type { KubeConfig, V1Status } from '@kubernetes/client-node';
import { messageOf, RollgateError } from '../../../core/index.js';
import { timeoutSignal } from '../../util/timeout-signal.js';

/*
 * The client library provides the credentials, and is loaded on first use. Its generated methods are not
 * used, because they take neither a timeout nor an abort signal as an argument.
 */

interface Request {
  readonly method?: 'POST' | 'PUT' | 'PATCH' | 'DELETE';
  /** For `PATCH`, a strategic merge patch. */
  readonly body?: object;
  /** The error statuses to return instead of throwing. */
  readonly allow?: readonly number[];
}

type Response<T> =
  | { readonly body: T; readonly error?: undefined }
  | { readonly body?: undefined; readonly error: string; readonly status: number };

/** @throws HOST_UNKNOWN, or KUBERNETES_REFUSED if repeating the request would not help. */
export type Api = <T>(path: string, request?: Request) => Promise<Response<T>>;

const requestTimeoutMs = 15_000;

async function loadConfig(): Promise<KubeConfig> {
  const config = new (await import('@kubernetes/client-node')).KubeConfig();
  config.loadFromDefault();
  return config;
}

export function createApi(): (signal: AbortSignal) => Api {
  let config: KubeConfig | undefined;
  return (signal) =>
    async <T>(path: string, request: Request = {}): Promise<Response<T>> => {
      let status: number, body: unknown;
      try {
        config ??= await loadConfig();
        ({ status, body } = await send(config, path, request, timeoutSignal(requestTimeoutMs, signal)));
      } catch (error) {
        signal.throwIfAborted();
        throw new RollgateError(
          'HOST_UNKNOWN',
          `could not reach the Kubernetes API: ${messageOf(error)}`,
          'Run the worker in a pod with a service account, or set KUBECONFIG.',
          { cause: error },
        );
      }
      if (status < 300) return { body: body as T };
      const error = typeof body === 'string' ? body.slice(0, 500) : describeStatus(body as V1Status);
      if (request.allow?.includes(status)) return { error, status };
      throw new RollgateError(
        [400, 403, 422].includes(status) ? 'KUBERNETES_REFUSED' : 'HOST_UNKNOWN',
        `the Kubernetes API returned status ${status} for ${request.method ?? 'GET'} ${path}: ${error}`,
        "Check the service account's permissions and the namespace's quotas and admission policies, then retry.",
      );
    };
}

const describeStatus = ({ message, details }: V1Status): string =>
  (details?.causes?.find(({ reason }) => reason === 'DisruptionBudget')?.message ?? message ?? '').replace(
    /\.$/,
    '',
  );

async function send(
  config: KubeConfig,
  path: string,
  { method, body }: Request,
  signal: AbortSignal,
): Promise<{ status: number; body: unknown }> {
  const server = config.getCurrentCluster()?.server;
  // Without any configuration, the library creates this context for localhost:8080.
  if (server === undefined || config.getCurrentContext() === 'loaded-context')
    throw new Error('neither a service account nor a current kubeconfig context was found');
  const type = method === 'PATCH' ? 'application/strategic-merge-patch+json' : 'application/json';
  const content = body === undefined ? '' : JSON.stringify(body);
  const options: RequestOptions = {
    method,
    signal,
    // The user agent is also the field manager's name.
    headers: { 'content-type': type, 'content-length': Buffer.byteLength(content), 'user-agent': 'rollgate' },
  };
  await config.applyToHTTPSOptions(options);
  const request = (server.startsWith('http:') ? http : https).request(`${server}${path}`, options);
  const [response] = (await once(request.end(content), 'response')) as [IncomingMessage];
  request.on('error', (error) => response.destroy(error));
  const received = await text(response);
  const isJson = response.headers['content-type']?.startsWith('application/json') === true;
  return { status: response.statusCode ?? 500, body: isJson ? JSON.parse(received) : received };
}
