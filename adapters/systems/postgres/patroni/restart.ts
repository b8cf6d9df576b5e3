import {
  type ClusterSpec,
  type EffectContext,
  messageOf,
  type NodeId,
  RollgateError,
  unknown,
} from '../../../../core/index.js';
import type { RestartFacet } from '../../../../core/ports/restart.js';
import { sleep, waitUntil } from '../../../util/poll.js';
import { inspectRestarts } from '../restart/inspect.js';
import type { RestartNode } from '../server/limits.js';
import { reconnectReplicas } from '../restart/primary.js';
import { queryValues } from '../server/query.js';
import { isManaged, type Sessions } from '../server/sessions.js';
import type { PatroniClient } from './client.js';
import { checkTimeoutMs, readDynamicConfig, triggerHaLoop } from './dynamic-config.js';
import { loopGraceMs } from './maintenance.js';
import { ClusterStatus, isSyncStandby } from './status.js';

interface Dependencies {
  readonly client: PatroniClient;
  readonly sessions: Sessions;
}

type Parameters = Readonly<Record<string, unknown>>;

/**
 * Patroni takes these limits only from the DCS, and replaces a value below the minimum with its default.
 * https://patroni.readthedocs.io/en/latest/patroni_configuration.html#postgresql-parameters-controlled-by-patroni
 */
const limitRules: Readonly<Record<string, { readonly fallback: number; readonly min: number }>> = {
  max_connections: { fallback: 100, min: 25 },
  max_locks_per_transaction: { fallback: 64, min: 32 },
  max_prepared_transactions: { fallback: 0, min: 0 },
  max_wal_senders: { fallback: 10, min: 3 },
  max_worker_processes: { fallback: 8, min: 2 },
};

/** A replica's files do not show a lowered limit if Patroni had to start the replica with the primary's value. */
function withDynamicLimits(node: RestartNode, parameters: Parameters): RestartNode {
  const limits = node.limits.map(({ name, now }) => {
    const { fallback = now, min = 0 } = limitRules[name] ?? {};
    const configured = Number(parameters[name]);
    return { name, now, next: String(configured >= min ? configured : fallback) };
  });
  const changed = limits.filter(({ now, next }) => now !== next).map(({ name }) => name);
  return { ...node, limits, pending: [...node.pending.filter((name) => !(name in limitRules)), ...changed] };
}

/** Clients are paused during this wait. */
const syncLimits = { timeoutMs: 5000, pollMs: 100 };

/**
 * If Patroni finds no replica right after the restart, it makes commits asynchronous until a later HA loop. Trigger
 * that loop as soon as a replica streams.
 */
async function awaitSyncStandby(
  { client, sessions }: Dependencies,
  cluster: ClusterSpec,
  primary: NodeId,
  ctx: EffectContext,
): Promise<void> {
  const hasSyncStandby = async (): Promise<boolean> => {
    const states = await sessions.withClient(cluster, primary, (session) =>
      queryValues<string>(session, "SELECT sync_state FROM pg_stat_replication WHERE state = 'streaming'"),
    );
    if (states.length > 0) await triggerHaLoop(client, cluster, primary);
    return states.some((state) => state !== 'async');
  };
  if (await waitUntil(hasSyncStandby, syncLimits, ctx)) return;
  throw new RollgateError(
    'NODE_UNHEALTHY',
    `Patroni did not select a synchronous standby within ${syncLimits.timeoutMs} ms, so new commits may exist only on ${primary}`,
    `Check the Patroni log on ${primary}.`,
  );
}

export function restartsUnderPatroni(
  base: Required<RestartFacet>,
  { client, sessions }: Dependencies,
): RestartFacet {
  const lastSeen = new Map<string, string>();
  /** Members write a change to their files only in their next HA loop, up to `loop_wait` after `edit-config`. */
  const loadParameters = async (cluster: ClusterSpec, ctx: EffectContext): Promise<Parameters> => {
    const { pause, postgresql } = await readDynamicConfig(client, cluster);
    const parameters = postgresql?.parameters ?? {};
    const text = JSON.stringify(parameters);
    // In maintenance mode, which another check reports, an HA loop can cost a node the leader lock.
    if (pause !== true && lastSeen.get(cluster.name) !== text) {
      await Promise.all(cluster.nodes.map(({ id }) => triggerHaLoop(client, cluster, id, checkTimeoutMs)));
      await sleep(loopGraceMs, ctx.signal);
      lastSeen.set(cluster.name, text);
    }
    return parameters;
  };
  return {
    async inspect(cluster, ctx) {
      if (!isManaged(cluster)) return base.inspect(cluster, ctx);
      try {
        const parameters = await loadParameters(cluster, ctx);
        return await inspectRestarts(sessions, cluster, (node) => withDynamicLimits(node, parameters));
      } catch (error) {
        if (!(error instanceof RollgateError)) throw error;
        const pending = Object.fromEntries(cluster.nodes.map(({ id }) => [id, unknown(messageOf(error))]));
        return { pending, first: [], obstacles: [], notes: [] };
      }
    },
    primary: {
      ...base.primary,
      // Patroni keeps the leader lock during its own restart, and completes the restart without a worker.
      async restart(cluster, node, options, ctx) {
        if (!isManaged(cluster)) return base.primary.restart(cluster, node, options, ctx);
        const { stopMs, startMs, beforeStop } = options;
        // Check that Patroni responds. A hung Patroni would restart later, when the clients are no longer paused.
        const { members } = await client.get(cluster, node, '/cluster', ClusterStatus);
        await beforeStop();
        const body = { timeout: Math.ceil(startMs / 1000) };
        await client.send(cluster, node, 'POST', '/restart', body, stopMs + startMs);
        await reconnectReplicas(sessions, cluster, node);
        if (members.some(isSyncStandby)) await awaitSyncStandby({ client, sessions }, cluster, node, ctx);
      },
    },
  };
}
