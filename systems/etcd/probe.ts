import { z } from 'zod';
import {
  type ClusterSpec,
  messageOf,
  type NodeId,
  type ProbeClient,
  type ProbeFacet,
  type ProbeKey,
  RollgateError,
  type SecretResolver,
  type WriteOutcome,
} from '../../core/index.js';
import { errorCode } from '../../util/errors.js';
import { createEtcdClient, encode, type EtcdClient, settingsOf } from './client.js';
import { EtcdError } from './refusal.js';
import { after, endOf, type KeyPage, range } from './keys.js';

const registers = 3;
const page = 1000;

const ledgerPrefix = (cluster: ClusterSpec, runId: string): string =>
  `${settingsOf(cluster).scratchPrefix}ledger/${runId}/`;
/** Not by run, because a client that only reads knows of none: the value says which run has written it. */
const registerKey = (cluster: ClusterSpec, register: number): string =>
  `${settingsOf(cluster).scratchPrefix}register/${register}`;

/** Each client has a connection of its own, and begins with another node than the one before. */
export function createProbe(secrets: SecretResolver): ProbeFacet {
  let connected = 0;
  return {
    registers: () => Promise.resolve(registers),

    connect(cluster, { name }) {
      return createProbeClient(createEtcdClient(secrets), cluster, name, connected++);
    },

    async *readBack(cluster, runId) {
      const client = createEtcdClient(secrets);
      const prefix = ledgerPrefix(cluster, runId);
      try {
        for (let from: string | undefined = prefix; from !== undefined;) {
          const { kvs, more }: KeyPage = await firstAnswer(
            cluster,
            pageFrom(client, cluster, from, endOf(prefix)),
          );
          for (const { key } of kvs) {
            const found = ledgerKey(runId, key.slice(prefix.length));
            if (found) yield found;
          }
          const last: string | undefined = kvs.at(-1)?.key;
          from = more && last !== undefined ? after(last) : undefined;
        }
      } finally {
        await client.close();
      }
    },
  };
}

const pageFrom =
  (client: EtcdClient, cluster: ClusterSpec, key: string, end: string) =>
  (node: NodeId): Promise<KeyPage> =>
    range({ client, cluster }, node, { key, end, limit: page, keysOnly: true }, { timeoutMs: 10_000 });

/** A linearizable read is the same from every member: the first that answers will do. */
async function firstAnswer<T>(cluster: ClusterSpec, read: (node: NodeId) => Promise<T>): Promise<T> {
  const reasons: string[] = [];
  for (const { id } of cluster.nodes) {
    try {
      return await read(id);
    } catch (error) {
      reasons.push(messageOf(error));
    }
  }
  throw new RollgateError(
    'SYSTEM_UNREACHABLE',
    `could not read rollgate's test writes back from any member: ${reasons.join('; ')}`,
    'Make sure that the cluster has a quorum and is reachable from the worker, then retry.',
  );
}

function ledgerKey(runId: string, name: string): ProbeKey | undefined {
  const [, writer, seq] = /^(\d+)\/(\d+)$/.exec(name) ?? [];
  return writer === undefined ? undefined : { runId, writer: Number(writer), seq: Number(seq) };
}

/** What a register holds. */
const Register = z.object({ runId: z.string(), writer: z.number(), seq: z.number() });
const Written = z.looseObject({ succeeded: z.literal(true) });

/**
 * Stays with a member as long as it answers and goes on to the next one when it does not, as an application with a
 * list of endpoints does. Any member takes writes, so that it is not tied to the leader.
 */
function createProbeClient(
  client: EtcdClient,
  cluster: ClusterSpec,
  name: string,
  start: number,
): ProbeClient {
  const { nodes } = cluster;
  const cursor = { writing: start, reading: start };
  const nodeAt = (index: number): NodeId => {
    const node = nodes[index % nodes.length];
    if (!node) throw new RangeError(`probe client ${name} has no nodes to connect to`);
    return node.id;
  };
  return {
    async write(key, timeoutMs): Promise<WriteOutcome> {
      const end = Date.now() + timeoutMs;
      const reasons: string[] = [];
      const body = writeOf(cluster, key);
      // What was never sent may go to the next member; what was sent may not, whatever came of it.
      for (let attempt = 0; attempt < nodes.length; attempt++) {
        const node = nodeAt(cursor.writing);
        try {
          const left = Math.max(1, end - Date.now());
          await client.post(cluster, node, '/v3/kv/txn', body, Written, { timeoutMs: left });
          return { kind: 'acknowledged' };
        } catch (error) {
          cursor.writing++;
          const reason = `${node}: ${messageOf(error)}`;
          if (wasRefused(error)) return { kind: 'refused', reason };
          if (!wasNeverSent(error)) return { kind: 'unknown', reason };
          reasons.push(reason);
        }
      }
      return { kind: 'refused', reason: reasons.join('; ') };
    },

    async read(timeoutMs, register) {
      const node = nodeAt(cursor.reading);
      const key = registerKey(cluster, register);
      try {
        const { kvs } = await range({ client, cluster }, node, { key }, { timeoutMs });
        const [kv] = kvs;
        return kv ? Register.parse(JSON.parse(kv.value)) : undefined;
      } catch (error) {
        cursor.reading++;
        throw error;
      }
    },

    close: () => client.close(),
  };
}

/** One transaction, so that ledger and register are there both or not at all. */
function writeOf(cluster: ClusterSpec, key: ProbeKey): object {
  const put = (name: string, value: string): object => ({
    request_put: { key: encode(name), value: encode(value) },
  });
  return {
    success: [
      put(`${ledgerPrefix(cluster, key.runId)}${key.writer}/${key.seq}`, ''),
      put(registerKey(cluster, key.writer % registers), JSON.stringify(key)),
    ],
  };
}

/**
 * Answers by which a member says that a write was not and will not be applied: made before the proposal, or by every
 * member alike when the entry is applied. All others, "request timed out", "leader changed" and "server stopped"
 * among them, may come after the write has been committed; "database space exceeded" also after it was applied
 * (`quotaApplierV3` in https://github.com/etcd-io/etcd/blob/main/server/etcdserver/apply/apply.go). In the words of
 * https://github.com/etcd-io/etcd/blob/main/api/v3rpc/rpctypes/error.go, and of raft for a proposal that the leader
 * drops while it switches over.
 */
const refusals: ReadonlySet<string> = new Set([
  'etcdserver: too many requests',
  'etcdserver: request is too large',
  'etcdserver: rpc not supported for learner',
  'etcdserver: permission denied',
  'etcdserver: invalid auth token',
  'etcdserver: user name is empty',
  'etcdserver: authentication failed, invalid user ID or password',
  'raft proposal dropped',
]);

const wasRefused = (error: unknown): boolean => error instanceof EtcdError && refusals.has(error.message);

const connecting = new Set(['connect', 'getaddrinfo']);
const connectCodes = new Set([
  'ECONNREFUSED',
  'ENOTFOUND',
  'EAI_AGAIN',
  'EHOSTUNREACH',
  'ENETUNREACH',
  'ETIMEDOUT',
]);

/** Whether the connection itself failed, so that nothing of the request has left us. */
function wasNeverSent(error: unknown): boolean {
  if (error instanceof RollgateError) return error.code === 'SYSTEM_UNREACHABLE' && wasNeverSent(error.cause);
  // One error for each address of the host.
  if (error instanceof AggregateError) return error.errors.length > 0 && error.errors.every(wasNeverSent);
  const code = errorCode(error) ?? '';
  if (code === 'UND_ERR_CONNECT_TIMEOUT') return true;
  return connectCodes.has(code) && connecting.has((error as NodeJS.ErrnoException).syscall ?? '');
}
