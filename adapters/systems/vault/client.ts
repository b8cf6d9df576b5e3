import http, { type IncomingMessage } from 'node:http';
import https from 'node:https';
import { text } from 'node:stream/consumers';
import { z } from 'zod';
import type { ClusterSpec, EffectContext, NodeId, SystemDependencies } from '../../../core/index.js';
import { messageOf, nodeSpec, RollgateError } from '../../../core/index.js';
import { tryParseJson } from '../../util/json.js';
import { timeoutSignal } from '../../util/timeout-signal.js';
import { certificateRemedy, readTlsOptions } from '../tls-options.js';
import { serverNameOptions } from '../../util/server-name.js';
import type { VaultSettings } from './settings.js';

/*
 * Requests go only to the addresses in the cluster file: they use no proxy, follow no redirect, and are not
 * forwarded by a standby. A repeated step-down therefore cannot reach the new active node.
 */

/** Access to the API alone, without the hosts. */
export interface VaultApi extends Pick<SystemDependencies, 'secrets'> {
  readonly cluster: ClusterSpec;
  readonly settings: VaultSettings;
  readonly ctx: EffectContext;
  /** Lets a standby forward requests. Discovery needs this, because it starts with the address of any node. */
  readonly allowsForwarding?: true;
}

/** One operation's access to a Vault cluster. */
export interface Vault extends VaultApi, SystemDependencies {}

interface Request {
  /** The default is POST if there is a body, and otherwise GET. */
  readonly method?: 'DELETE';
  readonly body?: object;
  readonly timeoutMs?: number;
  readonly withoutToken?: true;
  /** The error statuses whose body is a regular response. */
  readonly allow?: readonly number[];
}

/** The timeout for requests that do more work than a status query. */
export const slowRequest = { timeoutMs: 30_000 };

/** `status` is undefined if there was no response. */
export class VaultError extends RollgateError {
  constructor(
    message: string,
    readonly status: number | undefined,
    readonly hadNoEffect: boolean,
  ) {
    const isPermanent = status === 400 || status === 403;
    super(
      isPermanent ? 'SYSTEM_REFUSED' : 'SYSTEM_UNREACHABLE',
      message,
      isPermanent
        ? 'Check settings.token, its policy, settings.kv and settings.tls, then retry.'
        : (certificateRemedy(message) ?? 'Check the node with `vault status`, then retry.'),
    );
  }
}

export const hasStatus = (error: unknown, status: number): boolean =>
  error instanceof VaultError && error.status === status;

// Idle connections expire quickly, because a restarted node may have a new IP address.
const pooling = { keepAlive: true, timeout: 1000 };
const [plainAgent, tlsAgent] = [new http.Agent(pooling), new https.Agent(pooling)];

const Failure = z.object({ errors: z.array(z.string()) });

/** Sends a request and returns the successful response, whose body the caller must consume. */
export async function send(
  v: VaultApi,
  node: NodeId,
  path: string,
  request: Request,
): Promise<IncomingMessage> {
  const { tls, requestTimeout, token } = v.settings;
  const { body, method = body ? 'POST' : 'GET', timeoutMs = requestTimeout } = request;
  const url = `${tls ? 'https' : 'http'}://${nodeSpec(v.cluster, node).address}/v1/${path}`;
  const headers = {
    ...(!v.allowsForwarding && { 'x-vault-no-request-forwarding': 'true' }),
    'x-vault-request': 'true',
    ...(!request.withoutToken && { 'x-vault-token': await v.secrets.resolve(token) }),
  };
  const secure = tls && { ...serverNameOptions(tls.serverName), ...readTlsOptions(tls), agent: tlsAgent };
  const options = { method, headers, signal: timeoutSignal(timeoutMs, v.ctx.signal) };
  const fail = (error: unknown): never => throwNoResponse(v, node, path, error);
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    const outgoing = secure
      ? https.request(url, { ...options, ...secure })
      : http.request(url, { ...options, agent: plainAgent });
    outgoing
      .on('response', resolve)
      .on('error', reject)
      .end(body && JSON.stringify(body));
  }).catch(fail);
  const { statusCode: status = 500 } = response;
  if (status < 300 || request.allow?.includes(status)) return response;
  const content = await text(response).catch(fail);
  const errors = Failure.safeParse(tryParseJson(content)).data?.errors.join('; ');
  const reason = v.secrets
    .redact(status === 307 ? 'the node is a standby' : (errors ?? content))
    .replaceAll(/\s+/g, ' ')
    .trim();
  throw new VaultError(
    `${node} returned HTTP ${status} for ${path}: ${reason.slice(0, 300)}`,
    status,
    [307, 403, 404, 429].includes(status) || /Vault is sealed|no active Vault instance/.test(reason),
  );
}

function throwNoResponse(v: VaultApi, node: NodeId, path: string, error: unknown): never {
  v.ctx.signal.throwIfAborted();
  // Node.js reports one error for each IP address of the host.
  const causes = (error instanceof AggregateError ? error.errors : [error]) as NodeJS.ErrnoException[];
  const reasons = causes.map((cause) => (cause.name === 'AbortError' ? 'timed out' : messageOf(cause)));
  throw new VaultError(
    `${node} did not respond to ${path}: ${v.secrets.redact(reasons.join(', '))}`,
    undefined,
    causes.every(({ syscall }) => syscall === 'connect' || syscall === 'getaddrinfo'),
  );
}

export async function call<T>(
  v: VaultApi,
  node: NodeId,
  path: string,
  schema: z.ZodType<T>,
  request: Request = {},
): Promise<T> {
  const response = await send(v, node, path, request);
  const content = await text(response).catch((error: unknown) => throwNoResponse(v, node, path, error));
  const parsed = schema.safeParse(tryParseJson(content));
  if (parsed.success) return parsed.data;
  // The message omits the response, which may contain the token.
  throw new VaultError(`${node} returned an unexpected response for ${path}`, response.statusCode, false);
}
