import { workflowTypes } from '../../run/control.js';
import type { MaintenanceRunState } from '../../run/state.js';
import type { MaintenanceSpec } from '../../spec.js';
import { commonColumns, type RunKind } from '../kind.js';
import { restartTable } from '../restart-table.js';
import { line } from '../../run/view-block.js';

/** Names the goal of the run, such as `rolling restart` or `task patch`. */
export const describeMaintenance = ({ task }: Pick<MaintenanceSpec, 'task'>): string =>
  task === undefined ? 'rolling restart' : `task ${task}`;

export const maintenance: RunKind<MaintenanceRunState> = {
  title: 'maintenance',
  workflow: workflowTypes.maintenance,
  document: 'maintenance',
  target: (spec) => describeMaintenance(spec.maintenance),
  formatTarget: (target) => target,
  start: (spec) => ({
    target: describeMaintenance(spec.maintenance),
    aim: describeMaintenance(spec.maintenance),
    memo: { maintenance: spec.maintenance.name },
  }),
  plan: {
    heading: ['Maintenance of', ':'],
    done: 'no selected node has a pending restart',
    rollback: 'the run can be canceled at any step, but applied settings and tasks are not undone',
    columns: [
      ...commonColumns,
      ['role', (n) => n.role],
      ['version', (n) => n.from],
      ['pending settings', (n) => n.pendingSettings ?? ''],
    ],
    matches: (nodes) => nodes.some((n) => n.pendingSettings !== undefined),
  },
  aim: ({ direction, spec }) =>
    `${direction === 'forward' ? '' : 'cancellation of '}${describeMaintenance(spec.maintenance)}`,
  undo: () => 'returns all nodes to service and ends the run; applied settings and tasks are not undone',
  canSkip: ({ step }) => step?.startsWith('check/') === true,
  isOutagePlanned: ({ plan, step, status }) =>
    status.kind === 'running' && plan?.steps.find(({ id }) => id === step)?.action.kind === 'restart-primary',
  details: ({ current, nodes }) =>
    current?.stage === 'task' &&
    nodes.some((n) => n.id === current.node && ['restarting', 'failed'].includes(n.status))
      ? [line(`${current.node} was stopped for the task and is out of service.`)]
      : [],
  nodes: ({ nodes }) => restartTable(nodes, 'version', (n) => n.version),
  stage: {
    isUndoable: () => false,
    keeps: () => 'does not undo applied settings and tasks',
    to: (spec) => describeMaintenance(spec.maintenance),
    aim: (to) => to,
    undo: () => 'a rollback cancels this stage',
  },
};
