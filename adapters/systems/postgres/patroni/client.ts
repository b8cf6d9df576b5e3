import { Agent, request } from 'undici';
import type { ZodType } from 'zod';
import type { ClusterSpec, NodeId, SecretResolver } from '../../../../core/index.js';
import { messageOf, nodeSpec, RollgateError } from '../../../../core/index.js';
import { tryParseJson } from '../../../util/json.js';
import { readTlsOptions } from '../../tls-options.js';
import { endpointOf, formatAddress } from '../server/conninfo.js';
import { derivedTimeout, maxResponseTimeoutMs, measureResponse } from '../server/response-times.js';
import { settingsOf } from '../server/sessions.js';
import type { PatroniSettings } from '../settings.js';
import { rejectionRemedy, connectionRemedy } from './remedy.js';
import { setActiveTimeout } from '../server/active-timeout.js';

/** https://patroni.readthedocs.io/en/latest/rest_api.html */
export interface PatroniClient {
  /**
   * Reads and validates a JSON resource.
   * @throws `SYSTEM_UNREACHABLE` or `FORMAT_UNKNOWN`.
   */
  get<T>(cluster: ClusterSpec, node: NodeId, path: string, schema: ZodType<T>): Promise<T>;
  /**
   * Requests a change. Success means that Patroni accepted the request, not that it has taken effect.
   * @throws `SYSTEM_REFUSED` with Patroni's response, or `SYSTEM_UNREACHABLE`, in which case the change may
   * have been made.
   */
  send(
    cluster: ClusterSpec,
    node: NodeId,
    method: 'PATCH' | 'POST',
    path: string,
    body: unknown,
    timeoutMs?: number,
  ): Promise<void>;
}

/** An HTTP error response to a request that changes something. */
export class PatroniRejection extends RollgateError {
  constructor(
    readonly status: number,
    message: string,
    remedy: string,
  ) {
    super('SYSTEM_REFUSED', message, remedy);
  }
}

/** The minimum request timeout. It is extended for an endpoint that has recently been slow. */
const minTimeoutMs = 3000;

export function createPatroniClient(secrets: SecretResolver): PatroniClient {
  const agents = new Map<string, Agent>();
  const agentOf = (tls: PatroniSettings['tls'], connectMs: number): Agent => {
    const name = JSON.stringify([tls, connectMs]);
    const agent =
      agents.get(name) ??
      new Agent({
        allowH2: false,
        keepAliveTimeout: 5000,
        connect: { timeout: connectMs, ...readTlsOptions(tls ?? {}) },
      });
    agents.set(name, agent);
    return agent;
  };

  const call = async (
    cluster: ClusterSpec,
    node: NodeId,
    path: string,
    change?: {
      readonly method: 'PATCH' | 'POST';
      readonly body: unknown;
      readonly timeoutMs: number | undefined;
    },
  ): Promise<{ readonly status: number; readonly text: string }> => {
    const { patroni, responseTimeout = 0 } = settingsOf(cluster);
    const { tls, login } = patroni;
    const address = addressOf(cluster, node);
    // `/patroni` is slow while its server is stopped, so each path is measured separately. A change needs the DCS, as `/cluster` does.
    const endpoint = `${address}${change ? '/cluster' : path}`;
    const usualMs = derivedTimeout(endpoint, Math.max(minTimeoutMs, responseTimeout));
    // A read continues after its timeout, so that a late response is measured. A change is aborted.
    const timeout = Math.ceil(
      change ? (change.timeoutMs ?? usualMs) : Math.max(usualMs, maxResponseTimeoutMs),
    );
    const credentials =
      login && change ? `${login.user}:${await secrets.resolve(login.password)}` : undefined;
    // A stalled worker must not make a read fail. A change, however, must not be sent after its time limit.
    const read = new AbortController();
    const cancelTimeout = setActiveTimeout(timeout, () =>
      read.abort(new Error(`no response within ${timeout} ms`)),
    );
    const exchange = async (): Promise<{ readonly status: number; readonly text: string }> => {
      const { statusCode, body } = await request(`${tls ? 'https' : 'http'}://${address}${path}`, {
        // The connection timeout precedes `usualMs`, so that a failure to connect is reported as such. It is
        // rounded to seconds, because each value needs its own agent.
        dispatcher: agentOf(tls, Math.ceil(usualMs / 1000 - 1) * 1000),
        method: change?.method ?? 'GET',
        body: change ? JSON.stringify(change.body) : null,
        headers: {
          ...(change && { 'content-type': 'application/json' }),
          ...(credentials !== undefined && {
            authorization: `Basic ${Buffer.from(credentials).toString('base64')}`,
          }),
        },
        headersTimeout: 0,
        bodyTimeout: 0,
        signal: change ? AbortSignal.timeout(timeout) : read.signal,
      });
      return { status: statusCode, text: await body.text() };
    };
    const pending = exchange().finally(cancelTimeout);
    const response = await (change
      ? pending.catch(messageOf)
      : measureResponse(endpoint, usualMs, () => pending));
    // A string is the reason why the request failed.
    if (typeof response !== 'string') return response;
    throw new RollgateError(
      'SYSTEM_UNREACHABLE',
      `could not reach Patroni on ${node} (${address}): ${response}`,
      connectionRemedy(node, patroni, response),
    );
  };

  return {
    async get(cluster, node, path, schema) {
      // The HTTP status reports the node's role to load balancers, so an error status can have a valid body.
      const { status, text } = await call(cluster, node, path);
      const parsed = schema.safeParse(tryParseJson(text));
      if (parsed.success) return parsed.data;
      // A new cluster's leader writes the configuration one HA loop after its server accepts writes. See
      // `do_GET_config` in patroni/api.py.
      if (path === '/config' && status === 502) {
        throw new RollgateError(
          'SYSTEM_UNREACHABLE',
          `Patroni on ${node} found no cluster configuration in the DCS`,
          "Wait for the Patroni leader to write the configuration in its next HA loop. If the error persists, check the leader's Patroni log.",
        );
      }
      const key = parsed.error.issues[0]?.path.join('.');
      throw new RollgateError(
        'FORMAT_UNKNOWN',
        `unrecognized response from the Patroni REST API at ${addressOf(cluster, node)}${path}${key ? `: ${key} is missing or has an unexpected type` : ''}`,
        `Correct the address in settings.patroni, or use a supported version of Patroni.`,
      );
    },
    async send(cluster, node, method, path, body, timeoutMs) {
      const { status, text } = await call(cluster, node, path, { method, body, timeoutMs });
      if (status < 300) return;
      throw new PatroniRejection(
        status,
        `Patroni on ${node} rejected ${method} ${path} with HTTP ${status}: ${text.slice(0, 300)}`,
        rejectionRemedy(node, settingsOf(cluster).patroni, status, text),
      );
    },
  };
}

export function addressOf(cluster: ClusterSpec, node: NodeId): string {
  const { addresses, port } = settingsOf(cluster).patroni;
  const { host } = endpointOf(nodeSpec(cluster, node));
  return addresses[node] ?? formatAddress(host, port);
}
