import { planGrowth } from '../core/kinds/cluster-growth/plan.js';
import { standingOf } from '../core/kinds/cluster-growth/standing.js';
import type { Plan } from '../core/plan/plan.js';
import { versionOfPrimary } from '../core/plan/same-software.js';
import type { EffectContext } from '../core/ports/context.js';
import type { WantedGrowth } from '../core/ports/growth.js';
import type { GrowthRunSpec } from '../core/run/specs.js';
import type { ClusterSpec } from '../core/spec.js';
import { type NodeId, valueOf } from '../core/view.js';
import { withOnly } from '../core/with-only.js';
import type { ActivityDependencies } from './effect.js';
import { observed } from './observed.js';
import { pinArtifacts } from './pin-artifacts.js';
import { emptyOnes, factsOf, hostsOf, servicesOf } from './plan-facts.js';
import { onHost } from './rehearsals.js';
import { inRouting, withLoginsAt } from './routing-obstacles.js';
import { systemForPlan } from './required-ports.js';

/** Everything that the plan of a growth is made from, and the plan. Changes nothing. */
export async function makeGrowthPlan(
  deps: ActivityDependencies,
  { cluster, growth }: GrowthRunSpec,
  ctx: EffectContext,
): Promise<Plan> {
  const system = systemForPlan(deps, cluster, ['data', 'exec']);
  const [modes, empty, all] = await Promise.all([
    modesOf(deps, cluster, [...growth.rebuild, ...growth.add], ctx),
    emptyOnes(deps, cluster, growth.add, ctx),
    system.observe(cluster, ctx),
  ]);
  const standing = standingOf({ cluster, growth }, all, { modes, empty });
  const { members, rebuild, begun } = standing;
  // A server that a package has set up on a new machine is no second primary of this cluster.
  const known = withOnly(cluster, [...members, ...rebuild, ...begun]);
  const view = [0, cluster.nodes.length].includes(known.nodes.length)
    ? all
    : await system.observe(known, ctx);
  // Where each node says its feature level, one that is down and made anew would leave that of its group unknown.
  const isDark = members.length > 0 && view.groups.some((g) => g.featureLevel?.active.kind === 'unknown');
  const levels = isDark ? await system.observe(withOnly(cluster, members), ctx) : view;
  const groups = view.groups.map((g) => ({
    ...g,
    featureLevel: (levels.groups.find(({ id }) => id === g.id) ?? g).featureLevel,
    nodes: g.nodes.filter((n) => members.includes(n.id)),
  }));
  const { synchronous, maxRate } = growth;
  const wanted = { ...standing, synchronous, maxRate, version: versionOfPrimary(view) };
  // Routers are asked about all nodes at once, with the hosts of those that join.
  const serving = members.length > 0 ? withOnly(cluster, members) : cluster;
  const silent = groups.flatMap((g) => g.nodes.filter((n) => valueOf(n.reachable) !== true).map((n) => n.id));
  const [facts, prospect, joiners, emptyOfSilent] = await Promise.all([
    factsOf(deps, { ...serving, routing: { kind: 'none' } }, { ...view, groups }, undefined, ctx, false),
    system.growth?.inspect(cluster, wanted, ctx),
    hostsOfJoiners(deps, cluster, wanted, ctx),
    emptyOnes(deps, cluster, silent, ctx),
  ]);
  const { artifacts, reports } = pinArtifacts(cluster.artifacts, joiners.artifacts);
  const plan = planGrowth({
    cluster: { ...cluster, artifacts },
    growth,
    wanted,
    prospect,
    modes,
    empty,
    facts: {
      ...facts,
      cluster: serving,
      artifacts: reports,
      installed: { ...facts.installed, ...joiners.installed },
    },
    around: joiners.obstacles,
    forgotten: silent.filter((id) => emptyOfSilent[id] && valueOf(emptyOfSilent[id]) === true),
  });
  return { ...plan, artifacts };
}

export async function modesOf(
  { host }: ActivityDependencies,
  cluster: ClusterSpec,
  ids: readonly NodeId[],
  ctx: EffectContext,
) {
  const read = withOnly(cluster, ids).nodes.map(
    async (node) => [node.id, await observed(() => host(node).data.readMode(ctx), ctx)] as const,
  );
  return Object.fromEntries(await Promise.all(read));
}

async function hostsOfJoiners(
  deps: ActivityDependencies,
  cluster: ClusterSpec,
  { members, add, rebuild, begun, version }: WantedGrowth,
  ctx: EffectContext,
) {
  const joining = [...rebuild, ...add];
  const [{ held, installed }, { idle, running }, routing, ...onHosts] = await Promise.all([
    hostsOf(deps, withOnly(cluster, joining), undefined, ctx),
    servicesOf(deps, cluster, joining, ctx),
    withLoginsAt(members, cluster, (of) => inRouting(deps, of, ctx)),
    ...withOnly(cluster, joining).nodes.map((node) => onHost(deps, cluster, node, ctx)),
  ]);
  const lacking = joining.filter(
    (id) => version !== '' && (installed[id] && valueOf(installed[id])) !== version,
  );
  const { artifacts } = await hostsOf(deps, withOnly(cluster, lacking), [version], ctx);
  // Without rights it is not known whether a node is down.
  const closed = onHosts.flat().filter((o) => o.code === 'HOST_RIGHTS' && o.acceptAs === undefined);
  const mayBeDown = [...idle, ...closed.map((o) => o.node)];
  const obstacles = [
    ...held,
    ...running
      .filter(({ node = '' }) => add.includes(node) && !begun.includes(node))
      .map((o) => ({
        ...o,
        remedy: `If the server that is already running on the new node's host is not needed, stop it. Otherwise: ${o.remedy}`,
      })),
    // The service of a node that is down runs nothing.
    ...onHosts.flat().filter((o) => o.code !== 'HOST_SERVICE' || !mayBeDown.includes(o.node ?? '')),
    ...routing,
  ];
  return { installed, artifacts, obstacles };
}
