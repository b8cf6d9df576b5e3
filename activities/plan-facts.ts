import { createHash } from 'node:crypto';
import { isAcknowledged } from '../core/risks.js';
import { whyGroupUnhealthy } from '../core/gates/primary.js';
import {
  type ClusterSpec,
  type ClusterView,
  type DataSystem,
  declaredSpecialReplicas,
  type EffectContext,
  type GroupId,
  groupsIn,
  type NodeHost,
  isInterrupted,
  known,
  type MembersView,
  type NodeId,
  nodesOf,
  type NodeSpec,
  type Observed,
  type Obstacle,
  type OfferedCapabilities,
  otherServerAt,
  type Pair,
  RollgateError,
  markSpecialReplicas,
  unknown,
  valueOf,
} from '../core/index.js';
import type { MigrationPlanInput } from '../core/kinds/major-upgrade/plan.js';
import type { PlanFacts } from '../core/plan/input.js';
import type { StorageMigrationSpec } from '../core/spec.js';
import { lockConflict } from './data-lock.js';
import { type ActivityDependencies, requireFacet, pollInActivity } from './effect.js';
import { observed } from './observed.js';
import { pinArtifacts } from './pin-artifacts.js';
import { runPreflight, withoutRedundant } from './preflight.js';
import { checkRouting } from './routing-obstacles.js';
import { routersOf } from '../core/plan/input.js';
import { combinedCluster } from './kinds/major-upgrade/cutover-clients.js';
import { systemForPlan } from './required-ports.js';
import { inspectTemplates } from './templates.js';
import { inspectSafety } from './safety/inspect.js';
import { inspectBackups, inspectHandover } from './backup-tool.js';

export async function gatherFacts(
  deps: ActivityDependencies,
  cluster: ClusterSpec,
  observation: ClusterView,
  /** The versions that the nodes will run. `undefined` if the run changes no version and saves no backup. */
  targets: readonly string[] | undefined,
  ctx: EffectContext,
  /** An external updater provides the targets, so only their compatibility can be checked. */
  isInstalledByCaller = false,
): Promise<PlanFacts> {
  const view = markSpecialReplicas(observation, declaredSpecialReplicas(cluster));
  const system = deps.system(cluster);
  const running = nodesOf(view).flatMap((n) => valueOf(n.version) ?? []);
  const toInstall = isInstalledByCaller ? undefined : targets;
  const [{ held: lockConflicts, installed, artifacts }, preflight, dependents] = await Promise.all([
    inspectHosts(deps, cluster, toInstall && [...toInstall, ...running], ctx),
    runPreflight(deps, cluster, view, targets ?? [], ctx, targets && (toInstall ?? [])),
    system.dependents?.(cluster, targets ?? [], ctx),
  ]);
  const contract = await inspectSafety(deps, cluster, view, ctx);
  const backups = await inspectBackups(deps, cluster, ctx);
  const reported = [
    ...lockConflicts,
    ...preflight.blockers,
    ...contract.blockers,
    ...backups.obstacles,
    ...(dependents?.obstacles ?? []),
  ];
  const obstacles = withoutRedundant(view, reported);
  const pinned = pinArtifacts(cluster.artifacts, artifacts);
  const { versionRules: rules, ...offered } = await readCapabilities(system, cluster, ctx);
  const groups = system.probe?.byGroup ? groupsIn(cluster).length : 1;
  const templateNodes = cluster.nodes
    .filter((node) => deps.host(node).has('template'))
    .map(({ id }) => id)
    .sort();
  const capabilities = {
    ...offered,
    ...(groups > 1 && { probedGroups: groups }),
    ...(templateNodes.length > 0 && { templateNodes }),
  };
  const templates =
    toInstall?.[0] === undefined ? undefined : await inspectTemplates(deps, cluster, toInstall[0], ctx);
  return {
    cluster: { ...cluster, artifacts: pinned.artifacts },
    view: { ...view, obstacles: [...view.obstacles, ...obstacles, ...(templates?.obstacles ?? [])] },
    artifacts: pinned.reports,
    installed,
    notes: [...(templates?.notes ?? []), ...(dependents?.notes ?? []), ...contract.notes, ...backups.notes],
    backupNotes: backups.notes,
    repairsSince: dependents?.repairsSince,
    rehearsed: [...preflight.switchoverBlockers, ...contract.switchoverBlockers],
    safety: contract.safety,
    cutOff: await findInterruptedGroups(system, cluster, view, ctx),
    rules,
    capabilities,
    digest: sha256,
  };
}

export async function inspectHosts(
  deps: ActivityDependencies,
  cluster: ClusterSpec,
  versions: readonly string[] | undefined,
  ctx: EffectContext,
) {
  const hosts = await Promise.all(
    cluster.nodes.map(async (node) => {
      const host = deps.host(node);
      const readLaunch = () => Promise.resolve().then(() => deps.system(cluster).launch(cluster, node.id));
      const launch = valueOf(await observed(readLaunch, ctx));
      const [held, installed, ...artifacts] = await Promise.all([
        lockObstacles(deps, cluster, node, ctx),
        readInstalledVersion(host, ctx),
        ...[...new Set(versions)].map((version) =>
          host.software.verify(version, cluster.artifacts[version], ctx, launch),
        ),
      ]);
      return { id: node.id, held, installed, artifacts };
    }),
  );
  return {
    artifacts: hosts.flatMap((s) => s.artifacts),
    installed: Object.fromEntries(hosts.map((s) => [s.id, s.installed])),
    held: hosts.flatMap((s) => s.held),
  };
}

export const readCapabilities = async (
  system: DataSystem,
  cluster: ClusterSpec,
  ctx: EffectContext,
): Promise<OfferedCapabilities> =>
  (await system.offers?.(cluster, ctx)) ?? {
    versionRules: system.versionRules,
    switchover: switchoverKind(system, cluster),
    versionSwitch: system.versionSwitch && {
      kind: system.versionSwitch.kind,
      lowers: system.versionSwitch.lower !== undefined,
    },
    backup: system.backup !== undefined,
    ...(system.backup?.skipsRestore?.(cluster) && { backup: 'unrestored', compare: true }),
    probe: system.probe !== undefined,
    membership: system.membership !== undefined,
  };

/**
 * Returns `handover` if a cluster manager such as Patroni performs the switchover. With `fence`, rollgate
 * stops the primary and promotes a replica itself.
 */
function switchoverKind({ switchover }: DataSystem, cluster: ClusterSpec): OfferedCapabilities['switchover'] {
  const isHandedOver = switchover?.kind === 'fence' && switchover.handover?.(cluster) !== undefined;
  return isHandedOver ? 'handover' : switchover?.kind;
}

/**
 * Returns the replication groups with an interrupted switchover. A fully reachable group with a primary is
 * skipped, because a fenced primary that was started outside rollgate runs as a standby.
 */
async function findInterruptedGroups(
  { switchover }: DataSystem,
  cluster: ClusterSpec,
  view: ClusterView,
  ctx: EffectContext,
): Promise<readonly GroupId[]> {
  if (switchover?.kind !== 'fence') return [];
  const results = view.groups.map(async ({ id, nodes, primaries }) => {
    if (primaries.length > 0 && nodes.every((n) => valueOf(n.reachable) === true)) return [];
    return isInterrupted(await switchover.look(cluster, id, { quick: false }, ctx)) ? [id] : [];
  });
  return (await Promise.all(results)).flat();
}

/**
 * Reports another run's lock on the node's data, even under a different cluster name. An unreadable host is
 * reported through `readInstalledVersion`.
 */
async function lockObstacles(
  deps: ActivityDependencies,
  cluster: ClusterSpec,
  node: NodeSpec,
  ctx: EffectContext,
): Promise<Obstacle[]> {
  const holder = valueOf(await observed(() => deps.host(node).lock.holder(ctx), ctx));
  const conflict = holder && (await lockConflict(deps, cluster, node.id, holder));
  return conflict ? [{ code: 'DATA_HELD', node: node.id, ...conflict }] : [];
}

/** Returns `unknown` for an unreadable host, so that the plan shows a failed check instead of throwing. */
async function readInstalledVersion(
  host: NodeHost,
  ctx: EffectContext,
): Promise<Observed<string | undefined>> {
  try {
    return known(await host.software.installedVersion(ctx));
  } catch (error) {
    const isHostError =
      error instanceof RollgateError &&
      ['HOST_UNKNOWN', 'HOST_USER_UNKNOWN', 'KUBERNETES_REFUSED'].includes(error.code);
    if (isHostError) return unknown(error.message);
    throw error;
  }
}

export async function inspectPair(
  deps: ActivityDependencies,
  pair: Pair,
  ctx: EffectContext,
  spec: StorageMigrationSpec,
): Promise<Omit<MigrationPlanInput, 'migration'>> {
  const { from = 'rows' } = spec.copy;
  const { source, destination } = pair;
  // The call for the target only checks that its hosts have the required ports.
  const [sourceSystem] = [source, destination].map((cluster) => systemForPlan(deps, cluster));
  const system = source.system === destination.system ? sourceSystem : undefined;
  const facet = from === 'rows' ? system?.migration : system?.standbyStart;
  // A target that is seeded from a standby is not running yet.
  const running = from === 'rows' ? [source, destination] : [source];
  const views = await Promise.all(running.map((cluster) => deps.system(cluster).observe(cluster, ctx)));
  const locks = await Promise.all(
    [source, destination].flatMap((cluster) =>
      cluster.nodes.map((node) => lockObstacles(deps, cluster, node, ctx)),
    ),
  );
  // A proxy cannot check nodes that are not running yet, so those are checked before the cutover.
  const routed = combinedCluster(
    deps,
    from === 'rows' ? pair : { source, destination: { ...destination, nodes: [] } },
  );
  const view = await facet?.inspect(pair, ctx, {
    allDatabases: !isAcknowledged('other-databases', spec.accept),
  });
  const measure = system?.migration?.measure?.bind(system.migration);
  // An inspection that had to stop early lists no tables.
  const work =
    measure && view && view.tables.length > 0
      ? await observed(() => measure(pair, view, spec, ctx), ctx)
      : undefined;
  const to = String(parseInt(view?.versions.destination ?? '', 10));
  const backups = [
    await inspectBackups(deps, source, ctx),
    await inspectHandover(deps, { ...pair, method: from }, to, ctx),
  ];
  return {
    pair,
    view: view && {
      ...view,
      obstacles: [...view.obstacles, ...backups.flatMap((b) => b.obstacles)],
      notes: [...(view.notes ?? []), ...backups.flatMap((b) => b.notes)],
    },
    work: work?.kind === 'unknown' ? unknown(deps.secrets.redact(work.reason)) : work,
    obstacles: [
      ...locks.flat(),
      ...views.flatMap(healthObstacles),
      ...(routed ? await checkRouting(deps, routed, ctx, true) : []),
      // Without routing, this check reports undeclared routers.
      ...(routersOf(source).length === 0 ? await checkRouting(deps, source, ctx) : []),
    ],
    redirectsClients: routed !== undefined,
    observedAt: new Date().toISOString(),
    digest: sha256,
  };
}

/** Reports unhealthy groups, so that a copy does not start during a failover. */
const healthObstacles = (view: ClusterView): Obstacle[] =>
  view.groups.flatMap((group) => {
    const problem = whyGroupUnhealthy(group);
    if (!problem) return [];
    return {
      code: 'CLUSTER_UNHEALTHY',
      message: `${view.cluster}: ${problem.observed}`,
      remedy: 'Make sure that all nodes are running and that the cluster has exactly one primary.',
    };
  });

const pollMs = 200;

/** Retries for up to `timeoutMs`, so that a dropped connection or an election does not fail the run. */
export async function observeMembers(
  deps: ActivityDependencies,
  cluster: ClusterSpec,
  joining: readonly NodeId[],
  ctx: EffectContext,
  timeoutMs = 0,
): Promise<MembersView> {
  const empty = await checkEmpty(deps, cluster, joining, ctx);
  const membership = await pollInActivity(
    () => readMembers(deps, cluster, ctx),
    ({ members, view }) => members.kind === 'known' && view.groups[0]?.primaries.length === 1,
    { timeoutMs, pollMs },
    ctx,
  );
  return { ...membership, empty };
}

async function readMembers(deps: ActivityDependencies, cluster: ClusterSpec, ctx: EffectContext) {
  const system = deps.system(cluster);
  const members = await observed(() => requireFacet(system, 'membership').members(cluster, ctx), ctx);
  const nodes = cluster.nodes.filter((n) => valueOf(members)?.some((m) => m.node === n.id));
  const view = await system.observe(nodes.length === 0 ? cluster : { ...cluster, nodes }, ctx);
  return { members, view };
}

export async function checkEmpty(
  deps: ActivityDependencies,
  cluster: ClusterSpec,
  joining: readonly NodeId[],
  ctx: EffectContext,
): Promise<Record<NodeId, Observed<boolean>>> {
  const empty: Record<NodeId, Observed<boolean>> = {};
  for (const id of joining) {
    const node = cluster.nodes.find((n) => n.id === id);
    // The planner rejects nodes that are missing from the cluster file.
    if (!node) continue;
    empty[id] = await observed(async () => (await deps.host(node).data.inspect(ctx))?.empty ?? true, ctx);
  }
  return empty;
}

/** The hash function for plans. It is passed to the planners because `core` cannot import `node:crypto`. */
export const sha256 = (text: string): string => createHash('sha256').update(text).digest('hex');

/**
 * Checks nodes that are not members yet. Returns the stopped nodes, and a blocker for each that already runs
 * a server.
 */
export async function inspectServices(
  deps: ActivityDependencies,
  cluster: ClusterSpec,
  nodes: readonly NodeId[],
  ctx: EffectContext,
): Promise<{ idle: readonly NodeId[]; running: readonly Obstacle[] }> {
  const specs = cluster.nodes.filter((n) => nodes.includes(n.id));
  const results = await Promise.all(
    specs.map(async (node) => ({
      id: node.id,
      status: await deps.host(node).lifecycle.status(deps.system(cluster).launch(cluster, node.id), ctx),
    })),
  );
  return {
    idle: results.flatMap(({ id, status }) => (status.kind === 'stopped' ? [id] : [])),
    // A rollback that removes the new node would stop this unrelated process.
    running: results.flatMap(({ id, status }) =>
      status.kind === 'running'
        ? otherServerAt(
            id,
            `${id} is not a cluster member yet, but an unidentified server process (PID ${status.pid}) is already running on its host`,
          )
        : [],
    ),
  };
}
