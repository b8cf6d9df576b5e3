import { flag, inert, word, words } from '../../inventory/rules/rule.js';
import type { Grant } from '../../inventory/policy/grant.js';
import type { TaskTarget } from '../../../core/kinds/maintenance/activities.js';
import type { Requirements } from '../../inventory/policy/requirements.js';
import { planMaintenance } from '../../../core/kinds/maintenance/plan.js';
import { inspectMaintenance, createMaintenanceActivities } from './activities.js';
import { maintenanceStage } from '../../../core/kinds/maintenance/stage.js';
import { createTaskActivities } from './task.js';
import type { KindActivities } from '../kind.js';
import type { MaintenanceRunSpec } from '../../../core/kinds/maintenance/types.js';

const plannedTask = ({ task, node }: TaskTarget, grant?: Grant): Requirements => ({
  // An update can outlast the maintenance window in which its node was drained.
  open: 'since-approval',
  unplanned:
    grant?.task?.name === task && grant.task.nodes.includes(node) ? undefined : `task ${task} on ${node}`,
});

export const maintenanceActivities = {
  plan: async (deps, { cluster, maintenance }, ctx) =>
    planMaintenance(await inspectMaintenance(deps, cluster, maintenance, ctx)),
  async inspectStage({ deps, ctx, members, facts }, { cluster, maintenance }) {
    const current = await members();
    const seen = await inspectMaintenance(deps, current, maintenance, ctx);
    return maintenanceStage(
      current.nodes.length < cluster.nodes.length ? { ...seen, facts: await facts() } : seen,
    );
  },
  activities: (deps) => ({ ...createMaintenanceActivities(deps), ...createTaskActivities(deps) }),
  document: { task: word, nodes: words, ifPending: flag, switchBack: flag },
  inputs: { bootId: word, job: word, part: word, task: word, failedJobs: words, services: inert },
  permissions: { Maintenance: ['drain', 'stop', 'restart-primary'] },
  policy: {
    vacateHost: plannedTask,
    runTaskJob: plannedTask,
    rebootHost: plannedTask,
    reclaimHost: plannedTask,
  },
  grant: ({ maintenance }, { steps }) => ({
    task: {
      name: maintenance.task,
      nodes: steps.flatMap(({ action }) => ('node' in action ? action.node : [])),
    },
  }),
} satisfies KindActivities<MaintenanceRunSpec>;
