import { Agent, request } from 'undici';
import { z, type ZodType } from 'zod';
import type { ClusterSpec, NodeId, SecretResolver } from '../../../core/index.js';
import { messageOf, nodeSpec, RollgateError } from '../../../core/index.js';
import { sleep } from '../../util/poll.js';
import { timeoutSignal } from '../../util/timeout-signal.js';
import { isUnreachable } from '../failures.js';
import { readTlsOptions } from '../tls-options.js';
import { callGrpc } from './grpc.js';
import { createLogins, type Token } from './logins.js';
import { isAuthError, EtcdError, isStaleLogin, parseEtcdError } from './errors.js';
import { EtcdSettings } from './settings.js';

/** `path` is a gateway endpoint, such as `/v3/kv/range`. Keys and values in `body` must be base64-encoded. */
type JsonRequest<T> = [ClusterSpec, NodeId, path: string, body: unknown, ZodType<T>, RequestOptions?];

/**
 * A client for etcd's gRPC gateway, which serves JSON over HTTP on the client URL. See
 * https://etcd.io/docs/v3.6/dev-guide/api_grpc_gateway/. rollgate uses the gateway because the gRPC clients
 * for Node.js do not track etcd's releases and lack calls such as leadership transfer, downgrade and learner
 * promotion.
 */
export interface EtcdClient {
  /**
   * Sends an authenticated request and validates the response.
   * @throws EtcdError if the member returns an error.
   * @throws SYSTEM_UNREACHABLE if there is no response. The request may still have been executed.
   * @throws FORMAT_UNKNOWN if the response does not match `schema`.
   */
  post<T>(...request: JsonRequest<T>): Promise<T>;
  /** Fetches a plain HTTP endpoint, such as `/version`, `/health` or `/metrics`. */
  get(cluster: ClusterSpec, node: NodeId, path: string, options?: RequestOptions): Promise<string>;
  /**
   * Calls a streaming endpoint, which returns one JSON document `{ result }` per line, and yields the
   * results.
   */
  stream<T>(...request: JsonRequest<T>): AsyncIterable<T>;
  /**
   * Calls a gRPC method that the gateway of some releases lacks. Both messages are protobuf-encoded.
   * @throws EtcdError or SYSTEM_UNREACHABLE, like `post`.
   */
  grpc(
    cluster: ClusterSpec,
    node: NodeId,
    method: string,
    message: Buffer,
    options?: RequestOptions,
  ): Promise<Buffer>;
  close(): Promise<void>;
}

export interface RequestOptions {
  /**
   * Defaults to `settings.requestTimeout`. For a snapshot stream, it limits the wait between chunks, and the
   * entire transfer may take an hour.
   */
  readonly timeoutMs?: number;
  readonly signal?: AbortSignal;
  /** A `host:port` that overrides the node's address. */
  readonly address?: string;
}

export const toBase64 = (text: string): string => Buffer.from(text).toString('base64');
export const fromBase64 = (text: string): string => Buffer.from(text, 'base64').toString();

export const settingsOf = (cluster: ClusterSpec): EtcdSettings => EtcdSettings.parse(cluster.settings);

/**
 * The delay between the login and the request, for each attempt. A member rejects a simple token until it has applied
 * the login from the Raft log. See https://github.com/etcd-io/etcd/issues/18437.
 */
const tokenDelaysMs = [0, 0, 100, 1000];

export function createEtcdClient(secrets: SecretResolver): EtcdClient {
  const agents = new Map<string, Agent>();

  const getAgent = ({ tls }: EtcdSettings): Agent => {
    const name = JSON.stringify(tls ?? null);
    const agent =
      agents.get(name) ??
      new Agent({
        // A port that serves only gRPC is recognized by its rejection of HTTP/1.1.
        allowH2: false,
        keepAliveTimeout: 5000,
        connect: { ...readTlsOptions(tls ?? {}), timeout: 2000 },
      });
    agents.set(name, agent);
    return agent;
  };

  const send = async (
    cluster: ClusterSpec,
    node: NodeId,
    path: string,
    body: unknown,
    options: RequestOptions,
    token?: string,
  ) => {
    const settings = settingsOf(cluster);
    const address = options.address ?? nodeSpec(cluster, node).address;
    const timeout = options.timeoutMs ?? settings.requestTimeout;
    try {
      return await request(`${settings.tls ? 'https' : 'http'}://${address}${path}`, {
        dispatcher: getAgent(settings),
        method: body === undefined ? 'GET' : 'POST',
        body: body === undefined ? null : JSON.stringify(body),
        headers: {
          ...(body === undefined ? {} : { 'content-type': 'application/json' }),
          ...(token === undefined ? {} : { authorization: token }),
        },
        headersTimeout: timeout,
        bodyTimeout: timeout,
        signal: timeoutSignal(path.endsWith('/snapshot') ? 3_600_000 : timeout, options.signal),
      });
    } catch (error) {
      options.signal?.throwIfAborted();
      throw unreachable(node, address, error);
    }
  };

  const logins = createLogins(secrets, async (cluster, node, body) => {
    const response = await send(cluster, node, '/v3/auth/authenticate', body, {}, undefined);
    return JSON.parse(await readBody(response, node)) as unknown;
  });

  /** Runs `call` with an authentication token, and logs in again if the member rejects the token as stale. */
  const withToken = async <T>(
    cluster: ClusterSpec,
    node: NodeId,
    call: (token: string | undefined) => Promise<T>,
  ): Promise<T> => {
    for (let attempt = 0; ; attempt++) {
      const login = logins.token(cluster, node);
      let token: string | undefined;
      try {
        token = await tokenIfAvailable(login);
        const delayMs = tokenDelaysMs[attempt];
        if (delayMs) await sleep(delayMs);
        return await call(token);
      } catch (error) {
        const retries = token === undefined ? 1 : tokenDelaysMs.length - 1;
        if (attempt >= retries || !isStaleLogin(error)) throw error;
        logins.forget(cluster, login);
      }
    }
  };

  return {
    post: (cluster, node, path, body, schema, options = {}) =>
      withToken(cluster, node, async (token) => {
        const response = await send(cluster, node, path, body, options, token);
        return parseResponse(await readBody(response, node), schema, node, path);
      }),

    async get(cluster, node, path, options = {}) {
      return readBody(await send(cluster, node, path, undefined, options), node);
    },

    async *stream(cluster, node, path, body, schema, options = {}) {
      const response = await withToken(cluster, node, async (token) => {
        const opened = await send(cluster, node, path, body, options, token);
        if (opened.statusCode !== 200) throw parseEtcdError(await opened.body.text(), opened.statusCode);
        return opened;
      });
      let rest = '';
      for await (const chunk of response.body) {
        const lines = (rest + String(chunk)).split('\n');
        rest = lines.pop() ?? '';
        for (const line of lines) if (line !== '') yield parseStreamLine(line, schema);
      }
      if (rest.trim() !== '') yield parseStreamLine(rest, schema);
    },

    grpc: (cluster, node, method, message, options = {}) =>
      withToken(cluster, node, async (token) => {
        const settings = settingsOf(cluster);
        const { address } = nodeSpec(cluster, node);
        const signal = timeoutSignal(options.timeoutMs ?? settings.requestTimeout, options.signal);
        const origin = `${settings.tls ? 'https' : 'http'}://${address}`;
        try {
          return await callGrpc({
            origin,
            tls: readTlsOptions(settings.tls ?? {}),
            method,
            message,
            token,
            signal,
          });
        } catch (error) {
          options.signal?.throwIfAborted();
          throw error instanceof EtcdError ? error : unreachable(node, address, error);
        }
      }),

    async close() {
      await Promise.all([...agents.values()].map((agent) => agent.close()));
    },
  };
}

/**
 * Continues without a token if no member was available to issue one, because the request itself then fails
 * with a more useful error.
 */
const tokenIfAvailable = (token: Token): Token =>
  token.catch((error: unknown) => {
    const isUnavailable = error instanceof EtcdError ? !isAuthError(error) : isUnreachable(error);
    if (isUnavailable) return undefined;
    throw error;
  });

function parseResponse<T>(text: string, schema: ZodType<T>, node: NodeId, path: string): T {
  try {
    return schema.parse(JSON.parse(text));
  } catch (error) {
    throw new RollgateError(
      'FORMAT_UNKNOWN',
      `${node} returned an unrecognized response to ${path}: ${text.slice(0, 200)}`,
      `Check that the address of ${node} is the client URL of an etcd member running a supported version.`,
      { cause: error },
    );
  }
}

async function readBody(
  response: { statusCode: number; body: { text(): Promise<string> } },
  node: NodeId,
): Promise<string> {
  let text: string;
  try {
    text = await response.body.text();
  } catch (error) {
    throw unreachable(node, 'while reading the response', error);
  }
  if (response.statusCode !== 200) throw parseEtcdError(text, response.statusCode);
  return text;
}

function parseStreamLine<T>(line: string, schema: ZodType<T>): T {
  const parsed = z
    .looseObject({ result: z.unknown(), error: z.unknown().optional() })
    .parse(JSON.parse(line));
  if (parsed.error !== undefined) throw parseEtcdError(JSON.stringify({ error: parsed.error }), 200);
  return schema.parse(parsed.result);
}

const unreachable = (node: NodeId, detail: string, error: unknown): RollgateError =>
  new RollgateError(
    'SYSTEM_UNREACHABLE',
    `request to ${node} (${detail}) failed: ${messageOf(error)}`,
    `Make sure that ${node} is running and reachable from the worker, then retry.`,
    { cause: error },
  );
