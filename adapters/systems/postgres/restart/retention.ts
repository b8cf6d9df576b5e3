import {
  type ClusterSpec,
  type EffectContext,
  type HostLookup,
  type NodeId,
  type NodeSpec,
  RollgateError,
} from '../../../../core/index.js';
import { formatBytes } from '../../../../core/format.js';
import type { RetentionFacet } from '../../../../core/ports/retention.js';
import { endpointOf } from '../server/conninfo.js';
import { overrideSetting, revertOverrides } from '../server/overrides.js';
import { filterNodes, ifReachable, isPrimaryServer, locatePrimary, serverOf } from '../server/primary.js';
import { queryRow } from '../server/query.js';
import { isManaged, type Sessions } from '../server/sessions.js';
import { limitSlots, maxMegabytes, removeSlotLimit } from '../server/slot-limit.js';
import { loweredOn, prematureLimits, type RestartNode } from '../server/limits.js';
import { readRestartNode } from './read-node.js';

/*
 * Keeps a stopped node able to rejoin, by raising `wal_keep_size` on every node that could become its upstream.
 * Unlike a slot, that setting takes precedence over `max_slot_wal_keep_size`, is not dropped by Patroni, and has an
 * upper bound that needs no worker. See `KeepLogSeg` in src/backend/access/transam/xlog.c.
 */

interface Dependencies {
  readonly sessions: Sessions;
  readonly host: HostLookup;
}

export const createRetention = (deps: Dependencies): RetentionFacet => ({
  async retain(cluster, node, ctx) {
    const stopping = await readRestartNode(deps.sessions, cluster, node);
    // In a switchover, the previous primary's Patroni keeps running, so the member keeps its slot. An overridden
    // parameter would also delay each Patroni by a second when maintenance mode starts and ends.
    if (isManaged(cluster) && stopping.isPrimary) return [];
    if (!isManaged(cluster) && !stopping.isPrimary) await keepLimits(deps, cluster, stopping);
    const others = cluster.nodes.filter(({ id }) => id !== node);
    const amounts = await Promise.all(
      others.map((other) =>
        retainOn(deps, cluster, other, node, ctx).catch((error: unknown) => {
          // A node that cannot retain WAL must not prevent a rollback. The gates decide whether the stop is safe.
          if (
            !(error instanceof RollgateError) ||
            !['SYSTEM_UNREACHABLE', 'HOST_UNKNOWN'].includes(error.code)
          )
            throw error;
          return `no additional WAL on ${other.id} (${error.message})`;
        }),
      ),
    );
    return [
      { node, isSentence: true, text: `Retaining WAL until ${node} has rejoined: ${amounts.join(', ')}` },
    ];
  },

  async release(cluster, { force }) {
    const { sessions } = deps;
    const unreachable = await filterNodes(
      cluster,
      async ({ id }) => (await ifReachable(sessions.withClient(cluster, id, isPrimaryServer))) === undefined,
    );
    if (unreachable.length > 0 && !force) return unreachable;
    const reachable = cluster.nodes.filter(({ id }) => !unreachable.includes(id));
    await Promise.all(
      reachable.map(({ id }) =>
        sessions.withClient(cluster, id, async (client) => {
          await removeSlotLimit(client);
          await revertOverrides(client);
        }),
      ),
    );
    return unreachable;
  },
});

/** Lets a replica start with its current limits while the primary's are still higher. Patroni does this itself. */
async function keepLimits(
  { sessions }: Dependencies,
  cluster: ClusterSpec,
  replica: RestartNode,
): Promise<void> {
  if (loweredOn(replica).length === 0) return;
  const primary = await readRestartNode(sessions, cluster, (await locatePrimary(sessions, cluster)).node);
  for (const { name, now } of prematureLimits(replica, primary))
    await sessions.withClient(cluster, replica.id, (client) => overrideSetting(client, name, now));
}

const retentionFacts = `
  SELECT setting::int AS "keptMb",
         source <> 'command line' AND coalesce(current_setting('allow_alter_system', true), 'on') = 'on' AS "canChange",
         EXISTS (SELECT FROM pg_stat_replication JOIN pg_replication_slots ON active_pid = pid
                  WHERE lower(application_name) = lower($1)) AS "hasSlot"
    FROM pg_settings WHERE name = 'wal_keep_size'`;

/** Retains WAL on one node in up to half of the space available to `pg_wal`, and describes the amount. */
async function retainOn(
  { sessions, host }: Dependencies,
  cluster: ClusterSpec,
  spec: NodeSpec,
  stopping: NodeId,
  ctx: EffectContext,
): Promise<string> {
  const server = serverOf(sessions, cluster, spec.id);
  const { keptMb, canChange, hasSlot } = await server.withClient((client) =>
    queryRow<{ keptMb: number; canChange: boolean; hasSlot: boolean }>(client, retentionFacts, [stopping]),
  );
  // The slot of the stopped node would otherwise retain WAL until the disk is full.
  if (hasSlot) await limitSlots(host, server, ctx);
  if (!canChange) return `no additional WAL on ${spec.id} (ALTER SYSTEM cannot change wal_keep_size)`;
  const { bytes = 0, freeBytes = 0 } = (await host(spec).data.inspect(ctx, 'pg_wal')) ?? {};
  // Nodes on the same host may share a disk.
  const sharing = cluster.nodes.filter((other) => endpointOf(other).host === endpointOf(spec).host).length;
  const budgetMb = Math.min(maxMegabytes, Math.floor((bytes + freeBytes) / 2 / sharing / 2 ** 20));
  if (budgetMb > keptMb)
    await server.withClient((client) => overrideSetting(client, 'wal_keep_size', `${budgetMb}MB`));
  return `up to ${formatBytes(Math.max(budgetMb, keptMb) * 2 ** 20)} on ${spec.id}`;
}
