import {
  type ClusterSpec,
  type Dependents,
  type EffectContext,
  nodeSpec,
  type Obstacle,
} from '../core/index.js';
import { type ActivityDependencies, pollInActivity } from './effect.js';
import { observed } from './observed.js';
import { distinctObstacles } from '../core/plan/distinct-obstacles.js';
import type { Activities } from '../core/run/all-activities.js';

/** A template that cannot be read is a blocker. */
export async function inspectTemplates(
  { host }: ActivityDependencies,
  cluster: ClusterSpec,
  version: string | undefined,
  ctx: EffectContext,
): Promise<Dependents> {
  const hosts = cluster.nodes.map(host).filter((nodeHost) => nodeHost.has('template'));
  const results = await Promise.all(
    hosts.map(async ({ node, template }): Promise<Dependents> => {
      const result = await observed(() => template.inspect(version, ctx), ctx);
      if (result.kind === 'known') return result.value;
      const message = `could not inspect the template of ${node.id}: ${result.reason}`;
      const remedy = 'Resolve the reported error, then run the plan again.';
      return { notes: [], obstacles: [{ code: 'HOST_UNKNOWN', node: node.id, message, remedy }] };
    }),
  );
  return {
    notes: [...new Set(results.flatMap((r) => r.notes))],
    obstacles: results.flatMap((r) => r.obstacles),
  };
}

/** Reports the nodes that would change if they were recreated now. A change of the version hides other differences. */
export async function findDrift(
  deps: ActivityDependencies,
  cluster: ClusterSpec,
  ctx: EffectContext,
): Promise<readonly Obstacle[]> {
  const { obstacles } = await inspectTemplates(deps, cluster, undefined, ctx);
  if (obstacles.length > 0) return distinctObstacles(obstacles);
  const hosts = cluster.nodes.map(deps.host).filter((host) => host.has('template'));
  return (await Promise.all(hosts.map(({ template }) => template.whyDrifted(ctx)))).flatMap(
    (drift) => drift ?? [],
  );
}

const checks = {
  'template-updated': 'whyOutdated',
  'template-applied': 'whyDrifted',
  'eviction-allowed': 'whyIrreplaceable',
} as const;

export async function awaitOrchestrator(
  { host }: ActivityDependencies,
  { cluster, node, name, timeoutMs }: Parameters<Activities['awaitOrchestrator']>[0],
  ctx: EffectContext,
): ReturnType<Activities['awaitOrchestrator']> {
  const { template } = host(nodeSpec(cluster, node));
  const blocker = await pollInActivity(
    () => template[checks[name]](ctx),
    (found) => !found,
    { timeoutMs, pollMs: 500, details: (found) => ({ waitingFor: found?.message }) },
    ctx,
  );
  return { blocker };
}
