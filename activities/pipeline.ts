import type { ClusterSpec, EffectContext, PipelinePlan, StageSpec } from '../core/index.js';
import { growthsOf, withoutAbsentNodes } from '../core/pipeline/absent-nodes.js';
import { type ObservedStage, planPipeline } from '../core/pipeline/plan.js';
import type { PlanFacts } from '../core/plan/input.js';
import { versionOfPrimary } from '../core/plan/same-software.js';
import type { ClusterGrowthSpec } from '../core/spec.js';
import { valueOf } from '../core/view.js';
import { withOnly } from '../core/with-only.js';
import type { ActivityDependencies } from './effect.js';
import { inspectGrowth, observeGrowth } from './kinds/cluster-growth/plan.js';
import { inspectMaintenance } from './kinds/maintenance/activities.js';
import { pinArtifacts } from './pin-artifacts.js';
import { gatherFacts, inspectHosts, inspectPair, sha256 } from './plan-facts.js';
import { systemForPlan } from './required-ports.js';
import { inspectStorageChange } from './kinds/storage-change/activities.js';

/*
 * Inspects the clusters of a pipeline without changing anything. Each stage is inspected on the nodes that
 * are members now, and `planPipeline` adds the expected results of the earlier stages.
 */

export async function makePipelinePlan(
  deps: ActivityDependencies,
  { stages }: { readonly stages: readonly StageSpec[] },
  ctx: EffectContext,
): Promise<PipelinePlan> {
  const absentNodes = [];
  for (const cluster of new Map(stages.map((stage) => [stage.cluster.name, stage.cluster])).values()) {
    const growth = combine(growthsOf(cluster, stages));
    if (!growth) continue;
    const { roles, empty } = await observeGrowth(deps, { cluster, growth }, ctx);
    // A node with other data could be a member that is down, so no stage may ignore it.
    const absent = roles.add.filter((id) => roles.begun.includes(id) || (empty[id] && valueOf(empty[id])));
    absentNodes.push(...absent.map((node) => ({ cluster: cluster.name, node })));
  }
  const observed: ObservedStage[] = [];
  for (const [index, stage] of stages.entries()) {
    const earlier = stages.slice(0, index);
    const narrowed = withoutAbsentNodes(stage, earlier, absentNodes);
    observed.push(await inspectStage(deps, narrowed, earlier, targetsOf(stage.cluster, stages), ctx));
  }
  return { ...planPipeline(observed, sha256), ...(absentNodes.length > 0 && { absentNodes }) };
}

const targetsOf = ({ name }: ClusterSpec, stages: readonly StageSpec[]): string[] =>
  stages.flatMap((stage) => ('upgrade' in stage && stage.cluster.name === name ? stage.upgrade.to : []));

/** Returns one growth with the nodes of all, and with the settings of the last. */
function combine(growths: readonly ClusterGrowthSpec[]): ClusterGrowthSpec | undefined {
  const last = growths.at(-1);
  const add = [...new Set(growths.flatMap((growth) => growth.add))];
  const rebuild = [...new Set(growths.flatMap((growth) => growth.rebuild))].filter((id) => !add.includes(id));
  const [seed] = growths.flatMap((growth) => growth.seed ?? []);
  return last && { ...last, add, rebuild, seed };
}

/** @param targets The versions that any stage installs on the cluster. */
async function inspectStage(
  deps: ActivityDependencies,
  stage: StageSpec,
  earlier: readonly StageSpec[],
  targets: readonly string[],
  ctx: EffectContext,
): Promise<ObservedStage> {
  const { cluster } = stage;
  const growth = combine(growthsOf(cluster, [...earlier, stage]));
  if ('growth' in stage) {
    const version = targetsOf(cluster, earlier).at(-1);
    const seen = await inspectGrowth(deps, { cluster, growth: growth ?? stage.growth }, ctx, version);
    return { growth: stage.growth, seen };
  }
  const grown = growth && (await observeGrowth(deps, { cluster, growth }, ctx));
  const members = grown?.roles.members.length ? withOnly(cluster, grown.roles.members) : cluster;
  if ('migration' in stage) {
    const { migration, destination } = stage;
    return { migration, seen: await inspectPair(deps, { source: members, destination }, ctx, migration) };
  }
  const view = grown?.view ?? (await systemForPlan(deps, cluster).observe(cluster, ctx));
  const joining = cluster.nodes.filter((node) => !members.nodes.includes(node));
  // The growth stage checks the proxies for the members and the joining nodes together.
  const inspected: ClusterSpec = joining.length > 0 ? { ...members, routing: [] } : cluster;
  const gather = async (versions?: readonly string[]): Promise<PlanFacts> => {
    const facts = await gatherFacts(deps, inspected, view, versions, ctx);
    const needed = versions && [...versions, versionOfPrimary(view)].filter((version) => version !== '');
    const hosts = await inspectHosts(deps, { ...cluster, nodes: joining }, needed, ctx);
    const { artifacts, reports } = pinArtifacts(facts.cluster.artifacts, hosts.artifacts);
    return { ...facts, cluster: { ...cluster, artifacts }, artifacts: [...facts.artifacts, ...reports] };
  };
  if ('storageChange' in stage) {
    const { storageChange } = stage;
    const storage = await inspectStorageChange(deps, { cluster: members, storageChange }, ctx);
    return { storageChange, seen: { ...storage, storageChange, facts: await gather() } };
  }
  if ('maintenance' in stage) {
    const { maintenance } = stage;
    const seen = await inspectMaintenance(deps, members, maintenance, ctx);
    return { maintenance, seen: joining.length > 0 ? { ...seen, facts: await gather() } : seen };
  }
  return { ...stage, seen: await gather(targets) };
}
