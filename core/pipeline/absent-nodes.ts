import type { PipelinePlan } from '../plan/plan.js';
import type { StageSpec } from './types.js';
import type { ClusterGrowthSpec } from '../kinds/cluster-growth/spec.js';
import type { ClusterSpec } from '../spec.js';

export const growthsOf = ({ name }: ClusterSpec, stages: readonly StageSpec[]): ClusterGrowthSpec[] =>
  stages.flatMap((stage) => ('growth' in stage && stage.cluster.name === name ? stage.growth : []));

/**
 * Removes the nodes that only a later stage adds from a stage's clusters. All stages share one Cluster
 * document, which lists the nodes that the cluster has at the end of the pipeline.
 */
export function withoutAbsentNodes(
  stage: StageSpec,
  earlier: readonly StageSpec[],
  absentNodes: PipelinePlan['absentNodes'] = [],
): StageSpec {
  const narrow = (cluster: ClusterSpec): ClusterSpec => {
    const added = growthsOf(cluster, [...earlier, stage]).flatMap((growth) => growth.add);
    const absent = absentNodes.filter((a) => a.cluster === cluster.name && !added.includes(a.node));
    return { ...cluster, nodes: cluster.nodes.filter(({ id }) => !absent.some((a) => a.node === id)) };
  };
  return {
    ...stage,
    cluster: narrow(stage.cluster),
    ...('destination' in stage && { destination: narrow(stage.destination) }),
  };
}
