import { type GrowthPlanInput, planGrowth } from '../../../core/kinds/cluster-growth/plan.js';
import { classifyGrowthNodes } from '../../../core/kinds/cluster-growth/classify-nodes.js';
import { hasStartSteps } from '../../../core/kinds/cluster-growth/start.js';
import type { Plan } from '../../../core/plan/plan.js';
import { versionOfPrimary } from '../../../core/plan/same-software.js';
import type { EffectContext } from '../../../core/ports/context.js';
import type { GrowthRequest } from '../../../core/ports/growth.js';
import type { GrowthRunSpec } from '../../../core/kinds/cluster-growth/types.js';
import type { ClusterSpec } from '../../../core/spec.js';
import { type NodeId, valueOf } from '../../../core/view.js';
import { withOnly } from '../../../core/with-only.js';
import type { ActivityDependencies } from '../../effect.js';
import { inspectStart, withExpectedLeader } from './start.js';
import { observed } from '../../observed.js';
import { pinArtifacts } from '../../pin-artifacts.js';
import { checkEmpty, gatherFacts, inspectHosts, inspectServices } from '../../plan-facts.js';
import { checkHost } from '../../preflight.js';
import { checkRouting, withLoginsAt } from '../../routing-obstacles.js';
import { systemForPlan } from '../../required-ports.js';

/** Nodes are classified from their observed state, so a request can be repeated after an interruption. */
export async function makeGrowthPlan(
  deps: ActivityDependencies,
  spec: GrowthRunSpec,
  ctx: EffectContext,
): Promise<Plan> {
  const input = await inspectGrowth(deps, spec, ctx);
  return { ...planGrowth(input), artifacts: input.cluster.artifacts };
}

export async function observeGrowth(
  deps: ActivityDependencies,
  { cluster, growth }: GrowthRunSpec,
  ctx: EffectContext,
) {
  const system = systemForPlan(deps, cluster, ['data', 'exec']);
  const [modes, empty, fullView] = await Promise.all([
    readModes(deps, cluster, [...growth.rebuild, ...growth.add], ctx),
    checkEmpty(deps, cluster, growth.add, ctx),
    system.observe(cluster, ctx),
  ]);
  const roles = classifyGrowthNodes({ cluster, growth }, fullView, { modes, empty });
  const { members, rebuild, begun: started } = roles;
  // Exclude untouched new hosts, where a server that a package created would look like a second primary.
  const known = withOnly(cluster, [...members, ...rebuild, ...started]);
  const view = [0, cluster.nodes.length].includes(known.nodes.length)
    ? fullView
    : await system.observe(known, ctx);
  // If each node reports its own feature level, a node that is down for a rebuild makes it unknown, so only
  // the members are queried.
  const isLevelUnknown =
    members.length > 0 && view.groups.some((g) => g.featureLevel?.active.kind === 'unknown');
  const levels = isLevelUnknown ? await system.observe(withOnly(cluster, members), ctx) : view;
  const groups = view.groups.map((g) => ({
    ...g,
    featureLevel: (levels.groups.find(({ id }) => id === g.id) ?? g).featureLevel,
    nodes: g.nodes.filter((n) => members.includes(n.id)),
  }));
  const start = await inspectStart(deps, { cluster, growth }, { modes, members }, ctx);
  const expected = hasStartSteps(start)
    ? await withExpectedLeader(deps, { cluster, growth }, { ...view, groups }, ctx)
    : undefined;
  return {
    modes,
    empty,
    roles,
    start,
    view: expected ?? { ...view, groups },
    version: versionOfPrimary(expected ?? view),
  };
}

/** @param upgradedTo The version that an earlier pipeline stage installs on the members. */
export async function inspectGrowth(
  deps: ActivityDependencies,
  { cluster, growth }: GrowthRunSpec,
  ctx: EffectContext,
  upgradedTo?: string,
): Promise<GrowthPlanInput> {
  const { modes, empty, roles, start, view, version } = await observeGrowth(deps, { cluster, growth }, ctx);
  const system = deps.system(cluster);
  const { members } = roles;
  const { synchronous, maxRate } = growth;
  const wanted = { ...roles, synchronous, maxRate, version: upgradedTo ?? version };
  // Routing is omitted for the members, because `inspectJoinerHosts` checks the routers for all nodes
  // together. Unlike the kind `none`, an empty list does not search for undeclared routers.
  const serving = members.length > 0 ? withOnly(cluster, members) : cluster;
  const unreachable = view.groups.flatMap((g) =>
    g.nodes.filter((n) => valueOf(n.reachable) !== true).map((n) => n.id),
  );
  const [facts, prospect, joiners, isEmpty] = await Promise.all([
    gatherFacts(deps, { ...serving, routing: [] }, view, undefined, ctx),
    system.growth?.inspect(cluster, wanted, ctx),
    inspectJoinerHosts(deps, cluster, wanted, ctx),
    checkEmpty(deps, cluster, unreachable, ctx),
  ]);
  const { artifacts, reports } = pinArtifacts(cluster.artifacts, joiners.artifacts);
  return {
    cluster: { ...cluster, artifacts },
    growth,
    wanted,
    start,
    prospect,
    modes,
    empty,
    facts: {
      ...facts,
      cluster: serving,
      artifacts: reports,
      installed: { ...facts.installed, ...joiners.installed },
    },
    hostObstacles: joiners.obstacles,
    // These nodes are down and have no data, but the request neither adds nor rebuilds them.
    unlistedEmptyNodes: unreachable.filter(
      (id) => id !== growth.seed && isEmpty[id] && valueOf(isEmpty[id]) === true,
    ),
  };
}

export async function readModes(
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

/** A running server blocks only a new node whose join has not started. */
async function inspectJoinerHosts(
  deps: ActivityDependencies,
  cluster: ClusterSpec,
  { members, add, rebuild, begun: started, version }: GrowthRequest,
  ctx: EffectContext,
) {
  const joining = [...rebuild, ...add];
  const [{ held: lockConflicts, installed }, { idle, running }, routing, ...onHosts] = await Promise.all([
    inspectHosts(deps, withOnly(cluster, joining), undefined, ctx),
    inspectServices(deps, cluster, joining, ctx),
    // Proxies must list every node, but can log in only to the members.
    withLoginsAt(members, cluster, (subset) => checkRouting(deps, subset, ctx)),
    ...withOnly(cluster, joining).nodes.map((node) => checkHost(deps, cluster, node, ctx)),
  ]);
  const toInstall = joining.filter(
    (id) => version !== '' && (installed[id] && valueOf(installed[id])) !== version,
  );
  const { artifacts } = await inspectHosts(deps, withOnly(cluster, toInstall), [version], ctx);
  // Without permissions on its host, rollgate cannot determine whether a node is down.
  const denied = onHosts.flat().filter((o) => o.code === 'HOST_RIGHTS' && o.acceptAs === undefined);
  const mayBeDown = [...idle, ...denied.map((o) => o.node)];
  const obstacles = [
    ...lockConflicts,
    ...running
      .filter(({ node = '' }) => add.includes(node) && !started.includes(node))
      .map((o) => ({
        ...o,
        remedy: `If the server that is already running on the new node's host is not needed, stop it. Otherwise: ${o.remedy}`,
      })),
    // The service of a node that is down is expected to have no process.
    ...onHosts.flat().filter((o) => o.code !== 'HOST_SERVICE' || !mayBeDown.includes(o.node ?? '')),
    ...routing,
  ];
  return { installed, artifacts, obstacles };
}
