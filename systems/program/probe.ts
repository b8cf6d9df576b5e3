import type { ClusterSpec, GroupId, NodeId, ProbeClient, ProbeFacet, ProbeKey } from '../../core/index.js';
import { groupsIn, messageOf, RollgateError } from '../../core/index.js';
import { type AdapterDependencies, askAdapter, type Limits } from './adapter.js';
import type { Describe, Description } from './describe.js';
import { nodesIn, onAny, ownKeys } from './groups.js';
import { sessionVerb } from './protocol.js';
import { createSession } from './session.js';

const registersOfGroup = 3;

const ledgerPrefix = (cluster: ClusterSpec, group: GroupId, runId: string): string =>
  `${ownKeys(cluster, group)}ledger/${runId}/`;

/** A multiple of the groups: `writer % registers` is then a register that writers of one group alone set. */
const registersOf = (cluster: ClusterSpec, { atomicWrites }: Description): number | undefined =>
  atomicWrites ? registersOfGroup * groupsIn(cluster).length : undefined;

/** Without a session each write is a process of the adapter's: what clients waited has its start in it then. */
export function createProbe(deps: AdapterDependencies, describe: Describe): ProbeFacet {
  const signal = new AbortController().signal;
  const connected = new Map<GroupId, number>();
  return {
    byGroup: true,
    registers: async (cluster) => registersOf(cluster, await describe(cluster, { signal })),
    connect(cluster, { group = groupsIn(cluster)[0] ?? '' }) {
      const start = connected.get(group) ?? 0;
      connected.set(group, start + 1);
      return connect(deps, cluster, group, () => describe(cluster, { signal }), start);
    },

    async *readBack(cluster, runId) {
      for (const group of groupsIn(cluster)) {
        const prefix = ledgerPrefix(cluster, group, runId);
        const limits = { signal, timeoutMs: 60_000 };
        const { entries } = await onAny(nodesIn(cluster, group), { signal }, (node) =>
          askAdapter(deps, cluster, node, 'read', { prefix, stale: false }, limits),
        );
        for (const [key] of entries) {
          const [, writer, seq] = /^(\d+)\/(\d+)$/.exec(key.slice(prefix.length)) ?? [];
          if (writer !== undefined) yield { runId, writer: Number(writer), seq: Number(seq) };
        }
      }
    },
  };
}

/** Stays with a node as long as it answers, as a client with a list of addresses does. */
function connect(
  deps: AdapterDependencies,
  cluster: ClusterSpec,
  group: GroupId,
  described: () => Promise<Description>,
  start: number,
): ProbeClient {
  const nodes = nodesIn(cluster, group);
  const closed = new AbortController();
  const session = createSession(deps, cluster);
  let at = start;
  const node = (): NodeId => {
    const found = nodes[at % nodes.length];
    if (found === undefined) throw new RangeError(`group ${group} in cluster ${cluster.name} has no nodes`);
    return found;
  };
  const registerKey = (register: number): string => `${ownKeys(cluster, group)}register/${register}`;
  const within = (timeoutMs: number, { verbs }: Description): Limits => ({
    signal: closed.signal,
    timeoutMs,
    ...(verbs.includes(sessionVerb) && { by: session.ask }),
  });
  return {
    async write({ runId, writer, seq }, timeoutMs) {
      const ledger = [`${ledgerPrefix(cluster, group, runId)}${writer}/${seq}`, '1'] as const;
      const description = await described();
      const count = registersOf(cluster, description);
      const entries =
        count === undefined
          ? [ledger]
          : [ledger, [registerKey(writer % count), `${runId}:${writer}:${seq}`] as const];
      const end = performance.now() + timeoutMs;
      let reason = '';
      // What was refused for sure may go to the next node; what may have been done may not.
      for (let tried = 0; tried < nodes.length && performance.now() < end; tried++) {
        const limits = within(Math.max(1, end - performance.now()), description);
        try {
          await askAdapter(deps, cluster, node(), 'write', { entries }, limits);
          return { kind: 'acknowledged' };
        } catch (error) {
          at++;
          reason = messageOf(error);
          if (!isRefused(error)) return { kind: 'unknown', reason };
        }
      }
      return { kind: 'refused', reason };
    },

    async read(timeoutMs, register) {
      const prefix = registerKey(register);
      const limits = within(timeoutMs, await described());
      for (let tried = 1; ; tried++) {
        try {
          const { entries } = await askAdapter(
            deps,
            cluster,
            node(),
            'read',
            { prefix, stale: false },
            limits,
          );
          return parseKey(entries.find(([key]) => key === prefix)?.[1]);
        } catch (error) {
          at++;
          // A replica that knows nothing of the newest says so at once, and the next node is asked.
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
