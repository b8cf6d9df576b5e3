import type { ClusterFormationSpec } from '../../../core/kinds/cluster-formation/spec.js';
import {
  type ClusterSpec,
  type EffectContext,
  type NodeHost,
  type NodeId,
  nodeSpec,
  type RetryPeriod,
  RollgateError,
  type StandaloneView,
  valueOf,
} from '../../../core/index.js';
import type { FormationView } from '../../../core/kinds/cluster-formation/activities.js';
import { planFormation } from '../../../core/kinds/cluster-formation/plan.js';
import { type ActivityDependencies, changing, reading, requireFacet, pollInActivity } from '../../effect.js';
import { pinArtifacts } from '../../pin-artifacts.js';
import { observed } from '../../observed.js';
import { checkEmpty, observeMembers, sha256 } from '../../plan-facts.js';
import { checkHost } from '../../preflight.js';
import { systemForPlan } from '../../required-ports.js';
import { inspectWithoutPrimary } from '../../safety/inspect.js';
import type { FormationRunSpec } from '../../../core/kinds/cluster-formation/types.js';
import type { Plan } from '../../../core/plan/plan.js';

/*
 * Cluster formation converts a standalone node, the seed, into the first member of a cluster and then adds
 * the other members. A mode file next to each data directory records the progress. See R-FORM in
 * test/RULES.md.
 *
 *   mode        seed's data directory         activities
 *   standalone  original, with no mode file   writeMode
 *   preparing   original, until finalizeSeed  stopStandalone, snapshotStandalone, restoreSeed,
 *                                             verifySeed, finalizeSeed (in this order)
 *   seeded      converted                     the workflow starts the seed
 *   cluster     converted                     addLearner, startMember, promoteLearner, removeMember
 *
 * `restoreSeed` builds a working copy from the snapshot, and `finalizeSeed` swaps it into place.
 * `restoreStandalone` leads from `preparing` back to `standalone`. Later modes have no automatic rollback.
 * `formation.expand` lists the nodes to add.
 */

export const createFormationReading = (deps: ActivityDependencies) =>
  reading(deps, { inspectFormation: (input, ctx) => inspect(deps, input, ctx) });

export async function makeFormationPlan(
  deps: ActivityDependencies,
  input: FormationRunSpec,
  ctx: EffectContext,
): Promise<Plan> {
  const { cluster, formation, stages } = input;
  // The planner has a more specific failed check for nodes that run as services.
  const serviceNode = cluster.nodes.find((node) => deps.host(node).lifecycle.usesServiceConfig);
  const system = systemForPlan(deps, cluster, serviceNode ? [] : ['data', 'copies']);
  const artifact = cluster.artifacts[formation.version];
  const [artifacts, hostObstacles] = await Promise.all([
    Promise.all(
      cluster.nodes.map((node) => deps.host(node).software.verify(formation.version, artifact, ctx)),
    ),
    Promise.all(cluster.nodes.map((node) => checkHost(deps, cluster, node, ctx))),
  ]);
  const pinned = pinArtifacts(cluster.artifacts, artifacts);
  const view = await inspect(deps, input, ctx);
  const { safety, blockers, notes } = await inspectWithoutPrimary(deps, cluster, ctx);
  const plan = planFormation({
    cluster: { ...cluster, artifacts: pinned.artifacts },
    formation,
    stages,
    view,
    artifacts: pinned.reports,
    rehearsed: [...hostObstacles.flat(), ...blockers],
    safety,
    notes: [...(await manualStopNotes(deps, input, view, ctx)), ...notes],
    serviceManagedNode: serviceNode?.id,
    capabilities: {
      formation: system.formation !== undefined && system.membership !== undefined,
      switchover: system.switchover?.kind,
      probe: system.probe !== undefined,
      backup: system.backup !== undefined,
    },
    rules: system.versionRules,
    observedAt: new Date().toISOString(),
    digest: sha256,
  });
  return { ...plan, artifacts: pinned.artifacts };
}

async function manualStopNotes(
  deps: ActivityDependencies,
  {
    cluster,
    formation: { seed },
  }: { readonly cluster: ClusterSpec; readonly formation: ClusterFormationSpec },
  { standalone }: FormationView,
  ctx: EffectContext,
): Promise<string[]> {
  if (!standalone || valueOf(standalone.running) !== true) return [];
  const { lifecycle } = deps.host(nodeSpec(cluster, seed));
  if ((await lifecycle.status(deps.system(cluster).launch(cluster, seed), ctx)).kind === 'running') return [];
  return [
    `rollgate did not start ${seed} and cannot stop it; add init/${seed} to approvals.before, and stop the server before you approve that step`,
  ];
}

export function createFormationChanging(deps: ActivityDependencies) {
  const formation = (cluster: ClusterSpec) => requireFacet(deps.system(cluster), 'formation');

  return changing(deps, {
    writeMode: async ({ cluster, runId, node, to, from, checkpoint, resumeHint }, ctx) => {
      const host = deps.host(nodeSpec(cluster, node));
      const record = await host.data.readMode(ctx);
      const mode = record?.mode ?? 'standalone';
      if (mode === to && record?.checkpoint === checkpoint) return;
      if (mode !== to && !from.includes(mode)) {
        throw new RollgateError(
          'SYSTEM_REFUSED',
          `${node} is in formation mode "${mode}"${record ? ` (set by run ${record.runId})` : ''}, expected "${from.join('" or "')}"`,
          'No changes were made. Check the state of the node with `rollgate form status`.',
        );
      }
      // Whether the standalone node was running can be observed only before the first change, so later
      // records copy it.
      const isRunning = async (): Promise<boolean> =>
        (await host.lifecycle.status(deps.system(cluster).launch(cluster, node), ctx)).kind === 'running';
      let wasRunning: boolean | undefined;
      if (to === 'preparing') wasRunning = record ? record.wasRunning : await isRunning();
      const at = new Date().toISOString();
      await host.data.writeMode({ mode: to, checkpoint, runId, at, resumeHint, wasRunning }, ctx);
    },

    stopStandalone: async ({ cluster, seed, timeoutMs, pollMs }, ctx) => {
      const host = deps.host(nodeSpec(cluster, seed));
      await requirePreparing(host, ctx);
      await host.lifecycle.stop(deps.system(cluster).launch(cluster, seed), { timeoutMs, pollMs }, ctx);
    },

    snapshotStandalone: ({ cluster, seed, version }, ctx) =>
      formation(cluster).snapshot(cluster, seed, version, ctx),
    restoreSeed: ({ cluster, seed, ...options }, ctx) =>
      formation(cluster).restore(cluster, seed, options, ctx),
    verifySeed: async ({ cluster, seed, ...options }, ctx) => ({
      name: 'seed-verified',
      node: seed,
      ...(await formation(cluster).verify(cluster, seed, options, ctx)),
      at: new Date().toISOString(),
    }),
    finalizeSeed: async ({ cluster, seed, version }, ctx) => {
      await requirePreparing(deps.host(nodeSpec(cluster, seed)), ctx);
      return formation(cluster).finalize(cluster, seed, version, ctx);
    },

    // Rolls back by removing the working copies and the mode file. The original data is still in place.
    restoreStandalone: async ({ cluster, seed, start, ...limits }, ctx) => {
      const host = deps.host(nodeSpec(cluster, seed));
      const mode = (await host.data.readMode(ctx))?.mode;
      if (mode !== undefined && mode !== 'preparing') {
        throw new RollgateError(
          'SYSTEM_REFUSED',
          `cannot restore ${seed} as a standalone node because it has already been converted to a cluster member (formation mode "${mode}")`,
          'The original standalone data is retained next to the data directory. Restoring it manually discards all writes made since the conversion.',
        );
      }
      await formation(cluster).discard(cluster, seed, ctx);
      if (mode !== undefined) await host.data.writeMode(undefined, ctx);
      if (!start) return;
      await host.lifecycle.start(deps.system(cluster).launch(cluster, seed), ctx);
      await awaitStandalone(() => formation(cluster).inspect(cluster, seed, ctx), seed, limits, ctx);
    },
  });
}

/** Waits until the restarted seed serves consistent data, which a running process alone does not prove. */
async function awaitStandalone(
  observe: () => Promise<StandaloneView>,
  seed: NodeId,
  { timeoutMs, pollMs }: { timeoutMs: number; pollMs: number },
  ctx: EffectContext,
): Promise<void> {
  const isCoherent = (view: StandaloneView): boolean => valueOf(view.coherent) === true;
  const view = await pollInActivity(observe, isCoherent, { timeoutMs, pollMs }, ctx);
  if (isCoherent(view)) return;
  const { content } = view;
  throw new RollgateError(
    'NODE_UNHEALTHY',
    `${seed} was restarted as a standalone node but did not respond within ${timeoutMs} ms${content.kind === 'unknown' ? `: ${content.reason}` : ''}`,
    `Check the server log on ${seed}. The cluster formation did not modify its data.`,
  );
}

async function requirePreparing(host: NodeHost, ctx: EffectContext): Promise<void> {
  const record = await host.data.readMode(ctx);
  if (record?.mode === 'preparing') return;
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `${host.node.id} is in formation mode "${record?.mode ?? 'standalone'}", expected "preparing"`,
    'No changes were made. Check the state of the node with `rollgate form status`.',
  );
}

/**
 * Observes the members if the seed is already in a cluster, and otherwise the standalone node. `patienceMs`
 * limits the retries of the member query.
 */
async function inspect(
  deps: ActivityDependencies,
  { cluster, formation, patienceMs }: { cluster: ClusterSpec; formation: ClusterFormationSpec } & RetryPeriod,
  ctx: EffectContext,
): Promise<FormationView> {
  const mode = await observed(() => deps.host(nodeSpec(cluster, formation.seed)).data.readMode(ctx), ctx);
  if (valueOf(mode)?.mode === 'cluster') {
    return { mode, ...(await observeMembers(deps, cluster, formation.expand, ctx, patienceMs)) };
  }
  const empty = await checkEmpty(deps, cluster, formation.expand, ctx);
  if (mode.kind === 'unknown') return { mode, empty };
  const standalone = await deps.system(cluster).formation?.inspect(cluster, formation.seed, ctx);
  return { mode, empty, ...(standalone ? { standalone } : {}) };
}
