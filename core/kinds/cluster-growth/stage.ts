import { type GrowthPlanInput, isExpected, planGrowth } from './plan.js';
import type { ClusterGrowthSpec } from './spec.js';
import type { NodeId } from '../../view.js';
import { withOnly } from '../../with-only.js';
import { type ObservedStage, type Projection, projectCluster } from '../../pipeline/projection.js';

export const growthStage = (growth: ClusterGrowthSpec, seen: GrowthPlanInput): ObservedStage => ({
  name: growth.name,
  kind: 'ClusterGrowth',
  planAfter(before) {
    const joined = [...seen.wanted.rebuild, ...seen.wanted.add];
    const expected = seen.facts.view.obstacles.filter((o) => isExpected(seen, o)).map((o) => o.code);
    const cures = [...(before.cures ?? []), ...(seen.prospect?.cures ?? []), ...expected];
    return { plan: planGrowth(projectGrowth(before, seen, growth)), after: { ...before, joined, cures } };
  },
});

/** @param seen The inspection of this growth together with the earlier ones. */
function projectGrowth(
  projection: Projection,
  seen: GrowthPlanInput,
  growth: ClusterGrowthSpec,
): GrowthPlanInput {
  const { wanted, cluster, prospect } = seen;
  const joined = (projection.joined ?? []).filter((id) => !growth.rebuild.includes(id));
  const members = [...wanted.members, ...joined];
  const isPending = (id: NodeId): boolean => !members.includes(id);
  const facts = projectCluster(
    { ...projection, joined },
    { ...seen.facts, cluster: withOnly(cluster, members) },
  );
  // An earlier upgrade installs nothing on the hosts of new nodes.
  const add = growth.add.filter(isPending);
  const unchanged = Object.entries(seen.facts.installed).filter(([id]) => add.includes(id));
  const note =
    'new and rebuilt nodes use the storage that their hosts are configured with, regardless of the earlier storage change';
  return {
    ...seen,
    // The first growth converts the seed or finishes an interrupted join.
    ...(projection.joined && {
      start: { obstacles: [] },
      prospect: prospect && {
        ...prospect,
        obstacles: prospect.obstacles.filter((o) => !isExpected(seen, o)),
      },
    }),
    growth,
    wanted: { ...wanted, members, add, rebuild: growth.rebuild.filter(isPending) },
    facts: {
      ...facts,
      installed: { ...facts.installed, ...Object.fromEntries(unchanged) },
      notes: [...(facts.notes ?? []), ...(projection.storages ? [note] : [])],
    },
  };
}
