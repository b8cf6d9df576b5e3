import { createHash } from 'node:crypto';
import { whyGroupUnhealthy } from '../core/gates/primary.js';
import {
  type ClusterSpec,
  type ClusterView,
  type DataSystem,
  declaredAside,
  type EffectContext,
  type GroupId,
  groupsIn,
  type NodeHost,
  isCutOff,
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
  stillAside,
  unknown,
  valueOf,
} from '../core/index.js';
import type { MigrationPlanInput } from '../core/kinds/major-upgrade/plan.js';
import type { PlanFacts } from '../core/plan/input.js';
import type { StorageMigrationSpec } from '../core/spec.js';
import { lockConflict } from './data-lock.js';
import { type ActivityDependencies, needed, pollInActivity } from './effect.js';
import { observed } from './observed.js';
import { pinArtifacts } from './pin-artifacts.js';
import { rehearseAll, withoutEchoes } from './rehearsals.js';
import { inRouting } from './routing-obstacles.js';
import { bothSides } from './take-clients.js';
import { systemForPlan } from './required-ports.js';

/** Everything that a plan of any kind is made from. Changes nothing. */
export async function factsOf(
  deps: ActivityDependencies,
  cluster: ClusterSpec,
  seen: ClusterView,
  /** `undefined`: nothing is to be installed. */
  targets: readonly string[] | undefined,
  ctx: EffectContext,
  saves = true,
): Promise<PlanFacts> {
  const view = stillAside(seen, declaredAside(cluster));
  const system = deps.system(cluster);
  const running = nodesOf(view).flatMap((n) => valueOf(n.version) ?? []);
  const [{ held, installed, artifacts }, rehearsed, dependents] = await Promise.all([
    hostsOf(deps, cluster, targets && [...targets, ...running], ctx),
    rehearseAll(deps, cluster, view, targets ?? [], ctx, saves),
    system.dependents?.(cluster, targets ?? [], ctx),
  ]);
  const around = [...held, ...rehearsed.others, ...(dependents?.obstacles ?? [])];
  const against = withoutEchoes(view, around);
  const pinned = pinArtifacts(cluster.artifacts, artifacts);
  const { versionRules: rules, ...offered } = await offersOf(system, cluster, ctx);
  const groups = system.probe?.byGroup ? groupsIn(cluster).length : 1;
  const capabilities = { ...offered, ...(groups > 1 && { probedGroups: groups }) };
  return {
    cluster: { ...cluster, artifacts: pinned.artifacts },
    view: { ...view, obstacles: [...view.obstacles, ...against] },
    artifacts: pinned.reports,
    installed,
    notes: dependents?.notes,
    rehearsed: rehearsed.moving,
    cutOff: await cutOffGroups(system, cluster, view, ctx),
    rules,
    capabilities,
    digest: sha256,
  };
}

/** What the hosts have of these versions, and whose runs they know of. */
export async function hostsOf(
  deps: ActivityDependencies,
  cluster: ClusterSpec,
  versions: readonly string[] | undefined,
  ctx: EffectContext,
) {
  const seen = await Promise.all(
    cluster.nodes.map(async (node) => {
      const host = deps.host(node);
      const launch = valueOf(
        await observed(
          () => Promise.resolve().then(() => deps.system(cluster).launch(cluster, node.id)),
          ctx,
        ),
      );
      const [held, installed, ...artifacts] = await Promise.all([
        heldByOthers(deps, cluster, node, ctx),
        installedOn(host, ctx),
        ...[...new Set(versions)].map((version) =>
          host.software.verify(version, cluster.artifacts[version], ctx, launch),
        ),
      ]);
      return { id: node.id, held, installed, artifacts };
    }),
  );
  return {
    artifacts: seen.flatMap((s) => s.artifacts),
    installed: Object.fromEntries(seen.map((s) => [s.id, s.installed])),
    held: seen.flatMap((s) => s.held),
  };
}

/** What the system has, for a plan. */
export const offersOf = async (
  system: DataSystem,
  cluster: ClusterSpec,
  ctx: EffectContext,
): Promise<OfferedCapabilities> =>
  (await system.offers?.(cluster, ctx)) ?? {
    versionRules: system.versionRules,
    switchover: switchoverOf(system, cluster),
    versionSwitch: system.versionSwitch && {
      kind: system.versionSwitch.kind,
      lowers: system.versionSwitch.lower !== undefined,
    },
    backup: system.backup !== undefined,
    probe: system.probe !== undefined,
    membership: system.membership !== undefined,
  };

function switchoverOf({ switchover }: DataSystem, cluster: ClusterSpec): OfferedCapabilities['switchover'] {
  const isHandedOver = switchover?.kind === 'fence' && switchover.handover?.(cluster) !== undefined;
  return isHandedOver ? 'handover' : switchover?.kind;
}

/** A group with a primary whose nodes all answer was not cut off: a fenced primary that others have started is a standby. */
async function cutOffGroups(
  { switchover }: DataSystem,
  cluster: ClusterSpec,
  view: ClusterView,
  ctx: EffectContext,
): Promise<readonly GroupId[]> {
  if (switchover?.kind !== 'fence') return [];
  const found = view.groups.map(async ({ id, nodes, primaries }) => {
    if (primaries.length > 0 && nodes.every((n) => valueOf(n.reachable) === true)) return [];
    return isCutOff(await switchover.look(cluster, id, { quick: false }, ctx)) ? [id] : [];
  });
  return (await Promise.all(found)).flat();
}

/** The same data under two cluster names is one cluster. A host that cannot tell is refused by `installedOn`. */
async function heldByOthers(
  deps: ActivityDependencies,
  cluster: ClusterSpec,
  node: NodeSpec,
  ctx: EffectContext,
): Promise<Obstacle[]> {
  const holder = valueOf(await observed(() => deps.host(node).lock.holder(ctx), ctx));
  const conflict = holder && (await lockConflict(deps, cluster, node.id, holder));
  return conflict ? [{ code: 'DATA_HELD', node: node.id, ...conflict }] : [];
}

/** A host that cannot tell what it has installed is one more refusal, and no failure of the planning. */
async function installedOn(host: NodeHost, ctx: EffectContext): Promise<Observed<string | undefined>> {
  try {
    return known(await host.software.installedVersion(ctx));
  } catch (error) {
    const told = error instanceof RollgateError && ['HOST_UNKNOWN', 'HOST_USER_UNKNOWN'].includes(error.code);
    if (told) return unknown(error.message);
    throw error;
  }
}

/** Everything that the plan of a migration is made from. Changes nothing. */
export async function seePair(
  deps: ActivityDependencies,
  pair: Pair,
  ctx: EffectContext,
  from: StorageMigrationSpec['copy']['from'] = 'rows',
): Promise<Omit<MigrationPlanInput, 'migration'>> {
  const { source, destination } = pair;
  const [sourceSystem] = [source, destination].map((cluster) => systemForPlan(deps, cluster));
  const system = source.system === destination.system ? sourceSystem : undefined;
  const facet = from === 'rows' ? system?.migration : system?.standbyStart;
  const running = from === 'rows' ? [source, destination] : [source];
  const views = await Promise.all(running.map((cluster) => deps.system(cluster).observe(cluster, ctx)));
  const locks = await Promise.all(
    [source, destination].flatMap((cluster) =>
      cluster.nodes.map((node) => heldByOthers(deps, cluster, node, ctx)),
    ),
  );
  // A router cannot try nodes that do not run yet: it does before the cutover.
  const routed = bothSides(
    deps,
    from === 'rows' ? pair : { source, destination: { ...destination, nodes: [] } },
  );
  return {
    pair,
    view: await facet?.inspect(pair, ctx),
    obstacles: [
      ...locks.flat(),
      ...views.flatMap(unwell),
      ...(routed ? await inRouting(deps, routed, ctx, true) : []),
    ],
    takesClients: routed !== undefined,
    observedAt: new Date().toISOString(),
    digest: sha256,
  };
}

/** A copy is not begun beside a failover. */
const unwell = (view: ClusterView): Obstacle[] =>
  view.groups.flatMap((group) => {
    const found = whyGroupUnhealthy(group);
    if (!found) return [];
    return {
      code: 'CLUSTER_UNHEALTHY',
      message: `${view.cluster}: ${found.observed}`,
      remedy: 'Make sure that all nodes are running and that the cluster has exactly one primary.',
    };
  });

const pauseMs = 200;

/**
 * The member list, what each member says, and whether the directories of those that are to join are empty. A
 * cut connection or an election is no reason to stop a whole run: members are asked again for a while.
 */
export async function observeMembers(
  deps: ActivityDependencies,
  cluster: ClusterSpec,
  joining: readonly NodeId[],
  ctx: EffectContext,
  patienceMs = 0,
): Promise<MembersView> {
  const empty = await emptyOnes(deps, cluster, joining, ctx);
  const seen = await pollInActivity(
    () => look(deps, cluster, ctx),
    ({ members, view }) => members.kind === 'known' && view.groups[0]?.primaries.length === 1,
    { timeoutMs: patienceMs, pollMs: pauseMs },
    ctx,
  );
  return { ...seen, empty };
}

async function look(deps: ActivityDependencies, cluster: ClusterSpec, ctx: EffectContext) {
  const system = deps.system(cluster);
  const members = await observed(() => needed(system, 'membership').members(cluster, ctx), ctx);
  const nodes = cluster.nodes.filter((n) => valueOf(members)?.some((m) => m.node === n.id));
  const view = await system.observe(nodes.length === 0 ? cluster : { ...cluster, nodes }, ctx);
  return { members, view };
}

export async function emptyOnes(
  deps: ActivityDependencies,
  cluster: ClusterSpec,
  joining: readonly NodeId[],
  ctx: EffectContext,
): Promise<Record<NodeId, Observed<boolean>>> {
  const empty: Record<NodeId, Observed<boolean>> = {};
  for (const id of joining) {
    const node = cluster.nodes.find((n) => n.id === id);
    // A node that the cluster file does not name is refused for that.
    if (!node) continue;
    empty[id] = await observed(async () => (await deps.host(node).data.inspect(ctx))?.empty ?? true, ctx);
  }
  return empty;
}

/** What plans are hashed by: planning itself is pure and has no cryptography. */
export const sha256 = (text: string): string => createHash('sha256').update(text).digest('hex');

/** Services of nodes that are no members yet: the idle ones, and an obstacle for each that runs a foreign process. */
export async function servicesOf(
  deps: ActivityDependencies,
  cluster: ClusterSpec,
  nodes: readonly NodeId[],
  ctx: EffectContext,
): Promise<{ idle: readonly NodeId[]; running: readonly Obstacle[] }> {
  const asked = cluster.nodes.filter((n) => nodes.includes(n.id));
  const found = await Promise.all(
    asked.map(async (node) => ({
      id: node.id,
      status: await deps.host(node).lifecycle.status(deps.system(cluster).launch(cluster, node.id), ctx),
    })),
  );
  return {
    idle: found.flatMap(({ id, status }) => (status.kind === 'stopped' ? [id] : [])),
    // That process would be stopped when the run takes the new node out again.
    running: found.flatMap(({ id, status }) =>
      status.kind === 'running'
        ? otherServerAt(
            id,
            `${id} is not a cluster member yet, but an unidentified server process (PID ${status.pid}) is already running on its host`,
          )
        : [],
    ),
  };
}
