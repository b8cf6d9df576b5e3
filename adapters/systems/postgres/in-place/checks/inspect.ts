import { type EffectContext, listed, type Obstacle, valueOf } from '../../../../../core/index.js';
import type { InPlaceLayout, InPlaceRequest, InPlaceView } from '../../../../../core/ports/in-place.js';
import { createHostContext } from '../../clone/host-context.js';
import { type Member, type Members, queryMembers, streamingFrom } from '../../clone/members.js';
import {
  errorToObstacle,
  queryDirectorySizes,
  requireBackgroundJobs,
  sourceObstacles,
} from '../../clone/prerequisites.js';
import { waitsForStandbys } from '../../clone/settings.js';
import type { GrowthDependencies } from '../../growth/joiner.js';
import { ruleOf } from '../../growth/synchronous-standbys.js';
import { compareMethods, estimateInPlaceMs, estimateOutages } from '../../scratch/recommendation.js';
import { instanceBytes, listDatabases, measureSchemas } from '../../scratch/schema-size.js';
import { queryValues } from '../../server/query.js';
import { isManaged } from '../../server/sessions.js';
import { matchingStandbys } from '../../server/standby-names.js';
import { createIcuUse } from '../../upgrade/collations.js';
import { observe } from '../../upgrade/observe.js';
import { connectionObstacles } from '../../upgrade/preflight/connections.js';
import { toolFormatObstacles } from '../../clone/tool-formats.js';
import { checkSwitchover } from '../../upgrade/preflight/switchover.js';
import { pendingRestarts } from '../../upgrade/preflight/pending-restart.js';
import { unloggedObstacles } from '../../upgrade/promotion/unlogged.js';
import { checkHosts, locateNode, type UpgradeNode } from '../host/index.js';
import { checkPgBackRest } from '../../backup/pgbackrest/version.js';
import { checkArchive } from './archive.js';
import { inspectDisks, totalDataBytes } from './disks.js';
import { type LayoutNode, selectLayout } from './layout.js';
import { trialLoginObstacles } from './login.js';
import { serverObstacles } from './server.js';
import { slotObstacles } from './slots.js';
import { supervisorMs } from './trial.js';
import { archiverOf } from '../../server/archiver.js';
import { inactiveSlotRisks } from '../../upgrade/preflight/inactive-slots.js';
import { locateNodes } from '../host/locate.js';
import { checkNewVersion, rebuildRisks } from './compatibility.js';
import { gateAndToolObstacles } from '../prerequisites.js';
import { upstreamAlias } from '../upstream-alias.js';
import { findStaleIndexes } from '../indexes.js';
import { newestMajor } from '../../compatibility/releases.js';
import { debeziumNotes } from '../../cdc/debezium.js';

/** The blockers of `observe` that concern only a switchover, or that server.ts reports in terms of `pg_upgrade`. */
const switchoverCodes = [
  'PG_ASYNCHRONOUS',
  'PG_APPLY_DELAY',
  'PG_DELAYED_LOG',
  'PG_LOGICAL_SLOTS',
  'PG_SYNCHRONIZED_SLOTS',
  'PG_ARCHIVE_SLOT',
  'PG_REPLICA_LEFT_OUT',
];

/** The plan assumes 200 MB/s for copy mode. The trial measures the rate. */
const copyBytesPerMs = 200_000;

const isBlocker = (obstacle: Obstacle): boolean => obstacle.acceptAs === undefined;

/**
 * Checks a cluster for an in-place upgrade, and selects the layout. The servers and hosts are checked first, because
 * the layout needs the paths of the new version. The schema is tested last, because that takes longest. A blocker ends
 * the inspection only if the remaining checks depend on what is missing.
 */
export async function inspectInPlace(
  deps: GrowthDependencies,
  request: InPlaceRequest,
  ctx: EffectContext,
): Promise<InPlaceView> {
  const { sessions } = deps;
  const { cluster } = request;
  const view = await observe({ ...deps, usesIcu: createIcuUse(sessions) }, cluster, ctx);
  const observed = view.groups.flatMap((g) => g.nodes).find((n) => valueOf(n.role) === 'primary');
  const from = (observed && valueOf(observed.version)) ?? 'unknown';
  const obstacles = view.obstacles.filter((o) => !switchoverCodes.includes(o.code));
  const blocked = (...more: Obstacle[]): InPlaceView => ({
    from,
    obstacles: [...obstacles, ...more],
    notes: [],
  });
  try {
    const members = await queryMembers(sessions, cluster);
    const unsupported = versionObstacles(from, request.to);
    if (unsupported.length > 0) return blocked(...unsupported);
    const ids = cluster.nodes.map((n) => n.id);
    const archive = await Promise.all([
      checkArchive(members, 'backup' in cluster.settings),
      ...[members.primary, ...members.replicas].map((member) =>
        checkPgBackRest(createHostContext(deps.host(member.spec), ctx), archiverOf(member), request.to),
      ),
    ]);
    obstacles.push(
      ...(await connectionObstacles(sessions, cluster, ids)),
      // Patroni reports pending restarts itself.
      ...(isManaged(cluster) ? [] : await pendingRestarts(sessions, cluster, ids)),
      ...(await serverObstacles(members)),
      ...(await inactiveSlotRisks(sessions, cluster)),
      ...archive.flatMap((findings) => findings.obstacles),
    );
    const hosts = await checkHosts(deps, request, ctx);
    obstacles.push(...hosts.obstacles);
    const { primary } = members;
    const schemas = await measureSchemas(sessions, primary, await listDatabases(primary));
    const outages = estimateOutages(schemas);
    obstacles.push(
      ...(await formatObstacles(deps, members, ctx)),
      ...(await gateAndToolObstacles(deps, primary, ctx)),
    );
    const hostBlockers = hosts.obstacles.filter(isBlocker);
    // The paths of the new version follow from the installer.
    if (hostBlockers.some(({ cause }) => cause === 'installer')) return { ...blocked(), outages };

    const located = await locateNodes(deps, request, primary.node, ctx);
    const [primaryNode] = located;
    obstacles.push(...(await trialLoginObstacles(sessions, primary, primaryNode)));
    // The transfer modes and the free disk space are measured in the directories of the new version.
    if (hostBlockers.some(({ code }) => code === 'HOST_MAJOR_LAYOUT')) {
      const compatibility = await checkNewVersion(sessions, primary, located, { schemas, isBlocked: true });
      return { ...blocked(...compatibility.obstacles), outages };
    }
    const sizes = await queryDirectorySizes(primary);
    const nodes = await describeNodes(members, sizes, (id) => locateNode(deps, request, id, ctx));
    const selected = selectLayout({
      primary: primary.node,
      nodes,
      instanceBytes: instanceBytes(schemas),
      mode: request.mode,
    });
    const { layout } = selected;
    const rebuildsNodes = layout.replicas.length < members.replicas.length;
    obstacles.push(
      ...streamingObstacles(nodes, layout),
      ...selected.obstacles,
      ...synchronousRisks(primary, layout),
      ...(rebuildsNodes ? await sourceObstacles(primary, primaryNode.old, { begun: [] }, {}) : []),
      ...(await slotObstacles(members, layout, primaryNode)),
      ...(await spareRisks(deps, primary, layout)),
      ...(rebuildsNodes ? await rebuildLoginObstacles(deps, members, layout, ctx) : []),
    );
    const compatibility = await checkNewVersion(sessions, primary, located, {
      schemas,
      // The throwaway instance needs working binaries and disk space.
      isBlocked: [...hostBlockers, ...selected.obstacles].some(isBlocker),
    });
    const { rebuildMs } = await findStaleIndexes(sessions, primary, compatibility);
    const additionalMs =
      (layout.mode === 'copy' ? totalDataBytes(sizes) / copyBytesPerMs : 0) + supervisorMs(cluster);
    obstacles.push(...rebuildRisks(request, estimateInPlaceMs(schemas) + additionalMs, rebuildMs));
    const recommendation = compareMethods(schemas, {
      checked: 'in-place',
      additionalMs: additionalMs + rebuildMs,
    });
    return {
      from,
      layout,
      outages: estimateOutages(schemas, additionalMs + rebuildMs),
      obstacles: [...obstacles, ...compatibility.obstacles],
      notes: [
        recommendation,
        ...compatibility.notes,
        ...archive.flatMap(({ notes }) => notes),
        ...hosts.notes,
        ...(await primary.withClient((client) => debeziumNotes(client, 'in-place'))),
      ],
    };
  } catch (error) {
    return blocked(errorToObstacle(error));
  }
}

export function versionObstacles(from: string, to: string): Obstacle[] {
  const [oldMajor, newMajor] = [parseInt(from, 10), Number(to)];
  if (oldMajor >= 13 && newMajor > oldMajor && newMajor <= newestMajor) return [];
  return [
    {
      code: 'PG_UPGRADE_SOURCE',
      cause: 'version',
      message: `cannot upgrade PostgreSQL ${from} to ${to} in place`,
      remedy: `Specify a newer major version. rollgate supports PostgreSQL 13 to ${newestMajor}.`,
    },
  ];
}

/** The cutover reads WAL only on a primary with logical slots. */
async function formatObstacles(
  { host }: GrowthDependencies,
  { primary, replicas }: Members,
  ctx: EffectContext,
): Promise<Obstacle[]> {
  const checks = [primary, ...replicas].map(({ node, spec, bin, settings }) => {
    const readsWal = node === primary.node && settings['wal_level'] === 'logical';
    return toolFormatObstacles(createHostContext(host(spec), ctx), { bin, readsWal });
  });
  return (await Promise.all(checks)).flat();
}

async function describeNodes(
  { primary, replicas }: Members,
  sizes: ReadonlyMap<string, number>,
  locate: (id: string) => Promise<UpgradeNode>,
): Promise<LayoutNode[]> {
  const all = [primary, ...replicas];
  const synchronous = await primary.withClient((client) =>
    queryValues<string>(
      client,
      "SELECT lower(application_name) FROM pg_stat_replication WHERE sync_state = 'sync'",
    ),
  );
  return Promise.all(
    all.map(async (member) => {
      const name = member.node.toLowerCase();
      const node = await locate(member.node);
      await requireBackgroundJobs(node.old);
      return {
        id: member.node,
        upstream:
          member === primary ? undefined : all.find((other) => streamingFrom(other).includes(name))?.node,
        isDelayed: member.settings['recovery_min_apply_delay'] !== '0',
        isPromotable: member.spec.promote !== 'never',
        isSynchronous: synchronous.includes(name),
        disks: await inspectDisks(node, member, sizes),
      };
    }),
  );
}

/** A delayed replica is exempt, because it is rebuilt anyway. */
const streamingObstacles = (nodes: readonly LayoutNode[], { primary }: InPlaceLayout): Obstacle[] =>
  nodes
    .filter((n) => n.id !== primary && n.upstream === undefined && !n.isDelayed)
    .map(({ id }) => ({
      code: 'PG_UPGRADE_SOURCE',
      cause: 'not-streaming',
      node: id,
      message: `replica ${id} is not streaming from another node with application_name ${id}`,
      remedy: `Check primary_conninfo and the server log on ${id}, and wait until the replica has caught up.`,
    }));

/** Patroni selects its synchronous standbys itself, and has its own check. */
function synchronousRisks(primary: Member, { replicas }: InPlaceLayout): Obstacle[] {
  const rule = ruleOf(primary);
  if (!rule || isManaged(primary.cluster) || !waitsForStandbys(primary.settings)) return [];
  const direct = replicas.filter((id) => streamingFrom(primary).includes(id.toLowerCase()));
  const remaining = matchingStandbys(rule, direct);
  if (remaining.length >= rule.count) return [];
  return [
    {
      code: 'PG_ASYNCHRONOUS',
      node: primary.node,
      message: `synchronous_standby_names requires ${rule.count} of the replicas, but ${remaining.length === 0 ? 'none' : `only ${listed(remaining)}`} would run the new version at the cutover. Until the others are rebuilt, a primary failure can lose commits`,
      remedy: 'Add a replica, or use --transfer-mode clone or copy, which need no spare replica.',
      acceptAs: 'asynchronous-replication',
    },
  ];
}

/** A rebuild connects to the primary, even if the node streams from another node or through a virtual IP. */
async function rebuildLoginObstacles(
  deps: GrowthDependencies,
  { primary, replicas }: Members,
  layout: InPlaceLayout,
  ctx: EffectContext,
): Promise<Obstacle[]> {
  const { cluster } = primary;
  if (isManaged(cluster)) return [];
  const keepingAlias = replicas
    .filter(
      (replica) => streamingFrom(primary).includes(replica.node.toLowerCase()) && upstreamAlias(replica),
    )
    .map(({ node }) => node);
  const obstacles = await checkSwitchover(deps, cluster, [primary.node], ctx, [
    ...layout.replicas,
    ...keepingAlias,
  ]);
  return obstacles.filter(({ code }) => code === 'REPLICATION_LOGIN');
}

async function spareRisks(
  { sessions }: GrowthDependencies,
  { cluster }: Member,
  { spare }: InPlaceLayout,
): Promise<Obstacle[]> {
  if (spare === undefined) return [];
  return (await unloggedObstacles(sessions, cluster)).map((obstacle) => ({
    ...obstacle,
    message: `a rollback can require a switchover to the spare replica ${spare}, and ${obstacle.message}`,
    remedy: `${obstacle.remedy} Alternatively, use --transfer-mode copy or clone, which need no spare replica.`,
  }));
}
