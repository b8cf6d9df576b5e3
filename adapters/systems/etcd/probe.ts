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
} from '../../../core/index.js';
import { errorCode } from '../../util/errors.js';
import { createEtcdClient, toBase64, type EtcdClient, settingsOf } from './client.js';
import { EtcdError } from './errors.js';
import { keyAfter, type KeyPage, type KeyRange, prefixEnd, readRange } from './keys.js';

/*
 * Each write adds a unique ledger key, which is read back at the end of the run. It also overwrites one of a
 * few register keys, which readers poll to detect stale reads.
 */

const registers = 3;
const pageSize = 1000;

const ledgerPrefix = (cluster: ClusterSpec, runId: string): string =>
  `${settingsOf(cluster).scratchPrefix}ledger/${runId}/`;
/** Register keys omit the run ID, because readers do not know it. The value identifies the run instead. */
const registerKey = (cluster: ClusterSpec, register: number): string =>
  `${settingsOf(cluster).scratchPrefix}register/${register}`;

/** Gives each probe client its own connection, and distributes the clients across the nodes in turn. */
export function createProbe(secrets: SecretResolver): ProbeFacet {
  let connected = 0;
  return {
    registers: () => Promise.resolve(registers),

    connect: (cluster, { name }) => createProbeClient(createEtcdClient(secrets), cluster, name, connected++),

    async *readBack(cluster, runId) {
      const client = createEtcdClient(secrets);
      const prefix = ledgerPrefix(cluster, runId);
      try {
        for (let from: string | undefined = prefix; from !== undefined;) {
          const range: KeyRange = { key: from, end: prefixEnd(prefix), limit: pageSize, keysOnly: true };
          const { kvs, more }: KeyPage = await readFromAny(cluster, (node) =>
            readRange({ client, cluster }, node, range, { timeoutMs: 10_000 }),
          );
          for (const { key } of kvs) {
            const probeKey = parseLedgerKey(runId, key.slice(prefix.length));
            if (probeKey) yield probeKey;
          }
          const last: string | undefined = kvs.at(-1)?.key;
          from = more && last !== undefined ? keyAfter(last) : undefined;
        }
      } finally {
        await client.close();
      }
    },
  };
}

/** Any member will do, because the read is linearizable. */
async function readFromAny<T>(cluster: ClusterSpec, read: (node: NodeId) => Promise<T>): Promise<T> {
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

function parseLedgerKey(runId: string, name: string): ProbeKey | undefined {
  const [, writer, seq] = /^(\d+)\/(\d+)$/.exec(name) ?? [];
  return writer === undefined ? undefined : { runId, writer: Number(writer), seq: Number(seq) };
}

const Register = z.object({ runId: z.string(), writer: z.number(), seq: z.number() });
const Written = z.looseObject({ succeeded: z.literal(true) });

/**
 * Creates a client that uses one member until a request fails and then moves to the next, like an application
 * with a list of endpoints. Followers forward writes, so the client need not find the leader.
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
      const deadline = Date.now() + timeoutMs;
      const reasons: string[] = [];
      const body = buildTransaction(cluster, key);
      // Retry on the next member only if the request was never sent. Otherwise, it could be applied twice.
      for (let attempt = 0; attempt < nodes.length; attempt++) {
        const node = nodeAt(cursor.writing);
        try {
          const remainingMs = Math.max(1, deadline - Date.now());
          await client.post(cluster, node, '/v3/kv/txn', body, Written, { timeoutMs: remainingMs });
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
        const { kvs } = await readRange({ client, cluster }, node, { key }, { timeoutMs });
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

function buildTransaction(cluster: ClusterSpec, key: ProbeKey): object {
  const put = (name: string, value: string): object => ({
    request_put: { key: toBase64(name), value: toBase64(value) },
  });
  return {
    success: [
      put(`${ledgerPrefix(cluster, key.runId)}${key.writer}/${key.seq}`, ''),
      put(registerKey(cluster, key.writer % registers), JSON.stringify(key)),
    ],
  };
}

/**
 * The errors that guarantee that a write was not and will not be applied. They occur either before the
 * proposal, or identically on every member when the entry is applied. Other errors, including "request timed
 * out", "leader changed" and "server stopped", can follow a commit. "database space exceeded" can even follow
 * the apply (`quotaApplierV3` in https://github.com/etcd-io/etcd/blob/main/server/etcdserver/apply/apply.go).
 *
 * The messages come from https://github.com/etcd-io/etcd/blob/main/api/v3rpc/rpctypes/error.go, except the
 * last, which Raft returns during a leadership transfer.
 */
const definiteRejections: ReadonlySet<string> = new Set([
  'etcdserver: too many requests',
  'etcdserver: request is too large',
  'etcdserver: rpc not supported for learner',
  'etcdserver: permission denied',
  'etcdserver: invalid auth token',
  'etcdserver: user name is empty',
  'etcdserver: authentication failed, invalid user ID or password',
  'raft proposal dropped',
]);

const wasRefused = (error: unknown): boolean =>
  error instanceof EtcdError && definiteRejections.has(error.message);

const connectSyscalls = new Set(['connect', 'getaddrinfo']);
const connectCodes = new Set([
  'ECONNREFUSED',
  'ENOTFOUND',
  'EAI_AGAIN',
  'EHOSTUNREACH',
  'ENETUNREACH',
  'ETIMEDOUT',
]);

/** If connecting failed, no part of the request was sent. */
function wasNeverSent(error: unknown): boolean {
  if (error instanceof RollgateError) return error.code === 'SYSTEM_UNREACHABLE' && wasNeverSent(error.cause);
  // Node.js reports one error for each IP address of the host.
  if (error instanceof AggregateError) return error.errors.length > 0 && error.errors.every(wasNeverSent);
  const code = errorCode(error) ?? '';
  if (code === 'UND_ERR_CONNECT_TIMEOUT') return true;
  return connectCodes.has(code) && connectSyscalls.has((error as NodeJS.ErrnoException).syscall ?? '');
}
