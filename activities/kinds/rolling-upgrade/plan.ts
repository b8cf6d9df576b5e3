import { Context } from '@temporalio/activity';
import {
  type EffectContext,
  type MembersView,
  type Plan,
  nodesOf,
  workflowTypes,
} from '../../../core/index.js';
import { planByMembership } from '../../../core/kinds/rolling-upgrade/by-membership.js';
import { planRollingUpgrade } from '../../../core/kinds/rolling-upgrade/plan.js';
import { usesExternalUpdater } from '../../../core/plan/input.js';
import { latestTarget } from '../../../core/plan/latest-release.js';
import type { ActivityDependencies } from '../../effect.js';
import { gatherFacts, observeMembers, inspectServices } from '../../plan-facts.js';
import { systemForPlan } from '../../required-ports.js';
import { resolveLatest } from './resolve-latest.js';
import type { UpgradeRunSpec } from '../../../core/kinds/rolling-upgrade/types.js';

/* A plan carries the artifacts that were verified, so that the run installs exactly what was checked. */

export async function makePlan(
  deps: ActivityDependencies,
  input: UpgradeRunSpec,
  ctx: EffectContext,
): Promise<Plan> {
  const { cluster, upgrade } = input;
  // A run installs the version in its own input, so its plan must reject `latest` as an invalid version.
  if (upgrade.to === latestTarget && Context.current().info.workflowType === workflowTypes.plan) {
    const { version, notes } = await resolveLatest(deps, cluster, ctx);
    const plan = await makePlan(deps, { ...input, upgrade: { ...upgrade, to: version } }, ctx);
    return { ...plan, notes: [...notes, ...plan.notes] };
  }
  const system = systemForPlan(deps, cluster, upgrade.strategy === 'by-membership' ? ['data'] : []);
  if (upgrade.strategy !== 'by-membership') {
    const view = await system.observe(cluster, ctx);
    const facts = await gatherFacts(deps, cluster, view, [upgrade.to], ctx, usesExternalUpdater(upgrade));
    const { repairsSince } = facts;
    return {
      ...planRollingUpgrade({ ...facts, upgrade }),
      artifacts: facts.cluster.artifacts,
      ...(repairsSince !== undefined && { repairsSince }),
    };
  }
  const joining = Object.values(upgrade.replacements).filter((id) => cluster.nodes.some((n) => n.id === id));
  const membership: MembersView = system.membership
    ? await observeMembers(deps, cluster, joining, ctx)
    : { view: await system.observe(cluster, ctx), empty: {} };
  const view = membership.view ?? (await system.observe(cluster, ctx));
  const ids = nodesOf(view).map((n) => n.id);
  const facts = await gatherFacts(deps, cluster, view, [upgrade.to], ctx);
  const notJoined = joining.filter((id) => !ids.includes(id));
  const { idle, running } = await inspectServices(deps, cluster, notJoined, ctx);
  // The service of a node that has yet to join is expected to have no process.
  const obstacles = facts.view.obstacles.filter(
    (o) => o.code !== 'HOST_SERVICE' || !idle.some((id) => id === o.node),
  );
  // Check the old members too, because a rollback makes them join again.
  const named = Object.entries(upgrade.replacements).flat();
  const declared = cluster.nodes.map((n) => n.id);
  const affected = declared.filter((id) => named.includes(id));
  const joinObstacles = system.membership?.obstacles?.(cluster, affected) ?? [];
  // The planner's `cluster` has only the current members, whereas `file` has every declared node.
  const plan = planByMembership({
    ...facts,
    view: { ...facts.view, obstacles: [...joinObstacles, ...obstacles, ...running] },
    upgrade,
    seen: membership,
    cluster: { ...facts.cluster, nodes: cluster.nodes.filter((n) => ids.includes(n.id)) },
    declared,
    file: cluster,
  });
  return { ...plan, artifacts: facts.cluster.artifacts };
}
