import type { ClusterSpec, GroupId, NodeId, ProbeClient, ProbeFacet, ProbeKey } from '../../../core/index.js';
import { groupsIn, messageOf, RollgateError } from '../../../core/index.js';
import { type AdapterDependencies, invokeAdapter, type CallOptions } from './adapter.js';
import type { Describe, Description } from './describe.js';
import { nodesIn, onAnyNode, testKeyPrefix } from './groups.js';
import { sessionVerb } from './protocol.js';
import { createSession } from './session.js';

/*
 * Each write adds a unique ledger key, which is read back at the end of the run. If writes are atomic, it
 * also overwrites a register key, which readers poll to detect stale reads. Each replication group has its
 * own clients and keys.
 */

const registersPerGroup = 3;

const ledgerPrefix = (cluster: ClusterSpec, group: GroupId, runId: string): string =>
  `${testKeyPrefix(cluster, group)}ledger/${runId}/`;

/**
 * The count is a multiple of the number of groups, so that only writers of the same group share the register
 * `writer % count`.
 */
const registerCount = (cluster: ClusterSpec, { atomicWrites }: Description): number | undefined =>
  atomicWrites ? registersPerGroup * groupsIn(cluster).length : undefined;

/**
 * Unless the adapter supports sessions, each write starts a process, and the measured latency includes its
 * startup.
 */
export function createProbe(deps: AdapterDependencies, describe: Describe): ProbeFacet {
  const signal = new AbortController().signal;
  // Counts the clients of each group, so that each client starts on the next node.
  const connected = new Map<GroupId, number>();
  return {
    byGroup: true,
    registers: async (cluster) => registerCount(cluster, await describe(cluster, { signal })),
    connect(cluster, { group = groupsIn(cluster)[0] ?? '' }) {
      const start = connected.get(group) ?? 0;
      connected.set(group, start + 1);
      return connect(deps, cluster, group, () => describe(cluster, { signal }), start);
    },

    async *readBack(cluster, runId) {
      for (const group of groupsIn(cluster)) {
        const prefix = ledgerPrefix(cluster, group, runId);
        const limits = { signal, timeoutMs: 60_000 };
        const { entries } = await onAnyNode(nodesIn(cluster, group), { signal }, (node) =>
          invokeAdapter(deps, cluster, node, 'read', { prefix, stale: false }, limits),
        );
        for (const [key] of entries) {
          const [, writer, seq] = /^(\d+)\/(\d+)$/.exec(key.slice(prefix.length)) ?? [];
          if (writer !== undefined) yield { runId, writer: Number(writer), seq: Number(seq) };
        }
      }
    },
  };
}

/**
 * Creates a client that uses one node until a request fails and then moves to the next, like an application
 * with a list of addresses.
 */
function connect(
  deps: AdapterDependencies,
  cluster: ClusterSpec,
  group: GroupId,
  describe: () => Promise<Description>,
  start: number,
): ProbeClient {
  const nodes = nodesIn(cluster, group);
  const closed = new AbortController();
  const session = createSession(deps, cluster);
  let cursor = start;
  const node = (): NodeId => {
    const id = nodes[cursor % nodes.length];
    if (id === undefined) throw new RangeError(`group ${group} in cluster ${cluster.name} has no nodes`);
    return id;
  };
  const registerKey = (register: number): string => `${testKeyPrefix(cluster, group)}register/${register}`;
  const callOptions = (timeoutMs: number, { verbs }: Description): CallOptions => ({
    signal: closed.signal,
    timeoutMs,
    ...(verbs.includes(sessionVerb) && { by: session.send }),
  });
  return {
    async write({ runId, writer, seq }, timeoutMs) {
      const ledger = [`${ledgerPrefix(cluster, group, runId)}${writer}/${seq}`, '1'] as const;
      const description = await describe();
      const count = registerCount(cluster, description);
      const entries =
        count === undefined
          ? [ledger]
          : [ledger, [registerKey(writer % count), `${runId}:${writer}:${seq}`] as const];
      const deadline = performance.now() + timeoutMs;
      let reason = '';
      // Retry on the next node only after a definite rejection. Otherwise, the write could be applied twice.
      for (let tried = 0; tried < nodes.length && performance.now() < deadline; tried++) {
        const limits = callOptions(Math.max(1, deadline - performance.now()), description);
        try {
          await invokeAdapter(deps, cluster, node(), 'write', { entries }, limits);
          return { kind: 'acknowledged' };
        } catch (error) {
          cursor++;
          reason = messageOf(error);
          if (!isRefused(error)) return { kind: 'unknown', reason };
        }
      }
      return { kind: 'refused', reason };
    },

    async read(timeoutMs, register) {
      const prefix = registerKey(register);
      const limits = callOptions(timeoutMs, await describe());
      for (let tried = 1; ; tried++) {
        try {
          const request = { prefix, stale: false };
          const { entries } = await invokeAdapter(deps, cluster, node(), 'read', request, limits);
          return parseKey(entries.find(([key]) => key === prefix)?.[1]);
        } catch (error) {
          cursor++;
          // A replica that cannot serve a linearizable read rejects it immediately, so try the next node.
          if (tried === nodes.length || !isRefused(error)) throw error;
        }
      }
    },

    close() {
      closed.abort();
      session.end();
      return Promise.resolve();
    },
  };
}

const isRefused = (error: unknown): boolean =>
  error instanceof RollgateError && error.code === 'SYSTEM_REFUSED';

function parseKey(value: string | undefined): ProbeKey | undefined {
  const [, runId, writer, seq] = /^(.+):(\d+):(\d+)$/.exec(value ?? '') ?? [];
  return runId === undefined ? undefined : { runId, writer: Number(writer), seq: Number(seq) };
}
