import { type MaintenancePlanInput, planMaintenance } from './plan.js';
import type { Plan } from '../../plan/plan.js';
import { known } from '../../view.js';
import { type ObservedStage, type Projection, projectCluster } from '../../pipeline/projection.js';

export const maintenanceStage = (seen: MaintenancePlanInput): ObservedStage => ({
  name: seen.maintenance.name,
  kind: 'Maintenance',
  planAfter(before) {
    const plan = planMaintenance(projectMaintenance(before, seen));
    return { plan, after: withRestarts(before, plan) };
  },
});

function withRestarts(projection: Projection, { steps }: Plan): Projection {
  const nodes = steps.flatMap(({ action }) =>
    action.kind === 'restart' || action.kind === 'restart-primary' ? action.node : [],
  );
  return { ...projection, restarted: [...(projection.restarted ?? []), ...nodes] };
}

function projectMaintenance(projection: Projection, seen: MaintenancePlanInput): MaintenancePlanInput {
  const restarted = [...(projection.restarted ?? []), ...(projection.joined ?? [])];
  const { restarts } = seen;
  return {
    ...seen,
    facts: projectCluster(projection, seen.facts),
    restarts: restarts && {
      ...restarts,
      pending: { ...restarts.pending, ...Object.fromEntries(restarted.map((id) => [id, known([])])) },
      first: restarts.first.filter((id) => !restarted.includes(id)),
      obstacles: restarts.obstacles.filter(({ node = '' }) => !restarted.includes(node)),
    },
  };
}
