import { type ClusterSpec, type EffectContext, RollgateError, valueOf } from '../../../core/index.js';
import type { MaintenancePlanInput } from '../../../core/kinds/maintenance/plan.js';
import type { MaintenanceSpec } from '../../../core/kinds/maintenance/spec.js';
import { type ActivityDependencies, pollInActivity, reading } from '../../effect.js';
import { gatherFacts } from '../../plan-facts.js';
import { systemForPlan } from '../../required-ports.js';
import { inspectTask } from './task-plan.js';
import { inspectTemplates } from '../../templates.js';

export async function inspectMaintenance(
  deps: ActivityDependencies,
  cluster: ClusterSpec,
  maintenance: MaintenanceSpec,
  ctx: EffectContext,
): Promise<MaintenancePlanInput> {
  const system = systemForPlan(deps, cluster);
  const observation = await system.observe(cluster, ctx);
  const templates = await inspectTemplates(deps, cluster, undefined, ctx);
  const view = { ...observation, obstacles: [...observation.obstacles, ...templates.obstacles] };
  const { task: name = '' } = maintenance;
  const selected = cluster.nodes.map(({ id }) => id).filter((id) => maintenance.nodes?.includes(id) ?? true);
  const [facts, restarts, task] = await Promise.all([
    // The run installs no version and saves no backup.
    gatherFacts(deps, cluster, view, undefined, ctx),
    system.restarts?.inspect(cluster, ctx),
    Object.hasOwn(cluster.tasks ?? {}, name) ? inspectTask(deps, cluster, name, selected, ctx) : undefined,
  ]);
  return { facts, maintenance, restarts, task };
}

export const createMaintenanceActivities = (deps: ActivityDependencies) =>
  reading(deps, {
    inspectRestarts: async ({ cluster }, ctx) => deps.system(cluster).restarts?.inspect(cluster, ctx),
    // A cluster manager can take a few seconds to update a node's status after the restart.
    verifySettingsApplied: async ({ cluster, on: nodes, timeoutMs }, ctx) => {
      const findPending = async (): Promise<string[]> =>
        Object.entries((await deps.system(cluster).restarts?.inspect(cluster, ctx))?.pending ?? {})
          .filter(([node, settings]) => nodes.includes(node) && valueOf(settings)?.length !== 0)
          .map(
            ([node, settings]) =>
              `${node}: ${settings.kind === 'known' ? settings.value.join(', ') : settings.reason}`,
          );
      const pending = await pollInActivity(
        findPending,
        (found) => found.length === 0,
        { timeoutMs, pollMs: 500 },
        ctx,
      );
      if (pending.length > 0)
        throw new RollgateError(
          'RESTART_PENDING',
          `could not verify that the restart applied all settings (${pending.join('; ')})`,
          'If the configuration changed during the run, abort the run and run `rollgate restart FILE --if-pending`. Otherwise, check the server log, fix the setting, and retry the step.',
        );
    },
  });
