import {
  type ClusterSpec,
  type EffectContext,
  type NodeId,
  nodeSpec,
  RollgateError,
} from '../../../../../core/index.js';
import { waitUntil } from '../../../../util/poll.js';
import { createHostContext } from '../../clone/host-context.js';
import type { GrowthDependencies } from '../../growth/joiner.js';
import { ifReachable, serverOf } from '../../server/primary.js';
import type { PatroniClient } from '../client.js';
import { triggerHaLoop } from '../dynamic-config.js';
import { ClusterStatus, isLeader, NodeStatus } from '../status.js';

export type Dependencies = GrowthDependencies & { readonly client: PatroniClient };

const stopLimits = { timeoutMs: 300_000, pollMs: 20 };
/** This exceeds the default `ttl`, for which a failed host keeps the leader lock. */
const actionTimeoutMs = 60_000;

/** Controls the Patroni process of one node and its server separately, as maintenance mode permits. */
export function controlMember(deps: Dependencies, cluster: ClusterSpec, id: NodeId, ctx: EffectContext) {
  const { client } = deps;
  const host = deps.host(nodeSpec(cluster, id));
  const active = deps.launch(cluster, id);
  const idle = { ...active, supervisor: 'idle' } as const;
  const requireCluster = () => client.get(cluster, id, '/cluster', ClusterStatus);
  /** Returns `undefined` if this Patroni is unreachable. */
  const readCluster = () => ifReachable(requireCluster());
  const waitFor = async (action: string, isDone: () => Promise<boolean>): Promise<void> => {
    if (await waitUntil(isDone, { timeoutMs: actionTimeoutMs, pollMs: 50 }, ctx)) return;
    throw new RollgateError(
      'SYSTEM_UNREACHABLE',
      `Patroni on ${id} did not ${action} within ${actionTimeoutMs} ms`,
      `Check the Patroni log on ${id}. rollgate retries the operation automatically.`,
    );
  };
  return {
    ...createHostContext(host, ctx),
    server: serverOf(deps.sessions, cluster, id),
    requireCluster,
    readCluster,
    readStatus: () => client.get(cluster, id, '/patroni', NodeStatus),
    waitFor,
    wake: () => triggerHaLoop(client, cluster, id),
    post: (path: string) => client.send(cluster, id, 'POST', path, {}, actionTimeoutMs),
    hasLeaderLock: async () => (await readCluster())?.members.find(isLeader)?.name === id,
    async isServerRunning(): Promise<boolean> {
      const status = await host.lifecycle.status(idle, ctx);
      if (status.kind !== 'unknown') return status.kind === 'running';
      throw new RollgateError('HOST_UNKNOWN', status.reason, `Check that the host of ${id} is reachable.`);
    },
    stopServer: () => host.lifecycle.stop(idle, stopLimits, ctx),
    /** Stops Patroni and the server. Outside maintenance mode, Patroni is `active` and stops the server itself. */
    stopPatroni: (supervisor: 'idle' | 'active' = 'idle') =>
      host.lifecycle.stop({ ...active, supervisor }, { ...stopLimits, wholly: true }, ctx),
    async startPatroni(): Promise<void> {
      await host.lifecycle.start(idle, ctx);
      await waitFor('start', async () => (await readCluster()) !== undefined);
    },
  };
}

export type MemberControl = ReturnType<typeof controlMember>;
