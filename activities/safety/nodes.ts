import {
  type Activities,
  type ClusterSpec,
  type DataSystem,
  type EffectContext,
  type NodeId,
  nodeSpec,
  type Obstacle,
  valueOf,
} from '../../core/index.js';
import { enforceRisks } from '../../core/plan/enforce-risks.js';
import { candidateObstacles } from '../../core/safety/candidate.js';
import type { Reported } from '../../core/safety/facts.js';
import {
  baselineOf,
  restartedObstacles,
  startObstacles,
  unplannedObstacles,
} from '../../core/safety/restart.js';
import { requireFacet } from '../effect.js';
import { observed } from '../observed.js';
import { requireNoBlockers } from '../preflight.js';
import { describeUnread, readFacts, type SafetyDependencies } from './read-facts.js';

/* Applies the restart and candidate rules during a run. If the node or a candidate does not respond, the check fails. */

type Effect<N extends keyof Activities> = (
  deps: SafetyDependencies,
  input: Parameters<Activities[N]>[0],
  ctx: EffectContext,
) => ReturnType<Activities[N]>;

const noReference = (node: NodeId): string =>
  `that ${node} was unchanged after its restart: no other node was available for the comparison`;

/** Returns the facts of the first node that responds. */
async function readAny(
  deps: SafetyDependencies,
  cluster: ClusterSpec,
  nodes: readonly NodeId[],
  ctx: EffectContext,
): Promise<Reported | undefined> {
  for (const id of nodes) {
    const facts = valueOf(await observed(() => readFacts(deps, cluster, id, ctx), ctx));
    if (facts) return facts;
  }
  return undefined;
}

/** Repeats a system's own checks before a leadership transfer, as `prepareSwitchover` does before fencing. */
async function switchoverRisks(
  system: DataSystem,
  cluster: ClusterSpec,
  node: NodeId,
  ctx: EffectContext,
): Promise<Obstacle[]> {
  if (system.switchover?.kind === 'fence') return [];
  const obstacles = (await system.rehearse?.(cluster, { nodes: [node], versions: [] }, ctx)) ?? [];
  return obstacles.filter(({ blocksSwitchover }) => blocksSwitchover);
}

export const checkNodeFacts: Effect<'checkNodeFacts'> = async (deps, input, ctx) => {
  const { cluster, node, candidates, accept } = input;
  const facet = requireFacet(deps.system(cluster), 'safety');
  const read = (id: NodeId): Promise<Reported> => readFacts(deps, cluster, id, ctx);
  const peers = cluster.nodes.flatMap(({ id, group }) =>
    id !== node && group === nodeSpec(cluster, node).group ? id : [],
  );
  let result: Awaited<ReturnType<Activities['checkNodeFacts']>> = { unverified: [] };
  await requireNoBlockers(async () => {
    const [own, ...others] = await Promise.all([read(node), ...candidates.map(read)]);
    const reference = others[0] ?? (await readAny(deps, cluster, peers, ctx));
    result = {
      baseline: reference && baselineOf(own, reference),
      unverified: [...describeUnread(deps, [own, ...others]), ...(reference ? [] : [noReference(node)])],
    };
    return enforceRisks(
      [
        ...candidateObstacles(own, others, facet),
        ...(candidates.length > 0 ? await switchoverRisks(deps.system(cluster), cluster, node, ctx) : []),
        ...startObstacles([own]),
        ...unplannedObstacles(own, input, facet),
      ],
      accept,
    );
  }, ctx);
  return result;
};

export const verifyNodeFacts: Effect<'verifyNodeFacts'> = async (
  deps,
  { cluster, baseline, accept },
  ctx,
) => {
  const facet = requireFacet(deps.system(cluster), 'safety');
  let unverified: string[] = [];
  const check = async (): Promise<readonly Obstacle[]> => {
    const [own, reference] = await Promise.all([
      readFacts(deps, cluster, baseline.node, ctx),
      readAny(deps, cluster, [baseline.reference], ctx),
    ]);
    unverified = reference ? describeUnread(deps, [own, reference]) : [noReference(own.id)];
    return reference ? enforceRisks(restartedObstacles(own, reference, baseline, facet), accept) : [];
  };
  await requireNoBlockers(
    check,
    ctx,
    accept,
    `To return this node to service as it is, run \`rollgate skip ${cluster.name}\`.`,
  );
  return { unverified };
};
