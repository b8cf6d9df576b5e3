import { type ClusterSpec, type EffectContext, type NodeId, RollgateError } from '../../../../core/index.js';
import { waitUntil } from '../../../util/poll.js';
import { formatRule } from '../growth/synchronous-standbys.js';
import { filterNodes, ifReachable } from '../server/primary.js';
import { scalar } from '../server/query.js';
import type { Sessions } from '../server/sessions.js';
import { matchingStandbys, parseStandbyNames } from '../server/standby-names.js';
import { writeSettings } from '../server/system-setting.js';
import { streamsFrom } from '../upgrade/replica.js';
import { ensureSlot } from '../upgrade/switchover-slots.js';
import { withUngatedClient } from './login-gate.js';
import { allFinished, nodeIds, type Upgrade, type UpgradeRecord } from './state.js';

/**
 * Creates the physical slots that `owner` had on a server, because pg_upgrade does not migrate them. The slots of
 * nodes that are not `running` are omitted, or they would retain WAL until the node is rebuilt.
 */
export async function recreateSlots(
  upgrade: Upgrade,
  { nodes }: UpgradeRecord,
  server: { readonly id: NodeId; readonly systemId: string; readonly owner: NodeId },
  running: readonly NodeId[],
): Promise<void> {
  const omitted = nodeIds(upgrade)
    .filter((id) => id === server.id || !running.includes(id))
    .map((id) => nodes[id]?.slot);
  await withUngatedClient(upgrade, server, async (client) => {
    for (const { name, reservesWal } of nodes[server.owner]?.slots ?? [])
      if (!omitted.includes(name)) await ensureSlot(client, name, reservesWal);
  });
}

export function becomesStreaming(upgrade: Upgrade, id: NodeId, upstream: NodeId): Promise<boolean> {
  return withUngatedClient(upgrade, { id: upstream }, (sender) =>
    withUngatedClient(upgrade, { id }, (receiver) => {
      const isStreaming = async () => {
        if (await streamsFrom(sender, id)) return true;
        // A reload ends the wait of `wal_retrieve_retry_interval` after a failed connection.
        await receiver.query('SELECT pg_reload_conf() WHERE NOT EXISTS (SELECT FROM pg_stat_wal_receiver)');
        return false;
      };
      return waitUntil(isStreaming, { timeoutMs: 10_000, pollMs: 500, soon: true }, upgrade.ctx);
    }),
  );
}

export async function requireStreaming(
  upgrade: Upgrade,
  { nodes, layout }: UpgradeRecord,
  replicas: readonly NodeId[],
): Promise<void> {
  await allFinished(
    replicas.map(async (id) => {
      if (!(await becomesStreaming(upgrade, id, nodes[id]?.upstream ?? layout.primary)))
        throw notStreaming(id);
    }),
  );
}

export const notStreaming = (id: NodeId): RollgateError =>
  new RollgateError(
    'SYSTEM_REFUSED',
    `replica ${id} is not streaming WAL`,
    `Find the cause in the server log of ${id}, then retry.`,
  );

/** Waits until a replica accepts connections and has caught up with any node, for as long as it receives WAL. */
export async function awaitCaughtUp(
  sessions: Sessions,
  cluster: ClusterSpec,
  node: NodeId,
  ctx: EffectContext,
): Promise<void> {
  const queryProgress = () =>
    sessions.withClient(cluster, node, (client) =>
      scalar<string>(client, 'SELECT concat(pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn())'),
    );
  const isCaughtUp = async () => {
    const upstreams = await filterNodes(cluster, ({ id }) =>
      ifReachable(sessions.withClient(cluster, id, (client) => streamsFrom(client, node))),
    );
    return upstreams.length > 0 && (await ifReachable(queryProgress())) !== undefined;
  };
  let progress = await ifReachable(queryProgress());
  while (!(await waitUntil(isCaughtUp, { timeoutMs: 60_000, pollMs: 1000, soon: true }, ctx))) {
    const previous = progress;
    progress = await queryProgress();
    if (progress === previous) throw notStreaming(node);
  }
}

/**
 * Returns the strictest `synchronous_standby_names` that the given standbys satisfy, or `undefined` if they satisfy
 * the node's original setting.
 */
export function relaxedRule(
  { nodes }: UpgradeRecord,
  id: NodeId,
  standbys: readonly string[],
): string | undefined {
  const rule = parseStandbyNames(nodes[id]?.rule?.value ?? '');
  if (!rule) return undefined;
  const count = matchingStandbys(rule, standbys).length;
  if (count >= rule.count) return undefined;
  return count === 0 ? '' : formatRule({ ...rule, count });
}

export const writeRule = (
  { deps, ctx }: Upgrade,
  cluster: ClusterSpec,
  id: NodeId,
  value: string | undefined,
): Promise<void> =>
  deps.sessions.withClient(cluster, id, (client) =>
    writeSettings(client, id, { synchronous_standby_names: value }, ctx),
  );
