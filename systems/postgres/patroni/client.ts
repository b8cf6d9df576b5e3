import { readFile } from 'node:fs/promises';
import { Agent, request } from 'undici';
import type { ZodType } from 'zod';
import type { ClusterSpec, NodeId, SecretResolver } from '../../../core/index.js';
import { messageOf, nodeSpec, RollgateError } from '../../../core/index.js';
import { jsonIn } from '../../json.js';
import { endpointOf } from '../server/conninfo.js';
import { settingsOf } from '../server/sessions.js';
import type { PatroniSettings } from '../settings.js';
import { remedyOfRefusal, remedyOfSilence } from './remedy.js';

/** The REST API of Patroni on each node: https://patroni.readthedocs.io/en/latest/rest_api.html */
export interface PatroniClient {
  /** @throws SYSTEM_UNREACHABLE, FORMAT_UNKNOWN */
  get<T>(cluster: ClusterSpec, node: NodeId, path: string, schema: ZodType<T>): Promise<T>;
  /**
   * Change something. An answer says what was asked for, not what has become of it.
   * @throws SYSTEM_UNREACHABLE when no answer came: it may have been done; SYSTEM_REFUSED with what Patroni said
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

/** How long Patroni may take, ms: it answers from memory, or asks its store first. */
const answerMs = 3000;

export function createPatroniClient(secrets: SecretResolver): PatroniClient {
  const agents = new Map<string, Promise<Agent>>();
  const agentOf = (tls: PatroniSettings['tls']): Promise<Agent> => {
    const name = JSON.stringify(tls ?? null);
    const made = agents.get(name) ?? connecting(tls);
    agents.set(name, made);
    // A file that could not be read may be there the next time.
    made.catch(() => agents.delete(name));
    return made;
  };

  const ask = async (
    cluster: ClusterSpec,
    node: NodeId,
    path: string,
    change?: { readonly method: 'PATCH' | 'POST'; readonly body: unknown; readonly timeoutMs: number },
  ): Promise<{ readonly status: number; readonly text: string }> => {
    const { patroni } = settingsOf(cluster);
    const { tls, login } = patroni;
    const address = addressOf(cluster, node);
    const timeout = Math.ceil(change?.timeoutMs ?? answerMs);
    const credentials =
      login && change ? `${login.user}:${await secrets.resolve(login.password)}` : undefined;
    try {
      const { statusCode, body } = await request(`${tls ? 'https' : 'http'}://${address}${path}`, {
        dispatcher: await agentOf(tls),
        method: change?.method ?? 'GET',
        body: change ? JSON.stringify(change.body) : null,
        headers: {
          ...(change && { 'content-type': 'application/json' }),
          ...(credentials !== undefined && {
            authorization: `Basic ${Buffer.from(credentials).toString('base64')}`,
          }),
        },
        headersTimeout: timeout,
        bodyTimeout: timeout,
        signal: AbortSignal.timeout(timeout),
      });
      return { status: statusCode, text: await body.text() };
    } catch (error) {
      const words = messageOf(error);
      throw new RollgateError(
        'SYSTEM_UNREACHABLE',
        `Patroni of ${node} (${address}) does not answer: ${words}`,
        remedyOfSilence(node, patroni, words),
        { cause: error },
      );
    }
  };

  return {
    async get(cluster, node, path, schema) {
      // The status says whether the node has a role that a load balancer asks for, not whether the answer is good.
      const { status, text } = await ask(cluster, node, path);
      const parsed = schema.safeParse(jsonIn(text));
      if (parsed.success) return parsed.data;
      // The leader of a new cluster writes them a round after its server takes writes (do_GET_config in patroni/api.py).
      if (path === '/config' && status === 502) {
        throw new RollgateError(
          'SYSTEM_UNREACHABLE',
          `Patroni of ${node} finds no settings of its cluster in the store`,
          'Its leader writes them there in its next round; if that does not happen, see its log.',
        );
      }
      throw new RollgateError(
        'FORMAT_UNKNOWN',
        `what answers at ${addressOf(cluster, node)}${path} is no Patroni that this release knows`,
        `Correct the address in settings.patroni, or use a supported version of Patroni.`,
      );
    },
    async send(cluster, node, method, path, body, timeoutMs = answerMs) {
      const { status, text } = await ask(cluster, node, path, { method, body, timeoutMs });
      if (status < 300) return;
      throw new RollgateError(
        'SYSTEM_REFUSED',
        `Patroni of ${node} answered ${method} ${path} with ${status}: ${text.slice(0, 300)}`,
        remedyOfRefusal(node, settingsOf(cluster).patroni, status, text),
      );
    },
  };
}

/** `host:port` */
export function addressOf(cluster: ClusterSpec, node: NodeId): string {
  const { addresses, port } = settingsOf(cluster).patroni;
  const { host } = endpointOf(nodeSpec(cluster, node));
  return addresses[node] ?? `${host.includes(':') ? `[${host}]` : host}:${port}`;
}

async function connecting(tls: PatroniSettings['tls']): Promise<Agent> {
  const read = async (path: string | undefined): Promise<string | undefined> =>
    path === undefined ? undefined : readFile(path, 'utf8');
  const files = { ca: await read(tls?.ca), cert: await read(tls?.cert), key: await read(tls?.key) };
  const { rejectUnauthorized } = tls ?? {};
  return new Agent({
    keepAliveTimeout: 5000,
    connect: { timeout: 2000, ...(tls && { ...files, rejectUnauthorized }) },
  });
}
