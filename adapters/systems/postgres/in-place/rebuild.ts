import { type ClusterSpec, type NodeId, RollgateError } from '../../../../core/index.js';
import { withOnly } from '../../../../core/with-only.js';
import { changeHost } from '../clone/host-context.js';
import { type Member, queryPrimary, streamingFrom } from '../clone/members.js';
import { settingsText } from '../clone/settings.js';
import { dropSlot } from '../clone/slot.js';
import { moveLinksAside, removeWorkDir, saveConfigFiles } from '../growth/directory.js';
import { repoint } from '../upgrade/replica.js';
import { slotOf } from '../upgrade/switchover-slots.js';
import { locateNode, startAtBoot, switchToNew } from './host/index.js';
import { awaitCaughtUp, relaxedRule, writeRule } from './replication.js';
import { hostOf, type NodeState, recordOnce, scriptNamed, type Upgrade } from './state.js';
import type { Version } from './supervisor.js';

/* Rebuilds the nodes that have no usable data of the remaining version, without deleting their old data. */

const stageScript = scriptNamed('stage-rebuild');
const restoreScript = scriptNamed('restore-files');
const emptyScript = `${scriptNamed('work')}
lock_state; directory=$(readlink -m "$1")
has emptied || { remove_placeholder "$directory"; mkdir -m 700 "$directory" && flush "\${directory%/*}/" && record emptied; }`;
const vacateScript = `${scriptNamed('work')}
lock_state; directory=$(readlink -m "$1")
is_empty "$directory" || [ -e "$directory/global" ] || [ -e "$directory/base" ] || { vacate "$directory"; mkdir -m 700 "$directory"; }`;

/** Rebuilds the `pending` nodes one at a time, and then restores the replication settings of all given nodes. */
export async function rebuildNodes(
  upgrade: Upgrade,
  version: Version,
  running: readonly NodeState[],
  pending: readonly NodeState[],
): Promise<void> {
  const members = running.map(({ id }) => id);
  for (const node of pending) {
    if (!node.rebuilt) await rebuildNode(upgrade, version, node, members);
    members.push(node.id);
  }
  const nodes = [...running, ...pending];
  const cluster = withOnly(upgrade.clusters[version], members);
  const primary = await queryPrimary(upgrade.deps.sessions, cluster);
  if (!upgrade.supervisor.logsInAtStart)
    for (const node of nodes) await restoreCascade(upgrade, primary, node);
  for (const id of members)
    if (id !== primary.node) await awaitCaughtUp(upgrade.deps.sessions, cluster, id, upgrade.ctx);
  for (const node of nodes) if (node[`relaxed-${version}`]) await tightenRule(upgrade, cluster, node);
}

async function rebuildNode(
  upgrade: Upgrade,
  version: Version,
  node: NodeState,
  members: readonly NodeId[],
): Promise<void> {
  const { deps, job, clusters, supervisor, ctx } = upgrade;
  const { id, hostCtx, record } = node;
  const target = hostOf(upgrade, id, version);
  const located = await locateNode(deps, job, id, ctx);
  if (!node.emptied) {
    await supervisor.stop(job, id, 'old', ctx);
    if (version === 'new') await switchToNew(located);
    // A previous primary takes its replication login from the promoted spare.
    const { settings } = await queryPrimary(deps.sessions, withOnly(clusters[version], members));
    const input =
      id === job.layout.primary
        ? `\n${settingsText({ primary_conninfo: settings['primary_conninfo'] })}`
        : '';
    const stage = { script: stageScript, args: [version], input };
    const fencedDir = await changeHost(hostCtx, 'prepare the rebuild', stage);
    await saveConfigFiles(target);
    await moveLinksAside(hostCtx, fencedDir, record.suffix, node['wal-volume']);
    await changeHost(hostCtx, 'empty the data directory', { script: emptyScript, args: [target.dataDir] });
  }
  const { slot, rule, upstream, upstreamAlias } = record.nodes[id] ?? {};
  const aliases = upstream && upstreamAlias ? { [upstream]: upstreamAlias } : {};
  // A previous primary uses a slot if its replicas did.
  const usesSlot =
    id === record.layout.primary
      ? Object.values(record.nodes).some((other) => other.slot !== undefined)
      : slot !== undefined;
  const vacate = () =>
    changeHost(hostCtx, 'empty the data directory', { script: vacateScript, args: [target.dataDir] });
  const restoreFiles = () =>
    changeHost(hostCtx, "restore the node's own files", { script: restoreScript, args: [version] });
  await supervisor.rebuild(
    job,
    { node: id, members, slot, usesSlot, aliases, vacate, restoreFiles },
    version,
    ctx,
  );
  await awaitCaughtUp(deps.sessions, withOnly(clusters[version], [...members, id]), id, ctx);
  await removeWorkDir(target);
  // The node may have inherited the primary's temporary setting.
  if (rule) await writeRule(upgrade, clusters[version], id, rule.written);
  if (version === 'new') await startAtBoot(located, 'new');
  await recordOnce(node, 'rebuilt', 'yes');
}

/** A rebuilt replica streams from the primary. This returns a cascading one to its upstream, once that is running. */
async function restoreCascade(
  { deps, ctx }: Upgrade,
  primary: Member,
  { id, record }: NodeState,
): Promise<void> {
  const { cluster } = primary;
  const { upstream = primary.node, slot = slotOf(id) } = record.nodes[id] ?? {};
  const isCascading = id !== primary.node && ![primary.node, record.layout.primary].includes(upstream);
  if (!isCascading || !cluster.nodes.some((node) => node.id === upstream)) return;
  await deps.sessions.withClient(cluster, upstream, (client) =>
    repoint(deps.sessions, cluster, id, { id: upstream, client }),
  );
  await dropSlot(primary, slot, id, ctx);
}

/** Restores `synchronous_standby_names` as far as the streaming standbys permit. */
async function tightenRule(upgrade: Upgrade, cluster: ClusterSpec, { id, record }: NodeState): Promise<void> {
  const primary = await queryPrimary(upgrade.deps.sessions, cluster);
  const original = record.nodes[id]?.rule;
  const relaxed = primary.node === id ? relaxedRule(record, id, streamingFrom(primary)) : undefined;
  await writeRule(upgrade, cluster, id, relaxed ?? original?.written);
  if (relaxed === undefined || cluster.nodes.length < upgrade.job.cluster.nodes.length) return;
  throw new RollgateError(
    'COMMITS_WOULD_WAIT',
    `cannot restore synchronous_standby_names = '${original?.value ?? ''}' on ${id}, because too few of these standbys are streaming`,
    'Reconnect the standbys that are not in the cluster file, then retry.',
  );
}
