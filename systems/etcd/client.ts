import { readFileSync } from 'node:fs';
import { Agent, request } from 'undici';
import { z, type ZodType } from 'zod';
import type { ClusterSpec, NodeId, SecretResolver } from '../../core/index.js';
import { messageOf, nodeSpec, RollgateError } from '../../core/index.js';
import { isUnreachable } from '../failures.js';
import { callGrpc } from './grpc.js';
import { createLogins, type Token } from './logins.js';
import { isAuthRefusal, EtcdError, isStaleLogin, refusal } from './refusal.js';
import { EtcdSettings } from './settings.js';

/**
 * etcd's documented gRPC gateway: JSON over HTTP on the client URL, https://etcd.io/docs/v3.6/dev-guide/api_grpc_gateway/.
 * The gateway rather than a gRPC client, because no client for Node follows etcd's releases, and the calls of
 * maintenance and membership (transfer of leadership, downgrade, promotion of learners) are missing in those there are.
 */
export interface EtcdClient {
  /**
   * @param path e.g. `/v3/kv/range`; keys and values of `body` are base64, see {@link encode}
   * @throws EtcdError what the member answered; RollgateError SYSTEM_UNREACHABLE when no answer came: a request
   *   that changes something may have been carried out then; RollgateError FORMAT_UNKNOWN
   */
  post<T>(
    cluster: ClusterSpec,
    node: NodeId,
    path: string,
    body: unknown,
    schema: ZodType<T>,
    options?: RequestOptions,
  ): Promise<T>;
  /** A document that is served beside the gateway, such as `/version`, `/health` and `/metrics`. */
  get(cluster: ClusterSpec, node: NodeId, path: string, options?: RequestOptions): Promise<string>;
  /** A call whose answer is a stream of JSON documents, one a line; each is `{ result }`. */
  stream<T>(
    cluster: ClusterSpec,
    node: NodeId,
    path: string,
    body: unknown,
    schema: ZodType<T>,
    options?: RequestOptions,
  ): AsyncIterable<T>;
  /** By gRPC itself, for what the gateway of some releases lacks; messages as protobuf has them. @throws as `post` */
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
  /** Default: `requestTimeout` of the settings. For a stream: between two documents. */
  readonly timeoutMs?: number;
  readonly signal?: AbortSignal;
  /** Ask here instead of at the node's own address, `host:port`. */
  readonly address?: string;
}

export const encode = (text: string): string => Buffer.from(text).toString('base64');
export const decode = (text: string): string => Buffer.from(text, 'base64').toString();

export const settingsOf = (cluster: ClusterSpec): EtcdSettings => EtcdSettings.parse(cluster.settings);

export function createEtcdClient(secrets: SecretResolver): EtcdClient {
  const agents = new Map<string, Agent>();

  const agentOf = ({ tls }: EtcdSettings): Agent => {
    const name = JSON.stringify(tls ?? null);
    const agent =
      agents.get(name) ??
      new Agent({
        keepAliveTimeout: 5000,
        connect: { ...filesOf({ tls }), timeout: 2000 },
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
        dispatcher: agentOf(settings),
        method: body === undefined ? 'GET' : 'POST',
        body: body === undefined ? null : JSON.stringify(body),
        headers: {
          ...(body === undefined ? {} : { 'content-type': 'application/json' }),
          ...(token === undefined ? {} : { authorization: token }),
        },
        headersTimeout: timeout,
        bodyTimeout: timeout,
        signal: AbortSignal.any([
          AbortSignal.timeout(path.endsWith('/snapshot') ? 3_600_000 : timeout),
          ...(options.signal ? [options.signal] : []),
        ]),
      });
    } catch (error) {
      options.signal?.throwIfAborted();
      throw unreachable(node, address, error);
    }
  };

  const logins = createLogins(secrets, async (cluster, node, body) => {
    const answer = await send(cluster, node, '/v3/auth/authenticate', body, {}, undefined);
    return JSON.parse(await read(answer, node)) as unknown;
  });

  /** Once more with a new login where the member does not know ours any more. */
  const asUser = async <T>(
    cluster: ClusterSpec,
    node: NodeId,
    call: (token: string | undefined) => Promise<T>,
  ): Promise<T> => {
    for (let attempt = 0; ; attempt++) {
      const login = logins.token(cluster, node);
      try {
        return await call(await unlessNobodyGivesOne(login));
      } catch (error) {
        if (attempt > 0 || !isStaleLogin(error)) throw error;
        logins.forget(cluster, login);
      }
    }
  };

  return {
    post: (cluster, node, path, body, schema, options = {}) =>
      asUser(cluster, node, async (token) => {
        const answer = await send(cluster, node, path, body, options, token);
        return parseAnswer(await read(answer, node), schema, node, path);
      }),

    async get(cluster, node, path, options = {}) {
      return read(await send(cluster, node, path, undefined, options), node);
    },

    async *stream(cluster, node, path, body, schema, options = {}) {
      const answer = await asUser(cluster, node, async (token) => {
        const said = await send(cluster, node, path, body, options, token);
        if (said.statusCode !== 200) throw refusal(await said.body.text(), said.statusCode);
        return said;
      });
      let rest = '';
      for await (const chunk of answer.body) {
        const lines = (rest + String(chunk)).split('\n');
        rest = lines.pop() ?? '';
        for (const line of lines) if (line !== '') yield documentOf(line, schema);
      }
      if (rest.trim() !== '') yield documentOf(rest, schema);
    },

    grpc: (cluster, node, method, message, options = {}) =>
      asUser(cluster, node, async (token) => {
        const settings = settingsOf(cluster);
        const { address } = nodeSpec(cluster, node);
        const timeout = AbortSignal.timeout(options.timeoutMs ?? settings.requestTimeout);
        const signal = AbortSignal.any([timeout, ...(options.signal ? [options.signal] : [])]);
        const origin = `${settings.tls ? 'https' : 'http'}://${address}`;
        try {
          return await callGrpc({ origin, tls: filesOf(settings), method, message, token, signal });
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

/** Where nobody could be asked for a token, the request itself says best what is wrong. */
const unlessNobodyGivesOne = (token: Token): Token =>
  token.catch((error: unknown) => {
    const couldNot = error instanceof EtcdError ? !isAuthRefusal(error) : isUnreachable(error);
    if (couldNot) return undefined;
    throw error;
  });

/** @throws RollgateError FORMAT_UNKNOWN */
function parseAnswer<T>(text: string, schema: ZodType<T>, node: NodeId, path: string): T {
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

const filesOf = ({ tls }: Pick<EtcdSettings, 'tls'>) =>
  tls ? { ca: pem(tls.ca), cert: pem(tls.cert), key: pem(tls.key) } : {};

const pem = (path: string | undefined): Buffer | undefined =>
  path === undefined ? undefined : readFileSync(path);

async function read(
  answer: { statusCode: number; body: { text(): Promise<string> } },
  node: NodeId,
): Promise<string> {
  let text: string;
  try {
    text = await answer.body.text();
  } catch (error) {
    throw unreachable(node, 'while reading the response', error);
  }
  if (answer.statusCode !== 200) throw refusal(text, answer.statusCode);
  return text;
}

function documentOf<T>(line: string, schema: ZodType<T>): T {
  const parsed = z
    .looseObject({ result: z.unknown(), error: z.unknown().optional() })
    .parse(JSON.parse(line));
  if (parsed.error !== undefined) throw refusal(JSON.stringify({ error: parsed.error }), 200);
  return schema.parse(parsed.result);
}

const unreachable = (node: NodeId, where: string, error: unknown): RollgateError =>
  new RollgateError(
    'SYSTEM_UNREACHABLE',
    `request to ${node} (${where}) failed: ${messageOf(error)}`,
    `Make sure that ${node} is running and reachable from the worker, then retry.`,
    { cause: error },
  );
